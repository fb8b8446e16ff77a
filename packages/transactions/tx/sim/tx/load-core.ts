/** The code under simulation, as it is or with one deliberate bug. */
import { findBug, importWith } from '@settee/sim/planted-bug'
import type { TxCore } from './core.ts'
import { mutants } from './mutants/all.ts'
import type { SeedPlan } from './plan.ts'
import type * as simulateModule from './simulate.ts'
import type { SeedResult } from './simulate.ts'

export { mutants }

type SimulateModule = typeof simulateModule

/** Runs one seed. */
export type Simulate = (plan: SeedPlan) => Promise<SeedResult>

/** @param name the bug to plant; undefined loads the unchanged code. */
export async function loadSimulation(name?: string): Promise<Simulate> {
  const coreUrls = ['tx', 'at'].map((of) => import.meta.resolve(`@settee/${of}/internal`))
  const simulateUrl = new URL('./simulate.ts', import.meta.url).href
  const bug = name === undefined ? undefined : findBug(mutants, name)
  const [simulation, ...parts] = await importWith(bug, [simulateUrl, ...coreUrls])
  const core = Object.assign({}, ...parts) as TxCore
  return (plan) => (simulation as SimulateModule).simulateSeed(core, plan)
}
