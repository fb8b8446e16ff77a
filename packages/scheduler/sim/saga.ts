/** `npm run sim -- saga`: sagas under every fault. It stands here, for its world is that of the scheduler. */
import { runStories } from '@settee/sim/seed-run'
import type { SeedCounts, SimulationOptions } from '@settee/sim/simulation'
import { simulateSeed } from './saga/simulate.ts'

export const seedCounts: SeedCounts = { short: 500, long: 2000 }

/** Whether all seeds passed. */
export async function run(options: SimulationOptions): Promise<boolean> {
  const worker = new URL('./saga/seed-worker.ts', import.meta.url)
  return runStories({ ...options, name: 'saga', worker }, simulateSeed)
}
