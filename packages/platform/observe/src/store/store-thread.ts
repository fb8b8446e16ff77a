/**
 * Runs the trace store in a worker thread, so that ingestion and queries never block the rest of
 * the process. This file is the main thread's side. If the thread dies, for example out of memory,
 * its unwritten traces are lost and a new thread replaces it.
 */
import { extname } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { AppContext } from '@settee/boot/internal'
import { openAccess, type Access, type Clock, type Timer } from '@settee/kit/internal'
import { formatAddress } from '@settee/wire/internal'
import type { Reading } from '../core/readings.ts'
import { observeError } from '../errors.ts'
import type { formatMetrics } from '../metrics/prometheus-text.ts'
import type { FrontPort } from './front-port.ts'
import { reservePort, type PortReservation } from './port-reservation.ts'
import type { TraceStore, TraceStoreOptions } from './trace-store.ts'

export interface StoreThreadOptions extends Omit<
  TraceStoreOptions,
  'clock' | 'limits' | 'onWarning'
> {
  readonly host: string
  readonly port: number
  readonly allowRemote: boolean
  /** The whole text of `--token`, which may be a list. */
  readonly token: string
  /** The store's counters, in the order of {@link StoreCounters}. The worker thread writes them. */
  readonly shared: Float64Array<SharedArrayBuffer>
  /** Set to 1 when the worker thread may bind the port. */
  readonly isPortFree: Int32Array<SharedArrayBuffer>
}

/** The counters that can be read synchronously from shared memory. */
interface StoreCounters {
  readonly spanCount: number
  readonly sizeBytes: number
  readonly droppedSpanCount: number
  readonly unsampledTraceCount: number
  readonly connectionCount: number
  readonly refusedCount: number
}

/** The queries that the worker thread answers. */
type StoreQueries = Pick<
  TraceStore,
  'traces' | 'trace' | 'map' | 'operations' | 'series' | 'state'
> &
  MetricQueries

export interface MetricQueries {
  /** Returns the metrics of other processes that have these names. */
  readonly metrics: (names: readonly string[]) => readonly Reading[]
  /**
   * Formats the given metrics together with those of all other processes. The text can be megabytes
   * long, so the worker thread builds it.
   */
  readonly formatMetrics: typeof formatMetrics
}

export interface StoreQuery {
  readonly id: number
  readonly name: keyof StoreQueries | 'close'
  readonly parameters: readonly unknown[]
}

export interface QueryResult {
  readonly id: number
  readonly result?: unknown
  /** The error message, if the query failed. */
  readonly problem?: string
}

/** The response to the worker thread's question about a sender without the shared token. */
export interface SenderVerdict {
  readonly verdictId: number
  readonly isApplication: boolean
}

/** Any message from the worker thread. */
export type WorkerMessage =
  | QueryResult
  | 'wantsPort'
  | { readonly address: string }
  | { readonly warning: string }
  | { readonly verdictId: number; readonly token: string; readonly sender: string }

interface PendingQuery {
  readonly resolve: (result: never) => void
  readonly reject: (error: Error) => void
  readonly timer: Timer
}

/** The timeout of a query. */
const queryTimeoutMs = 10_000
const maxPendingQueries = 100
/** A warning is logged again only after it has not occurred for this long. */
const quietPeriodMs = 60_000
/** The delay before a dead thread is replaced. */
const restartDelayMs = 5000
/** The heap limit of the thread. At full load, the thread uses about a quarter of this limit. */
const maxHeapMib = 1024

/** The repository runs `.ts` sources, and the published package runs `.js` files. */
const workerUrl = new URL(`./store-worker${extname(import.meta.url)}`, import.meta.url)

