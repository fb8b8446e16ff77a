/** The tests that show that a simulation notices each of its deliberate bugs. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Detection } from './planted-bug.ts'
import type { SeedResult } from './seeded-world.ts'

type Bug = Detection & { readonly name: string; readonly description?: string }
type Simulate = (seed: number) => Promise<Pick<SeedResult, 'violation' | 'explanation'>>

/** Loads the simulation with the bug of this name, or without a name the code as it is. */
type Load = (name?: string) => Promise<Simulate>

export interface SeedSearch {
  /** After a bug's known seeds, the seeds from 1 to this one are tried. */
  readonly maxSeeds: number
  /** Leaves out the seeds whose scenario cannot show the bug. */
  readonly canShow?: (name: string, seed: number) => boolean
  /** Whether the search goes on after a seed in which the patch merely throws. By default it fails. */
  readonly skipsErrors?: boolean
}

/**
 * Declares one test for each of `mutants`: a seed must fail with the bug and pass without it. If
 * the search had to go beyond the known seeds, a diagnostic names the seed to record.
 */
export function testMutants(mutants: readonly Bug[], load: Load, search: SeedSearch): void {
  for (const bug of mutants) {
    const { name, description, breaks } = bug
    const subject = description === undefined ? name : `${name} (${description})`
    const invariant = breaks === undefined ? 'an invariant' : `"${breaks}"`
    void it(`the deliberate bug ${subject} breaks ${invariant}, in a seed that passes without it`, async (t) => {
      const seed = await findSeed(bug, load, search)
      const advice = adviseOn(bug, seed)
      if (advice !== undefined) t.diagnostic(advice)
    })
  }
}

/** Returns the first seed that shows the bug, and fails if there is none. */
export async function findSeed(
  bug: Bug,
  load: Load,
  { maxSeeds, canShow, skipsErrors = false }: SeedSearch,
): Promise<number> {
  const { name, breaks, caughtBy, knownSeeds = [] } = bug
  const [simulateMutant, simulate] = [await load(name), await load()]
  const seeds = new Set([...knownSeeds, ...Array.from({ length: maxSeeds }, (_, i) => i + 1)])
  for (const seed of seeds) {
    if (canShow?.(name, seed) === false) continue
    const { violation } = await simulateMutant(seed)
    if (violation === undefined) continue
    if (breaks !== undefined && violation.invariant !== breaks) continue
    if (skipsErrors && violation.text.includes('Error')) continue
    const found = `seed ${seed}: ${violation.invariant}: ${violation.text}`
    if (caughtBy !== undefined) assert.ok(caughtBy.includes(violation.invariant), found)
    // A patch that merely throws would prove nothing.
    else if (breaks === undefined) assert.doesNotMatch(violation.text, /Error/, found)
    const { explanation } = await simulate(seed)
    assert.equal(explanation, '', `seed ${seed} fails without the bug as well:\n${explanation}`)
    return seed
  }
  assert.fail(`none of ${seeds.size} seeds shows ${name}`)
}

/** A bug that one of this many first seeds shows needs no known seed. */
const quickSearchSeeds = 10

/** Says which seed to record, if the search for `seed` could have been shorter. */
export function adviseOn({ name, knownSeeds = [] }: Bug, seed: number): string | undefined {
  if (knownSeeds.includes(seed)) return undefined
  const advice = `record knownSeeds: [${seed}]`
  if (knownSeeds.length > 0) return `${name}: its known seeds no longer show it; ${advice}`
  return seed > quickSearchSeeds ? `${name}: it is rare; ${advice}` : undefined
}
