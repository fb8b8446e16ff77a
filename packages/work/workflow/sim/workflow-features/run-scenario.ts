/** Runs one scenario in a new cluster, and makes the checks that all scenarios share. */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { systemClock } from '@settee/kit/internal'
import type { SeedResult } from '@settee/sim/seeded-world'
import { World } from '../../../scheduler/test/support/partition-simulation.ts'
import { faultPeriodMs, Fixture } from './fixture.ts'

// The product loads this code at its first use, but a planted bug must find its file before a seed runs.
await Promise.all([import('../../src/client/handler.ts'), import('../../src/queries/serve.ts')])

export type Scenario = (fixture: Fixture) => Promise<void>

export async function runScenario(scenario: Scenario, seed: number): Promise<SeedResult> {
  const world = new World(seed, 'workflow-features', faultPeriodMs)
  const restoreGlobals = replaceGlobals(world)
  try {
    const fixture = new Fixture(world)
    let goal = 'the scenario ends'
    const live = async (): Promise<void> => {
      await scenario(fixture)
      for (const index of fixture.cluster.storages.keys())
        fixture.cluster.leaderOf(index)?.compare()
      goal = ''
    }
    world.spawn(live())
    return await world.run(() => goal)
  } finally {
    restoreGlobals()
  }
}

/** Clients poll by the system's clock, and generate ids that choose the partitions of children. */
function replaceGlobals(world: World): () => void {
  const [realClock, { randomUUID }] = [{ ...systemClock }, crypto]
  let idCount = 0
  Object.assign(
    systemClock,
    world.createClock(() => true),
  )
  crypto.randomUUID = () => `00000000-0000-4000-8000-${String(++idCount).padStart(12, '0')}`
  syncBuiltinESMExports()
  return () => {
    Object.assign(systemClock, realClock)
    crypto.randomUUID = randomUUID
    syncBuiltinESMExports()
  }
}
