/** The random parameters that a seed chooses before the run starts. */
import { SeededWorld } from '../seeded-world.ts'

// prettier-ignore
export const faults = [
  'partitions', 'one-way cuts', 'slow links', 'broken connections',
  'kills', 'power losses', 'stops', 'pauses', 'crashes of all nodes', 'crashes at critical moments',
  'full disks', 'slow disks', 'failed flushes', 'flipped bits', 'emptied folders',
  'clock drifts', 'clock jumps', 'membership changes', 'transfers', 'requested snapshots', 'idle periods',
  'reopened groups',
] as const

export type Fault = (typeof faults)[number]

export const electionTimeoutMs = 300
export const lateGroupName = 'late'
const stormMs = 20 * electionTimeoutMs

export class World extends SeededWorld<Fault> {
  readonly names: readonly string[] = ['a', 'b', 'c', 'd', 'e'].slice(
    0,
    this.chance.pick([1, 2, 3, 3, 3, 3, 4, 4, 5, 5]),
  )
  /** The other nodes join later. */
  readonly founders: readonly string[] = this.names.slice(
    0,
    this.faults.has('membership changes')
      ? Math.min(this.chance.pick([1, 2, 3, 3, 5]), this.names.length)
      : undefined,
  )
  readonly groups: readonly string[] = ['g1', 'g2', 'g3'].slice(0, this.chance.pick([1, 1, 2, 3]))
  /**
   * The only node that may lose durable data. If there is one, every group keeps three voters, so
   * that this node is a minority.
   */
  readonly unreliable: string | undefined =
    this.founders.length >= 3 &&
    (this.faults.has('flipped bits') || this.faults.has('emptied folders'))
      ? this.chance.pick(this.founders)
      : undefined
  /** With lease reads, the clocks keep to the bound that leases assume. */
  readonly hasLeaseReads: boolean = this.chance.happens(0.6)
  readonly hasPriorities: boolean = this.chance.happens(0.3)
  readonly snapshotAfterBytes: number = this.chance.pick([500, 3000, 1_000_000])
  readonly maxRetainedBytes: number = this.chance.pick([0, 1000, 1_000_000])
  readonly segmentBytes: number = this.chance.pick([8192, 8192, 32_768])
  readonly checkpointAfterBytes: number = this.chance.pick([500, 5000, 1_000_000])
  /** The largest snapshots need several chunks. */
  readonly snapshotBytes: number = this.chance.happens(0.06)
    ? 140_000
    : this.chance.pick([0, 0, 1500])
  /** From this time on, each node opens one more group. The members may have changed by then. */
  readonly lateGroupMs: number =
    this.faults.has('membership changes') || this.unreliable !== undefined
      ? this.chance.between(0.2, 1) * stormMs
      : Infinity
  /** These faults occur several times as often, if they are enabled. */
  readonly #frequent: readonly Fault[] = [this.chance.pick(faults), this.chance.pick(faults)]

  /** The machines without a node, which connect to the nodes' services. */
  readonly clientNames: readonly string[] = []

  constructor(seed: number, name = 'raft', possibleFaults: readonly Fault[] = faults) {
    super(seed, name, possibleFaults, stormMs)
  }

  override strikes(fault: Fault, share: number): boolean {
    return super.strikes(fault, this.#frequent.includes(fault) ? 4 * share : share)
  }

  note(text: string): void {
    this.trace.add('', text)
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.queue.after(durationMs, resolve))
  }

  /** The length of a fault: below, near or far above the election timeout. */
  drawDurationMs(): number {
    return this.chance.between(1, this.chance.pick([0.3, 2, 2, 6]) * electionTimeoutMs)
  }
}
