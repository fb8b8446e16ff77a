/**
 * What all kinds of rules have in common. All are asked before the first takes, so a call that one
 * refuses costs nothing of another: no token, no place in a queue, no probe.
 *
 *     ask each ─► take each ─► (wait) ─► work ─► end each
 */

/** `refused`: by a limit further on. That and `void` say nothing of the health of the resource. */
export type Outcome = 'done' | 'failed' | 'refused' | 'void'

/** A call that was let in. */
export interface Entry {
  /** When its work begins, after its wait. */
  readonly startMs: number
  readonly waitMs: number
  readonly limits: readonly Limit[]
}

/** A rule at work. */
export interface Limit {
  /** How long a call has to wait, in ms, or {@link never}. */
  ask(nowMs: number, request: unknown): number
  /** The call that was last asked about comes in. */
  take(nowMs: number, entry: Entry): void
  end?(nowMs: number, entry: Entry, outcome: Outcome): void
}

/** Of a resource, in characters: it is in each report and each metric. */
export const maxNameLength = 512

/** The wait of a call that is refused. */
export const never = Infinity

/** The wait until `dueMs` in a queue that is `maxWaitMs` long. */
export function waitUntil(dueMs: number, nowMs: number, maxWaitMs: number): number {
  return dueMs - nowMs <= maxWaitMs ? Math.max(0, dueMs - nowMs) : never
}

const bucketCount = 10
const bucketMs = 100

/** A sum over the last second. */
export class SlidingWindow {
  readonly #buckets = new Float64Array(bucketCount)
  #index = 0
  #endMs = -Infinity
  #sum = 0

  sum(nowMs: number): number {
    if (nowMs >= this.#endMs) this.#slide(nowMs)
    return this.#sum
  }

  add(nowMs: number, value = 1): void {
    this.#sum = this.sum(nowMs) + value
    this.#buckets[this.#index]! += value
  }

  #slide(nowMs: number): void {
    const endMs = (Math.floor(nowMs / bucketMs) + 1) * bucketMs
    for (let left = Math.min(bucketCount, (endMs - this.#endMs) / bucketMs); left > 0; left--) {
      this.#index = (this.#index + 1) % bucketCount
      this.#buckets[this.#index] = 0
    }
    this.#endMs = endMs
    this.#sum = this.#buckets.reduce((sum, value) => sum + value)
  }
}
