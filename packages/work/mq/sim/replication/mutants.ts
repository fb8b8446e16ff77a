/**
 * Deliberate bugs. The simulation must catch each one; otherwise a passing run would prove nothing.
 */
import {
  defineBugs,
  importSimulation,
  type PlantedBug,
  type SimulateSeed,
} from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['mq'], {
  'damage-spreads': ['replication/transfer', 'if (fileRepair.damage.length === 0) return bytes', 'return bytes'],
})

/** @param name the bug to plant; undefined loads the unchanged code. */
export function loadSimulation(name?: string): Promise<SimulateSeed> {
  return importSimulation(import.meta.resolve('./simulate.ts'), mutants, name)
}
