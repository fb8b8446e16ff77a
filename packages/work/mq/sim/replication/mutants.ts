/**
 * Deliberate bugs. The simulation must catch each one; otherwise a passing run would prove nothing.
 */
import { defineBugs, type PlantedBug } from '@settee/sim/planted-bug'

// prettier-ignore
export const mutants: readonly PlantedBug[] = defineBugs(['mq'], {
  'damage-spreads': ['replication/transfer', 'if (fileRepair.damage.length === 0) return bytes', 'return bytes'],
})
