/** The faults of the simulation of eviction. */
import { SeededWorld } from '@settee/sim/seeded-world'

// prettier-ignore
const faults = [
  'crashes', 'leader changes', 'restores', 'slow journals', 'full journals', 'slow tables', 'absent tables',
  'lost rows', 'clock jumps', 'cancellations', 'switches',
] as const

export class World extends SeededWorld<(typeof faults)[number]> {
  constructor(seed: number) {
    super(seed, 'eviction', faults, 14_000)
  }
}
