/**
 * Stops the commands that connect one partition's state with another's: messages and layouts. While
 * all partitions are paused, cuts of their journals fit together, whenever each is taken.
 */
import type { Clock } from '@settee/kit/internal'
import { jobError } from '../errors.ts'

export class Pause {
  readonly #clock: Clock
  /** When each pause ends by itself, in monotonic ms. */
  readonly #ends = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isActive(): boolean {
    for (const [id, endMs] of this.#ends)
      if (this.#clock.monotonic() >= endMs) this.#ends.delete(id)
    return this.#ends.size > 0
  }

  /** Commands that were submitted before may still be applied, so flush the journal afterwards. */
  begin(id: string, limitMs: number): void {
    this.#ends.set(id, this.#clock.monotonic() + limitMs)
  }

  /** Returns whether the pause has lasted until now, under this leader. */
  end(id: string): boolean {
    return this.isActive && this.#ends.delete(id)
  }

  /** Call this directly before such a command is submitted. Throws SETTEE_JOB_BUSY. */
  check(): void {
    if (this.isActive) throw jobError('SETTEE_JOB_BUSY', 'the partition is paused for a backup')
  }
}
