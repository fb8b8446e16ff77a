/**
 * A deliberate bug, as a patch of the real source. The simulation must catch every one; otherwise
 * its passing on the real code would prove nothing.
 */
import type { Detection, Patch } from '@settee/sim/planted-bug'

export interface Mutant extends Detection {
  readonly name: string
  /** What the bug does. */
  readonly description: string
  readonly patches: readonly Patch[]
  /** The invariants that may report it first. */
  readonly caughtBy: readonly string[]
}

export const core = 'packages/transactions/tx/src/core'
export const server = 'packages/transactions/tx/src/server'
export const client = 'packages/transactions/tx/src/client'
/** The resource managers of the simulation itself. */
export const model = 'packages/transactions/tx/sim/tx'

export const mixedOutcome: readonly string[] = [
  'all or nothing',
  'every branch ends',
  'undo logs are deleted',
  'phase two follows the decision',
]

export const brokenLocks: readonly string[] = [
  'no dirty write',
  'no constraint rejects an undo',
  'one holder for a row',
  'no dirty rows at rollback',
]
