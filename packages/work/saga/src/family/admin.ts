/** The part of a module that sagas and workflows share, and that loads at the first request. */
export { answerQuery, cancel, isOpen, isRunning } from './client-queries.ts'
export type { CancelDecision, CancelState, ClientAnswers } from './client-queries.ts'
export { eraseInstance } from './erase.ts'
export { findEnded, hasEnded } from './list.ts'
export { jobOf, peekLive, requireLive } from './lookup.ts'
export { rowOf, scanOpen, type Row } from './open-rows.ts'
export { parseJsonOption } from './parse-json.ts'
export {
  findInstance,
  findTimeline,
  isArchived,
  listForOperator,
  listVersions,
  traceIdOf,
} from './queries.ts'
