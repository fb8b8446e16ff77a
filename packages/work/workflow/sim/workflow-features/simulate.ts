/**
 * Simulates one seed. The seeds take the scenarios in turn.
 *
 *     scenario ─► Fixture ─► Application ◄─► Transport ◄─► Cluster, with the ControlPlane's modules
 *         ▲                       │ steps
 *         └────── effects ─── Services
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { runScenario, type Scenario } from './run-scenario.ts'
import { simulateAttributes } from './scenarios/attributes.ts'
import { simulateLimits } from './scenarios/limits.ts'
import { simulateMixed } from './scenarios/mixed.ts'
import { simulateProgress } from './scenarios/progress.ts'
import { simulateRequests } from './scenarios/requests.ts'
import { simulateRuns } from './scenarios/runs.ts'
import { simulateScopes } from './scenarios/scopes.ts'

const scenarios: Readonly<Record<string, Scenario>> = {
  mixed: simulateMixed,
  requests: simulateRequests,
  scopes: simulateScopes,
  limits: simulateLimits,
  progress: simulateProgress,
  runs: simulateRuns,
  attributes: simulateAttributes,
}

export function scenarioNameOf(seed: number): string {
  const names = Object.keys(scenarios)
  return names[seed % names.length]!
}

export function simulateSeed(seed: number): Promise<SeedResult> {
  return runScenario(scenarios[scenarioNameOf(seed)]!, seed)
}
