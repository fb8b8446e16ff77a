/** What the checks know about the store's recovery, of which a seed has at most one. */
import type { Store } from '../../src/core/store.ts'

export class Histories {
  /** When the nodes were lost, and when the recovery ended, as `readTimeUs` counts. */
  lostUs = Infinity
  recoveredUs = Infinity
  /** The first revision and token of the second history. */
  floor = Infinity
  /** The ranges as the survivor's folder had them. */
  found: readonly Store[] = []

  /** The history, 0 or 1, that has issued a revision or a token. */
  of(number: number | bigint): number {
    return Number(number >= this.floor)
  }
}
