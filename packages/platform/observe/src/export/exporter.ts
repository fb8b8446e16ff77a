/**
 * Exports one signal to a collector in batches, and never blocks the process.
 *
 *     add ─► encode into the open batch ─► full, or 500 ms old ─► queue ─► one request at a time
 *      └► queue is full: dropped, counted, logged                   ▲──── retryable failure: backoff
 *
 * Each item is encoded when it is added, so it can be garbage collected immediately and the queue
 * can be limited in bytes.
 */
import {
  backoffMs,
  callWithContext,
  isSetteeError,
  messageOf,
  type Clock,
  type Counter,
  type Logger,
  type Meter,
  type Random,
  type Timer,
} from '@settee/kit/internal'
import { ProtobufWriter } from '@settee/protobuf/internal'
import { findProxy } from '@settee/wire/internal'
import { observeError } from '../errors.ts'
import { metrics } from '../metrics.ts'
import { untracedSpan } from '../trace/recorder.ts'
import type { ExportResult } from './answers.ts'
import { headersOf, urlOf, type Collector } from './collectors.ts'
import type { GrpcTransport } from './grpc-transport.ts'
import { sendOverHttp } from './http-transport.ts'
import { sendAtExit, type LastRequest } from './last-requests.ts'

/** A kind of telemetry, with the encoding that the collector expects. */
export interface Signal<Item> {
  readonly name: 'traces' | 'logs' | 'metrics'
  /** Relative to the collector's base URL. */
  readonly path: string
  readonly contentType: string
  /** @param originMs the Unix time in ms at which {@link Clock.monotonic} was 0. */
  readonly write: (writer: ProtobufWriter, item: Item, originMs: number) => void
  /** Wraps the records that `write` produced, and returns the chunks of the request body. */
  readonly wrap: (records: Buffer) => readonly Buffer[]
}

export interface ExporterOptions {
  readonly collector: Collector
  readonly clock: Clock
  readonly random: Random
  readonly meter: Meter
  /** Receives one warning when items start to be dropped or delayed, and one line on recovery. */
  readonly log: Pick<Logger, 'info' | 'warn'>
  /** The size limit of the queue. Default 8 MiB, which is about 40,000 spans. */
  readonly maxBytes?: number
  /** How long a crashing process waits for the collector, in ms. Default 500. */
  readonly exitLimitMs?: number
}

/** Whether batches reach the collector. */
export interface ExportState {
  readonly collector: Collector
  /** The failed requests since the last success. Times are in ms since the Unix epoch. */
  outage?: { readonly since: number; readonly lastAt: number; readonly problem: string } | undefined
}

interface Batch {
  readonly writer: ProtobufWriter
  readonly count: number
  /** The time of the first failed attempt, on the monotonic clock. */
  firstFailureMs?: number
  unansweredCount: number
}

/** The longest time that an item waits for its batch to fill. */
const maxBatchDelayMs = 500
/**
 * The size at which a batch is closed. It is below the buffer size of 512 KiB, so that the last
 * item still fits.
 */
const batchBytes = 500_000
const backoff = { minMs: 500, maxMs: 10_000 }
/**
 * The number of consecutive failures at which a warning is logged. Fewer failures probably mean
 * that the collector is restarting.
 */
const failuresBeforeWarning = 3
/**
 * How long a batch is retried, as in the OpenTelemetry Collector. It also caps the delay that a
 * Retry-After header can request.
 */
const maxRetryMs = 300_000
/**
 * The maximum number of attempts per batch that get no response. This limits duplicates, because a
 * collector that responds too late may store every copy of the batch.
 */
const maxUnansweredCount = 3
const maxStopMs = 10_000
/** Recovery is logged after this long without a problem. */
const quietPeriodMs = 10_000
const droppedMetricName = 'settee_observe_dropped_total'
/**
 * Exports run in this context. Otherwise HTTP instrumentation would trace the export itself, in an
 * endless loop.
 */
const untracedContext = { span: untracedSpan }

