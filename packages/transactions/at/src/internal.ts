/** For the simulation. Not a stable API. */
export { createWatch } from './watch.ts'
export { reportFailed, retryOnConflict, type LockEnvironment } from './global-lock.ts'
export { createLockFirst, type LockFirst } from './lock-first.ts'
export { createUndoDeletion } from './undo-deletion.ts'
export { tablesOfUndoLog } from './undo/undo-tables.ts'