export class StoreThread {
  #options: Omit<StoreThreadOptions, 'shared' | 'isPortFree'>
  readonly #clock: Clock
  readonly #onWarning: (error: Error) => void
  readonly #access: () => Access
  readonly #sharedCounters = new Float64Array(new SharedArrayBuffer(6 * 8))
  readonly #pendingQueries = new Map<number, PendingQuery>()
  /** When each warning last occurred. */
  readonly #warnedMs = new Map<string, number>()
  #thread: Worker | undefined
  #reservation: PortReservation | undefined
  #front: FrontPort | undefined
  #isDormant = false
  /** Resolves when the thread that `wake` has started listens, or has failed. */
  #awake: Promise<void> | undefined
  #restartTimer: Timer | undefined
  #isStopping = false
  #lastId = 0
  #address = ''

  constructor(
    options: Omit<StoreThreadOptions, 'shared' | 'isPortFree'>,
    clock: Clock,
    onWarning: (error: Error) => void,
    access: () => Access = () => openAccess,
  ) {
    this.#access = access
    this.#options = options
    this.#clock = clock
    this.#onWarning = onWarning
  }

  /** @param token the whole text of `--token`. */
  setToken(token: string): void {
    this.#options = { ...this.#options, token }
    this.#thread?.postMessage({ token })
  }

  /** The address to which SDKs send OTLP. Empty before startup. */
  get address(): string {
    return this.#front?.address ?? this.#address
  }

  /** The store's counters. The values are at most half a second old. */
  get stats(): StoreCounters {
    const [
      spanCount,
      sizeBytes,
      droppedSpanCount,
      unsampledTraceCount,
      connectionCount,
      refusedCount,
    ] = this.#sharedCounters as Iterable<number> as [number, number, number, number, number, number]
    return {
      spanCount,
      sizeBytes,
      droppedSpanCount,
      unsampledTraceCount,
      connectionCount,
      refusedCount,
    }
  }

  /** True until the first connection or query starts the thread. */
  get isDormant(): boolean {
    return this.#isDormant
  }

