/** For XA mode and the simulation of this repository; no promise of stability. */
export type { AnswerLimit } from './answer-limit.ts'
export { otherTransaction } from './branch.ts'
export { keepContext, override, runOutside, trackStatement } from './caller-context.ts'
export { refuse } from './refuse.ts'
export { answerLimitOf } from './resource.ts'
export { createWatch, inDriver, watchStatement } from './watch.ts'
export { reportFailed, retryOnConflict, type LockEnvironment, type Outcome } from './global-lock.ts'
export { createUndoDeletion } from './undo-deletion.ts'
