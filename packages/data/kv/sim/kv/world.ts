/** The random parameters of one seed, in addition to those of the Raft simulation. */
import { faults as raftFaults, World, type Fault } from '@settee/sim/raft/world'

export { electionTimeoutMs } from '@settee/sim/raft/world'

/** The store never closes one of its ranges. */
export const faults: readonly Fault[] = raftFaults.filter((fault) => fault !== 'reopened groups')

/** With two ranges, the first of each pair is in range 0 and the second in range 1. */
export const registerKeys = ['a/register', 'x/register'] as const
export const lockNames = ['a/lock', 'x/lock'] as const
export const sequenceName = 'x/sequence'

export class KvWorld extends World {
  override readonly clientNames: readonly string[] = ['client-1', 'client-2', 'client-3']
  /** Leases and locks assume the same bound on the clocks' rates as lease reads. */
  override readonly hasLeaseReads: boolean = true
  readonly splitKeys: readonly string[] = this.chance.pick([[], ['m']])
  readonly historyBytes: number = this.chance.pick([600, 100_000, 100_000])
  readonly ttlMs: number = this.chance.pick([300, 900, 3000])
  /** When all nodes but one are lost; Infinity in most seeds. */
  readonly disasterMs: number = this.chance.happens(0.4)
    ? this.chance.between(1500, 4000)
    : Infinity
  /** Whether a node has returned with a folder from before the recovery. */
  hasOldMemberReturned = false
  #lastTimeUs = 0

  constructor(seed: number) {
    super(seed, 'kv', faults)
  }

  rangeOf(key: string): number {
    return this.splitKeys.filter((splitKey) => key >= splitKey).length
  }

  /** Strictly increasing, so that a history keeps the order of events within one instant. */
  readTimeUs(): number {
    this.#lastTimeUs = Math.max(this.#lastTimeUs + 1, Math.round(this.nowMs * 1000))
    return this.#lastTimeUs
  }
}
