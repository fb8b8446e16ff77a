/** The faults of the scheduler simulation, its network, and the night in which a seed runs. */
import { processLogger, type Logger } from '@settee/kit'
import { Network } from '@settee/sim/network'
import { SeededWorld, type SeedResult } from '@settee/sim/seeded-world'
import { nights } from './naive-times.ts'

// prettier-ignore
const faults = [
  'power losses', 'kills', 'stops', 'failed flushes', 'slow disks', 'full disks',
  'jumps forward', 'jumps back', 'jumps of an hour', 'slow networks', 'broken connections', 'partitions',
  'killed workers', 'frozen workers', 'lies', 'deploys', 'throwing handlers', 'slow handlers', 'endless handlers',
  'poison runs',
] as const

export class World extends SeededWorld<(typeof faults)[number]> {
  readonly night = this.chance.pick(nights)
  readonly network = new Network(this.queue, this.chance, {
    isHarsh: false,
    isSlow: this.strikes('slow networks', 1),
  })
  readonly log: Logger = { ...processLogger, info() {}, warn() {}, error() {} }

  constructor(seed: number, stormMs = 20_000) {
    super(seed, 'scheduler', faults, stormMs)
  }

  /** Histories store stacks. Their paths would make the course of a seed depend on the folder. */
  override async run(goalOf: () => string, workloadMs?: number): Promise<SeedResult> {
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    return super.run(goalOf, workloadMs).finally(() => (Error.stackTraceLimit = stackTraceLimit))
  }
}
