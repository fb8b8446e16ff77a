/** A difference between Envoy and the sidecar that the manual lists. */
import type { Suite } from '../../../../packages/sidecars/mesh/test/differential/compare.ts'

export interface KnownDifference<Scenario, Observation> {
  /** The first cell of its row in the manual. */
  readonly subject: string
  /** Returns the scenario without what the two treat differently, so that the rest is compared. */
  avoid?(scenario: Scenario): Scenario
  /** Removes the difference from what the ends saw behind either proxy. */
  hide?(observation: Observation, scenario: Scenario): Observation
}

export function leaveOut<Scenario, Observation>(
  suite: Suite<Scenario>,
  differences: readonly KnownDifference<Scenario, Observation>[],
): Suite<Scenario> {
  return {
    generate: (dice) =>
      differences.reduce(
        (scenario, one) => one.avoid?.(scenario) ?? scenario,
        suite.generate(dice),
      ),
    async start(owner, path) {
      const run = await suite.start(owner, path)
      return async (scenario) =>
        differences.reduce(
          (observation, one) => one.hide?.(observation, scenario) ?? observation,
          (await run(scenario)) as Observation,
        )
    },
  }
}
