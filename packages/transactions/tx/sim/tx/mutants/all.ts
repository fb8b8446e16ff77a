/** All deliberate bugs. */
import { carryMutants } from './carry-mutants.ts'
import { clientMutants } from './client-mutants.ts'
import { earlyMutants } from './early-mutants.ts'
import { journalMutants } from './journal-mutants.ts'
import { lockMutants } from './lock-mutants.ts'
import { modeMutants } from './mode-mutants.ts'
import type { Mutant } from './mutant.ts'
import { phaseTwoMutants } from './phase-two-mutants.ts'

export const mutants: readonly Mutant[] = [
  ...lockMutants,
  ...journalMutants,
  ...earlyMutants,
  ...phaseTwoMutants,
  ...clientMutants,
  ...modeMutants,
  ...carryMutants,
]

/** @throws when there is none of this name. */
export function findMutant(name: string): Mutant {
  const mutant = mutants.find((one) => one.name === name)
  if (mutant !== undefined) return mutant
  const names = mutants.map((one) => one.name).join(', ')
  throw new Error(`no mutant is called ${name}; there are ${names}`)
}
