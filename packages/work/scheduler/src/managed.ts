/** Internal exports for the jobs API of `@settee/runtime`. They are not a stable API. */
export { configOf, createLink } from './client/link.ts'
export { NotAttemptedError } from './client/run.ts'
export { Worker } from './client/worker.ts'
export { isInfrequent } from './core/catch-up.ts'
export { timingOf } from './core/options.ts'
export { checkSmallPayload } from './protocol/call.ts'
export type { PutRequest } from './protocol/managed.ts'
export { checkTiming, timetableOf } from './time/timetable.ts'
