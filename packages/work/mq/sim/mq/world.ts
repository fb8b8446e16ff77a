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

const stormMs = 12_000

export class World extends SeededWorld<(typeof faults)[number]> {
  /** True in every fourth seed, because these runs take longer. */
  readonly hasRemotingConsumers: boolean

  constructor(seed: number) {
    super(seed, 'mq', faults, stormMs)
    this.hasRemotingConsumers = seed % 4 === 0
  }
}
