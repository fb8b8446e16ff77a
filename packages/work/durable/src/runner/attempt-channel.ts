/** The requests of one attempt to the control plane, and the time that their responses give. */
import { backoffMs, isSetteeError, sleep, type Clock, type Random } from '@settee/kit/internal'
import type { Attempt, Checkpoint } from '@settee/scheduler/internal/durable'

const requestBackoff = { minMs: 100, maxMs: 2000 }
/** If the time goes back by more than this, the control plane's clock was set. */
const maxCorrectionMs = 60_000

export class AttemptChannel {
  /** The control plane's time in its last response. */
  confirmedAt: number
  readonly #sources: { readonly clock: Clock; readonly random: Random }
  readonly #attempt: Attempt
  /** The local monotonic time at which the request for that response was sent. */
  #requestSentMs: number
  #lastEntryTime = 0

  /** @param startAt the control plane's time in the message that started the attempt. */
  constructor(sources: { clock: Clock; random: Random }, attempt: Attempt, startAt: number) {
    this.#sources = sources
    this.#attempt = attempt
    this.confirmedAt = startAt
    this.#requestSentMs = attempt.startMs
  }

  /**
   * The current time by the control plane's clock, which is the clock that ends sleeps. Every
   * response corrects this estimate, because the message that started the attempt may have been
   * delayed in transit.
   */
  get now(): number {
    return this.confirmedAt + Math.floor(this.#sources.clock.monotonic() - this.#requestSentMs)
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

  /** Whether the attempt runs ahead of its enqueue, so that it must {@link propose} before it saves. */
  get isAhead(): boolean {
    return this.#attempt.eager?.isAssigned === false
  }

  /**
   * Sends the first checkpoint with the enqueue. Returns true if it is durable and there is no
   * signal. Otherwise the caller saves it with {@link request}, which throws if the attempt was declined.
   */
  async propose(checkpoint: Checkpoint): Promise<boolean> {
    const requestSentMs = this.#sources.clock.monotonic()
    const at = await this.#attempt.eager!.propose(checkpoint)
    if (at === undefined || this.#attempt.stopReason !== undefined) return false
    this.confirmedAt = at
    this.#requestSentMs = requestSentMs
    return true
  }

  /**
   * Retries without limit, so that a step's result is not lost while the control plane is down.
   * @param send resolves with undefined if the attempt has lost its run.
   * @throws the attempt's `stopReason`, or an error that is not retryable.
   */
  async request<Response extends { readonly at: number }>(
    send: (token: number) => Promise<Response | undefined>,
    afterPause?: () => void,
  ): Promise<Response> {
    const { clock, random } = this.#sources
    const attempt = this.#attempt
    for (let failures = 1; attempt.stopReason === undefined; failures++) {
      try {
        const requestSentMs = clock.monotonic()
        const response = await send(attempt.start.token)
        if (response === undefined) attempt.stop('lost')
        if (attempt.stopReason !== undefined) break
        this.confirmedAt = response!.at
        this.#requestSentMs = requestSentMs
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
}