export class Exporter<Item> {
  readonly state: ExportState
  readonly #signal: Signal<Item>
  readonly #options: ExporterOptions
  readonly #droppedCounter: Counter
  #writer = new ProtobufWriter()
  /** The buffer of the last finished batch. Reusing it reduces garbage collection. */
  #spareWriter: ProtobufWriter | undefined
  readonly #queue: Batch[] = []
  #remainingBytes: number
  #openItemCount = 0
  #originMs = 0
  #failureCount = 0
  #retryAfterMs = 0
  /**
   * Whether a warning that the collector attached to an accepted batch has been logged. Only the
   * first such warning is logged.
   */
  #hasWarned = false
  #grpc: GrpcTransport | undefined
  #attemptController: AbortController | undefined
  #hasOverflowed = false
  /**
   * The time of the most recent problem. Set from the moment a problem is logged until the recovery
   * is logged.
   */
  #lastProblemMs: number | undefined
  #timer: Timer | undefined
  #sending: Promise<void> | undefined
  #isRunning = false
  #unsubscribeFromMoves: (() => void) | undefined
  #removeExitHook: (() => void) | undefined

  constructor(signal: Signal<Item>, options: ExporterOptions) {
    this.state = { collector: options.collector }
    this.#signal = signal
    this.#options = options
    this.#remainingBytes = options.maxBytes ?? 8 * 2 ** 20
    this.#droppedCounter = metrics.bind(options.meter, droppedMetricName, { signal: signal.name })
  }