  /**
   * Reserves the port, and starts the thread only at the first connection or query. Starting the
   * thread takes a third of the control plane's startup time, so starting it immediately would
   * delay transactions after a crash.
   */
  async startLazily(): Promise<void> {
    const { host, port } = this.#options
    this.#reservation = await reservePort(host, port, this.wake).catch(() => undefined)
    // The port is not available. The thread picks another one, or reports the error.
    if (this.#reservation === undefined) return this.start()
    this.#address = `http://${formatAddress(host, this.#reservation.port)}`
    this.#isDormant = true
  }

  /** Opens the public port with admission control. Stops the store if that fails. */
  async openFront(
    ctx: AppContext,
    listenAddress: Pick<StoreThreadOptions, 'host' | 'port'>,
  ): Promise<void> {
    const { openFrontPort } = await import('./front-port.ts')
    try {
      this.#front = await openFrontPort(ctx, listenAddress, async () => {
        // A connection that the reservation relays could not be matched to its client.
        this.wake()
        await this.#awake
        return Number(new URL(this.#address).port)
      })
    } catch (error) {
      await this.stop()
      throw error
    }
  }

  readonly wake = (): void => {
    if (!this.#isDormant) return
    this.#isDormant = false
    // The `exit` handler reports a failure.
    this.#awake = this.start().catch(() => {})
  }

  /** Resolves when the thread listens. */
  start(): Promise<void> {
    const isPortFree = new Int32Array(new SharedArrayBuffer(4))
    const port = Number(URL.parse(this.#address)?.port ?? this.#options.port)
    const thread = new Worker(workerUrl, {
      name: 'settee-traces',
      workerData: {
        ...this.#options,
        port,
        isPortFree,
        shared: this.#sharedCounters,
      } satisfies StoreThreadOptions,
      resourceLimits: { maxOldGenerationSizeMb: maxHeapMib },
    })
    this.#thread = thread
    return new Promise((resolve, reject) => {
      let reason = ''
      thread.on('error', (error: Error) => {
        reason = error.message
        reject(error)
      })
      thread.once('exit', () => this.#onExit(reason))
      thread.on('message', (message: WorkerMessage) => {
        if (message === 'wantsPort') {
          this.#reservation?.release()
          Atomics.store(isPortFree, 0, 1)
          return void Atomics.notify(isPortFree, 0)
        }
        if ('id' in message) return this.#settleQuery(message)
        if ('verdictId' in message) {
          const { verdictId, token, sender } = message
          const isApplication =
            this.#front?.isApplication(token, sender) ??
            this.#access().callerOfToken(token) !== undefined
          return thread.postMessage({ verdictId, isApplication } satisfies SenderVerdict)
        }
        if ('warning' in message) return this.#warn(message.warning)
        this.#address = message.address
        this.#reservation?.relayWaiting()
        resolve()
      })
    })
  }

  /** Sends a query to the thread. Rejects with SETTEE_OBSERVE_BUSY if it fails or times out. */
  query<Name extends keyof StoreQueries>(
    name: Name,
    ...parameters: Parameters<StoreQueries[Name]>
  ): Promise<ReturnType<StoreQueries[Name]>> {
    this.wake()
    return new Promise((resolve, reject) => {
      const fail = (reason: string): void => reject(observeError('SETTEE_OBSERVE_BUSY', reason))
      if (this.#thread === undefined)
        return fail('the trace store is not running; try again in a few seconds')
      if (this.#pendingQueries.size >= maxPendingQueries)
        return fail('too many trace queries are pending; try again later')
      const id = ++this.#lastId
      const timer = this.#clock.after(queryTimeoutMs, () => {
        this.#pendingQueries.delete(id)
        fail(
          `the trace query timed out after ${queryTimeoutMs} ms; narrow the search or lower the limit`,
        )
      })
      this.#pendingQueries.set(id, { resolve, reject, timer })
      this.#thread.postMessage({ id, name, parameters } satisfies StoreQuery)
    })
  }

  /** Resolves when all buffered traces are written. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#front?.stop()
    this.#isDormant = false
    this.#restartTimer?.cancel()
    this.#reservation?.release()
    const thread = this.#thread
    if (thread === undefined) return
    const exitPromise = new Promise((resolve) => thread.once('exit', resolve))
    thread.postMessage({ id: 0, name: 'close', parameters: [] } satisfies StoreQuery)
    await exitPromise
  }

  #onExit(reason: string): void {
    this.#thread = undefined
    this.#reservation?.release()
    this.#reservation?.relayWaiting()
    for (const { reject, timer } of this.#pendingQueries.values()) {
      timer.cancel()
      reject(observeError('SETTEE_OBSERVE_BUSY', 'the trace store has stopped'))
    }
    this.#pendingQueries.clear()
    // If the thread never started, the caller of `start` handles the error.
    if (this.#isStopping || this.#address === '') return
    const message = `the thread of the trace store exited and will be restarted: ${reason}`
    this.#warn(message)
    this.#restartTimer = this.#clock.after(restartDelayMs, () => {
      // The `exit` handler reports a failure.
      this.start().catch(() => {})
    })
  }

  #warn(message: string): void {
    const [warnedMs, nowMs] = [this.#warnedMs, this.#clock.monotonic()]
    for (const [warning, lastMs] of warnedMs)
      if (nowMs - lastMs >= quietPeriodMs) warnedMs.delete(warning)
    if (!warnedMs.has(message)) this.#onWarning(observeError('SETTEE_OBSERVE_BUSY', message))
    warnedMs.set(message, nowMs)
  }

  #settleQuery({ id, result, problem }: QueryResult): void {
    const pendingQuery = this.#pendingQueries.get(id)
    if (pendingQuery === undefined) return
    this.#pendingQueries.delete(id)
    pendingQuery.timer.cancel()
    if (problem === undefined) pendingQuery.resolve(result as never)
    else pendingQuery.reject(observeError('SETTEE_OBSERVE_BUSY', problem))
  }
}
