/** All deliberate bugs. */
import type { PlantedBug } from '@settee/sim/planted-bug'
import { carryMutants } from './carry-mutants.ts'
import { clientMutants } from './client-mutants.ts'
import { earlyMutants } from './early-mutants.ts'
import { journalMutants } from './journal-mutants.ts'
import { lockMutants } from './lock-mutants.ts'
import { modeMutants } from './mode-mutants.ts'
import type { Mutant } from './mutant.ts'
import { offerMutants } from './offer-mutants.ts'
import { phaseTwoMutants } from './phase-two-mutants.ts'

/**
 * The code that a mutant may patch: the coordinator, its client, its journal, and the models in
 * this folder.
 */
const mutableFolders = [
  'packages/transactions/tx/src/',
  'packages/transactions/at/src/',
  'packages/transactions/xa/src/',
  'packages/platform/journal/src/',
  'packages/transactions/tx/sim/tx/',
]

export const mutants: readonly (Mutant & PlantedBug)[] = [
  ...lockMutants,
  ...journalMutants,
  ...earlyMutants,
  ...phaseTwoMutants,
  ...clientMutants,
  ...modeMutants,
  ...carryMutants,
  ...offerMutants,
].map((mutant) => ({ ...mutant, folders: mutableFolders }))