  /** Adds an item, or drops it if the queue is full. Never throws. */
  readonly add = (item: Item): void => {
    const writer = this.#writer
    const start = writer.length
    if (start >= this.#remainingBytes) {
      this.#hasOverflowed = true
      return this.#droppedCounter.add()
    }
    if (start === 0) this.#originMs = originOf(this.#options.clock)
    try {
      this.#signal.write(writer, item, this.#originMs)
    } catch {
      // An item that cannot be encoded must not fail the operation that it describes.
      writer.length = start
      return this.#droppedCounter.add()
    }
    this.#openItemCount++
    if (writer.length >= batchBytes) {
      this.#closeBatch()
      // After a failure, keep the backoff even if batches fill up.
      if (this.#failureCount === 0) this.#scheduleSend(0)
      else if (this.#timer === undefined) this.#scheduleNextSend()
    } else if (start === 0 && this.#timer === undefined) this.#scheduleSend(maxBatchDelayMs)
  }

  start(): void {
    this.#isRunning = true
    this.#unsubscribeFromMoves = this.#options.collector.onMove?.(() => {
      this.#failureCount = 0
      this.#scheduleSend(0)
    })
    this.#removeExitHook = sendAtExit(() => this.#buildExitRequests())
    this.#scheduleNextSend()
  }

  /** Sends the remaining batches, until a request fails or one request timeout has passed. */
  async stop(): Promise<void> {
    this.#isRunning = false
    this.#removeExitHook?.()
    this.#unsubscribeFromMoves?.()
    this.#timer?.cancel()
    const { timeoutMs, isControlPlane } = this.#options.collector
    // Use real time instead of `clock`, as the timeout of a request does.
    const endMs = performance.now() + Math.min(timeoutMs, maxStopMs)
    let isTimedOut = false
    const stopTimer = setTimeout(() => {
      isTimedOut = true
      this.#attemptController?.abort()
    }, maxStopMs)
    await this.#sending
    await this.#sendWhile(() => !isTimedOut && performance.now() < endMs)
    clearTimeout(stopTimer)
    this.#grpc?.close()
    // Many processes run without a control plane, and should not warn about that at every shutdown.
    if (isControlPlane) return
    while (this.#queue.length > 0)
      this.#dropFirst('the process stopped before the remaining batches were sent')
  }

  #buildExitRequests(): readonly LastRequest[] {
    const { collector, exitLimitMs: limitMs = 500 } = this.#options
    const { path, contentType, wrap } = this.#signal
    const baseUrl = collector.lastKnownUrl()
    if (baseUrl === undefined || this.#failureCount > 0 || collector.isGrpc) return []
    this.#closeBatch()
    const url = urlOf(collector, baseUrl, path)
    const headers = headersOf(contentType, collector)
    const bodies = this.#queue.map(({ writer }) => Buffer.concat(wrap(writer.bytes())))
    const trust = collector.trustFor?.(url) ?? collector.tls
    const proxy = findProxy(url, collector.env ?? {})?.href
    return bodies.map((body) => ({ url: url.href, trust, proxy, headers, body, limitMs }))
  }

  #closeBatch(): void {
    if (this.#openItemCount === 0) return
    this.#queue.push({ writer: this.#writer, count: this.#openItemCount, unansweredCount: 0 })
    this.#remainingBytes -= this.#writer.length
    this.#writer = this.#spareWriter ?? new ProtobufWriter()
    this.#spareWriter = undefined
    this.#writer.length = 0
    this.#openItemCount = 0
  }

  #scheduleNextSend(): void {
    if (this.#queue.length + this.#openItemCount === 0) return
    const { random } = this.#options
    this.#scheduleSend(
      this.#failureCount === 0
        ? maxBatchDelayMs
        : this.#retryAfterMs + backoffMs(this.#failureCount, backoff, random),
    )
  }

  #scheduleSend(delayMs: number): void {
    if (!this.#isRunning || this.#sending !== undefined) return
    this.#timer?.cancel()
    // The export must not inherit the context of the request that added the first item.
    this.#timer = this.#options.clock.after(delayMs, () => callWithContext({}, this.#onDue))
  }

  readonly #onDue = (): void => {
    this.#timer = undefined
    this.#sending = this.#sendWhile(() => this.#isRunning).finally(() => {
      this.#sending = undefined
      this.#scheduleNextSend()
    })
  }

  async #sendWhile(mayContinue: () => boolean): Promise<void> {
    if (this.#queue.length === 0 || !this.#isRunning) this.#closeBatch()
    while (this.#queue.length > 0 && mayContinue()) {
      const result = await callWithContext(untracedContext, () => this.#sendFirst()).catch(
        (error: unknown): ExportResult | undefined =>
          isSetteeError(error) && error.details['absentModule'] !== undefined
            ? undefined
            : { kind: 'retry', text: messageOf(error) },
      )
      if (result === undefined) return this.#discardQueue()
      if (!this.#handleResult(result)) return
    }
  }

  /** A control plane without a trace store is no fault. It is asked again after the backoff. */
  #discardQueue(): void {
    while (this.#queue.length > 0) this.#droppedCounter.add(this.#removeFirst().count)
    if (this.#failureCount++ > 0 || this.#signal.name !== 'traces') return
    this.#options.log.info(
      'the control plane stores no traces; --observe.otlp sends them elsewhere',
    )
  }

  async #sendFirst(): Promise<ExportResult> {
    const { collector } = this.#options
    const { name, path, contentType, wrap } = this.#signal
    const url = urlOf(collector, await collector.findUrl(this.#failureCount), path)
    if (collector.isGrpc)
      this.#grpc ??= new (await import('./grpc-transport.ts')).GrpcTransport(collector, name)
    const timeoutController = (this.#attemptController = new AbortController())
    const timer = setTimeout(() => timeoutController.abort(), collector.timeoutMs)
    const attempt = {
      url,
      contentType,
      body: wrap(this.#queue[0]!.writer.bytes()),
      signal: timeoutController.signal,
    }
    try {
      return await (this.#grpc?.send(attempt) ?? sendOverHttp(collector, attempt))
    } finally {
      clearTimeout(timer)
    }
  }

  /**
   * Handles the response to the oldest batch. Returns whether the next batch may be sent
   * immediately.
   */
  #handleResult(result: ExportResult): boolean {
    const { isControlPlane, isFullUrl } = this.#options.collector
    const { kind, text, retryAfterMs = 0 } = result
    this.#retryAfterMs = Math.min(Math.max(retryAfterMs, 0), maxRetryMs)
    // Jaeger and Tempo accept only traces, so a missing path for logs or metrics is not an error.
    const isUnsupportedSignal =
      kind === 'unknownSignal' && this.#signal.name !== 'traces' && !isFullUrl
    if (kind === 'accepted' || kind === 'badBatch' || isUnsupportedSignal) {
      this.#failureCount = 0
      this.state.outage = undefined
      if (kind === 'badBatch') this.#dropFirst(text)
      else this.#acceptFirst(isUnsupportedSignal ? { kind, text: '' } : result)
      return true
    }
    // Count a refusal as a failure too, so that the next batch goes to the next collector in the
    // list.
    this.#failureCount++
    const lastAt = this.#options.clock.now()
    this.state.outage = { since: this.state.outage?.since ?? lastAt, lastAt, problem: text }
    if (!isControlPlane && (kind !== 'retry' || !this.#mayRetryFirst(result))) {
      this.#dropFirst(text)
      return kind !== 'retry'
    }
    if (this.#failureCount >= failuresBeforeWarning) this.#reportProblem(text)
    return false
  }

  #mayRetryFirst({ isUnanswered = false }: ExportResult): boolean {
    const [batch, nowMs] = [this.#queue[0]!, this.#options.clock.monotonic()]
    batch.firstFailureMs ??= nowMs
    if (isUnanswered) batch.unansweredCount++
    return batch.unansweredCount < maxUnansweredCount && nowMs - batch.firstFailureMs < maxRetryMs
  }

  #acceptFirst({ rejectedCount = 0, text }: ExportResult): void {
    const { collector, log } = this.#options
    this.#removeFirst()
    if (rejectedCount > 0) {
      this.#droppedCounter.add(rejectedCount)
      this.#reportProblem(
        `it rejected ${rejectedCount} items${text && ` with the message ${text}`}`,
      )
    } else if (this.#hasOverflowed)
      this.#reportProblem('they are produced faster than it accepts them')
    else this.#reportRecovery()
    this.#hasOverflowed = false
    if (rejectedCount > 0 || text === '' || this.#hasWarned) return
    this.#hasWarned = true
    log.warn(`${collector.name} accepts ${this.#signal.name} with the warning ${text}`)
  }

  #dropFirst(reason: string): void {
    this.#droppedCounter.add(this.#removeFirst().count)
    this.#reportProblem(reason)
  }

  #removeFirst(): Batch {
    const batch = this.#queue.shift()!
    this.#remainingBytes += batch.writer.length
    this.#spareWriter = batch.writer
    return batch
  }

  #reportProblem(reason: string): void {
    const { collector, clock, log } = this.#options
    const isFirst = this.#lastProblemMs === undefined
    this.#lastProblemMs = clock.monotonic()
    if (!isFirst) return
    const message =
      `${collector.name} does not get all ${this.#signal.name}: ${reason}; items that cannot be ` +
      `queued or retried are dropped, and counted in ${droppedMetricName}`
    log.warn(observeError('SETTEE_OBSERVE_NO_COLLECTOR', message))
  }

  #reportRecovery(): void {
    const { collector, clock, log } = this.#options
    if (
      this.#lastProblemMs === undefined ||
      clock.monotonic() - this.#lastProblemMs < quietPeriodMs
    )
      return
    this.#lastProblemMs = undefined
    log.info(`${collector.name} gets all ${this.#signal.name} again`)
  }
}

/**
 * Returns the Unix time at which the monotonic clock was 0. The wall clock has a resolution of 1
 * ms, and that rounding could make spans appear to start before their parents. Node's `timeOrigin`
 * is accurate to the µs, so it is used unless the system clock has been changed.
 */
function originOf(clock: Clock): number {
  const originMs = clock.now() - clock.monotonic()
  return Math.abs(originMs - performance.timeOrigin) < 5 ? performance.timeOrigin : originMs
}
