/** The requests of one attempt to the control plane, and the time that their responses give. */
import {
  backoffMs,
  isSetteeError,
  sleep,
  type Clock,
  type LogFields,
  type Random,
} from '@settee/kit/internal'
import type { Attempt, Checkpoint } from '@settee/scheduler/internal/durable'
import type { HistoryApi } from '@settee/scheduler/internal/histories'
import type { Release } from '../core/unrecorded.ts'
import { AttributeWriter } from './attribute-writer.ts'

export interface ChannelSources {
  readonly link: Pick<HistoryApi, 'listen' | 'setAttributes'>
  /** No request that is answered now was sent before the monotonic time `connectedMs`. */
  readonly connection?: { readonly connectedMs: number | undefined }
  readonly clock: Clock
  readonly random: Random
}

/** A {@link Release} whose start is known only by the monotonic clock, until its first attempt. */
export interface ProcessRelease {
  readonly code: number
  readonly startedMs: number
  startedAt?: number
}

const listenPauseMs = 1000
const requestBackoff = { minMs: 100, maxMs: 2000 }
/** If the time goes back by more than this, the control plane's clock was set. */
const maxCorrectionMs = 60_000

export class AttemptChannel {
  /** The control plane's time in its last response. */
  confirmedAt: number
  /** The number of signals that the control plane is known to have. */
  signalCount = 0
  /** Whether listening has failed since the last response, so that `signalCount` may be too low. */
  hasFailedToListen = false
  readonly attempt: Attempt
  readonly clock: Clock
  readonly #sources: ChannelSources
  /** The local monotonic time at which the request for that response was sent. */
  #requestSentMs: number
  #lastEntryTime = 0
  #isListening = false
  #attributes: AttributeWriter | undefined
  #endWait: (() => void) | undefined

  /** @param startAt the control plane's time in the message that started the attempt. */
  constructor(sources: ChannelSources, attempt: Attempt, startAt: number) {
    this.#sources = sources
    this.attempt = attempt
    this.clock = sources.clock
    this.confirmedAt = startAt
    this.#requestSentMs = attempt.startMs
  }

  /**
   * The current time by the control plane's clock, which is the clock that ends sleeps. Every
   * response corrects this estimate, because the message that started the attempt may have been
   * delayed in transit.
   */
  get now(): number {
    return this.confirmedAt + Math.floor(this.clock.monotonic() - this.#requestSentMs)
  }

  /**
   * The time for a new entry of the history. After a slow request, {@link now} is ahead until the next
   * response corrects it. This time does not go back with it, so that entries stay in order.
   */
  get entryTime(): number {
    const { now } = this
    const correctionMs = this.#lastEntryTime - now
    if (correctionMs < 0 || correctionMs > maxCorrectionMs) this.#lastEntryTime = now
    return this.#lastEntryTime
  }

  /** Keeps {@link entryTime} from going back behind an entry that an earlier attempt has written. */
  continueAfter(entryTime: number): void {
    if (entryTime > this.#lastEntryTime) this.#lastEntryTime = entryTime
  }

  /** All attempts of one worker share it. */
  get link(): ChannelSources['link'] {
    return this.#sources.link
  }

  /** Whether the attempt runs ahead of its enqueue, so that it must {@link propose} before it saves. */
  get isAhead(): boolean {
    return this.attempt.eager?.isAssigned === false
  }

  get attributes(): AttributeWriter {
    return (this.#attributes ??= new AttributeWriter(this.attempt.start.trace, async (update) => {
      // An empty checkpoint turns an eager start into an ordinary one, whose attempt has a token.
      if (this.isAhead)
        await this.propose({ from: 0, entries: [], seen: 0, wakeAt: 0, problemJson: '' })
      await this.request(async (token) =>
        (await this.link.setAttributes({ ...update, token })) ? {} : undefined,
      )
    }))
  }

