/**
 * The time by which proofs expire. It is the control plane's, so no two wall clocks are compared.
 *
 * A caller counts on from the last time that it has received, and a provider does not. A process that
 * has lost the control plane therefore neither sends nor finds an expired proof.
 */
import type { Clock } from '@settee/kit/internal'

/** @format */
const epochMs = 300_000
/** A proof is accepted in its own epoch and in so many following ones. */
const extraEpochs = 2
/**
 * A new leader may have another time, and processes receive it one after another. For one to two of
 * these periods, callers use the later time and providers the earlier one.
 */
export const changePeriodMs = 60_000

/** Plain data that can be sent to a thread. */
export interface Epochs {
  /** The epoch for which this process signs. */
  readonly current: number
  /** The first epoch that it accepts. */
  readonly oldest: number
}

interface Period {
  readonly endMs: number
  earliestTime: number
  /** The greatest difference between the control plane's time and the monotonic clock. */
  offsetMs: number
}

export class ProofTime implements Epochs {
  oldest = 0
  readonly #clock: Clock
  #periods: readonly Period[] = []
  #offsetMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get current(): number {
    const [clock, offsetMs] = [this.#clock, this.#offsetMs]
    const time = offsetMs === undefined ? clock.now() : clock.monotonic() + offsetMs
    return Math.max(Math.floor(time / epochMs), 0)
  }

  /** Takes an estimate of the control plane's time for signing, until the real one arrives. */
  assume(time: number): void {
    this.#offsetMs ??= time - this.#clock.monotonic()
  }

  /** Takes the time that the control plane has just sent. */
  receive(time: number): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= (this.#periods.at(-1)?.endMs ?? -Infinity)) {
      const next = { endMs: nowMs + changePeriodMs, earliestTime: time, offsetMs: -Infinity }
      this.#periods = [...this.#periods.slice(-1), next]
    }
    const [previous, latest] = [this.#periods[0]!, this.#periods.at(-1)!]
    latest.earliestTime = Math.min(latest.earliestTime, time)
    latest.offsetMs = Math.max(latest.offsetMs, time - nowMs)
    this.#offsetMs = Math.max(previous.offsetMs, latest.offsetMs)
    const earliestTime = Math.min(previous.earliestTime, latest.earliestTime)
    this.oldest = Math.floor(earliestTime / epochMs) - extraEpochs
  }
}
