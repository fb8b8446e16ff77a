/** The faults of the queue, and how long they last. */
import { SeededWorld } from '@settee/sim/seeded-world'

const faults = [
  'power losses',
  'kills',
  'stops',
  'failed flushes',
  'short writes',
  'torn sectors',
  'failed reads',
  'slow disks',
  'full disks',
  'clock jumps',
  'lost answers',
  'slow consumers',
  'dying consumers',
  'lies',
  'deployments',
] as const

const queueCountPlans = [[8], [1, 3, 12], [3, 5], [8, 10], [2]]

const stormMs = 12_000

export class World extends SeededWorld<(typeof faults)[number]> {
  /** True in every fourth seed, because these runs take longer. */
  readonly hasRemotingConsumers: boolean
  /** Whether a group has `onFailure` and processes that reject some bodies. */
  readonly hasRefunds: boolean
  /** The number of queues of their topic at the start, and after each growth. */
  readonly queueCounts: readonly number[]
  /** Whether their first retries take long, and they do not pull meanwhile. */
  readonly hasLongJobs: boolean

  constructor(seed: number) {
    super(seed, 'mq', faults, stormMs)
    this.hasRemotingConsumers = seed % 4 === 0
    this.hasRefunds = seed % 4 === 1
    this.queueCounts = queueCountPlans[seed % 7] ?? [8]
    this.hasLongJobs = seed % 3 === 2
  }
}
