/** The faults of the simulation of partitions. */
import { processLogger, type Clock, type Logger } from '@settee/kit'
import { SeededWorld } from '@settee/sim/seeded-world'
import { SimulatedProcess } from '@settee/sim/simulated-process'

// prettier-ignore
const faults = [
  'node crashes', 'deposed leaders', 'drains', 'isolated nodes', 'lost requests', 'lost responses', 'delays',
  'duplicates', 'slow journals', 'full journals', 'broken connections', 'killed workers', 'stale maps', 'pauses',
  'wrong clocks', 'late layouts',
] as const

export const faultPeriodMs = 5000
export const log: Logger = { ...processLogger, info() {}, warn() {}, error() {} }
export const forever = (): Promise<never> => new Promise(() => {})

export class World extends SeededWorld<(typeof faults)[number]> {
  constructor(seed: number, name = 'partitions', periodMs = faultPeriodMs) {
    super(seed, name, faults, periodMs)
  }

  /** Returns a clock whose timers end with their owner. */
  createClock(isAlive: () => boolean, offsetMs = 0): Clock {
    const process = new SimulatedProcess('', this.queue)
    process.jumpWall(offsetMs)
    return { ...process.clock, after: (ms, run) => this.queue.after(ms, () => isAlive() && run()) }
  }
}