  /** Call this before the first request. */
  dateRelease(release: ProcessRelease): Release {
    const startedAt =
      release.startedAt ?? this.confirmedAt - Math.ceil(this.attempt.startMs - release.startedMs)
    // An attempt that runs ahead has only an estimate of the time, which must not outlast it.
    if (!this.isAhead) release.startedAt = startedAt
    return { code: release.code, startedAt }
  }

  log(level: 'info' | 'warn', message: unknown, fields?: LogFields): void {
    this.attempt.writeLog(level, message, { id: this.attempt.start.key, ...fields })
  }

  /**
   * Sends the first checkpoint with the enqueue. Returns true if it is durable and there is no
   * signal. Otherwise the caller saves it with {@link request}, which throws if the attempt was declined.
   */
  async propose(checkpoint: Checkpoint): Promise<boolean> {
    const requestSentMs = this.clock.monotonic()
    const at = await this.attempt.eager!.propose(checkpoint)
    if (at === undefined || this.attempt.stopReason !== undefined) return false
    this.#confirm(at, requestSentMs)
    return true
  }

  /**
   * Retries without limit, so that a step's result is not lost while the control plane is down.
   * @param send resolves with undefined if the attempt has lost its run.
   * @throws the attempt's `stopReason`, or an error that is not retryable.
   */
  async request<Response extends object>(
    send: (token: number) => Promise<(Response & { readonly at?: number }) | undefined>,
    afterPause?: () => void,
  ): Promise<Response> {
    const { clock, random } = this.#sources
    const attempt = this.attempt
    for (let failures = 1; attempt.stopReason === undefined; failures++) {
      try {
        const requestSentMs = clock.monotonic()
        const response = await send(attempt.start.token)
        if (response === undefined) attempt.stop('lost')
        if (attempt.stopReason !== undefined) break
        // Only a response with the new signals confirms the time.
        if (response!.at === undefined) return response!
        this.#confirm(response!.at, requestSentMs)
        this.hasFailedToListen = false
        return response!
      } catch (error) {
        if (!isSetteeError(error) || !(error.retryable || error.code === 'SETTEE_JOB_CLOSED'))
          throw error
        await sleep(backoffMs(failures, requestBackoff, random), clock)
        afterPause?.()
      }
    }
    throw attempt.stopReason
  }

  /** A request that has waited for a restart of the control plane was sent only after the reconnect. */
  #confirm(at: number, requestedMs: number): void {
    this.confirmedAt = at
    this.#requestSentMs = Math.max(requestedMs, this.#sources.connection?.connectedMs ?? -Infinity)
  }

  /** Ends the current wait, if there is one. */
  readonly wake = (): void => this.#endWait?.()

  async wait(maxMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.clock.after(Math.max(Math.ceil(maxMs), 1), resolve)
    this.#endWait = resolve
    await promise
    timer.cancel()
  }

  /** This wait also ends when there may be more than `seen` signals, or when the attempt is stopped. */
  async waitAndListen(maxMs: number, seen: number): Promise<void> {
    if (this.attempt.stopReason !== undefined) return
    const waiting = this.wait(maxMs)
    // Adding the same listener again has no effect.
    this.attempt.signal.addEventListener('abort', this.wake)
    if (!this.#isListening) void this.#listen(seen)
    await waiting
  }

  async #listen(seen: number): Promise<void> {
    const { attempt } = this
    this.#isListening = true
    const receipt = await this.#sources.link
      .listen(attempt.start.token, seen)
      .catch(() => undefined)
    // The next save or heartbeat tells whether the run is lost.
    if (receipt !== undefined) this.signalCount = Math.max(this.signalCount, receipt.signalCount)
    else if (attempt.stopReason === undefined && attempt.checkpoint === undefined)
      await sleep(listenPauseMs, this.clock)
    this.hasFailedToListen = receipt === undefined
    this.#isListening = false
    this.wake()
  }
}
