/** Loads a simulation, as it is or with one of its planted bugs. */
import { findBug, importWith, type PlantedBug } from './planted-bug.ts'
import type { SeedResult } from './seeded-world.ts'

type SimulateSeed = (seed: number) => Promise<SeedResult>

/**
 * Returns a function that loads `simulateSeed` of the module `url`. Its argument names a bug of the
 * `mutants.ts` beside that module; undefined loads the unchanged code.
 */
export function loaderOf(url: string): (mutant?: string) => Promise<SimulateSeed> {
  return async (mutant) => {
    const bug = mutant === undefined ? undefined : findBug(await importBugs(url), mutant)
    const [module] = await importWith(bug, [url])
    return (module as { simulateSeed: SimulateSeed }).simulateSeed
  }
}

async function importBugs(url: string): Promise<readonly PlantedBug[]> {
  return ((await import(new URL('mutants.ts', url).href)) as { mutants: PlantedBug[] }).mutants
}
