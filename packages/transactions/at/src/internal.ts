/** For the simulation, and released names. Not a stable API. */
export { answerLimitOf } from './compat/answer-limit.ts'
export { createWatch } from './watch.ts'
export { reportFailed, retryOnConflict, type LockEnvironment } from './global-lock.ts'
export { createLockFirst, type LockFirst } from './lock-first.ts'
export { createUndoDeletion } from './undo-deletion.ts'
export { tablesOfUndoLog } from './undo/undo-tables.ts'

// These names have been released here. Settee's own packages import them from `drivers`.
export {
  inDriver,
  keepContext,
  otherTransaction,
  override,
  refuse,
  runOutside,
  trackStatement,
  watchStatement,
  type AnswerLimit,
  type Outcome,
} from '@settee/drivers/internal'
