/** The pure rules and the errors that the engines share. */
export { badOption, maxErrorLength, stepErrors } from '../errors.ts'
export { buildCancellation, isCancellation } from './cancellation.ts'
export { causeOf, stackOf } from './error-origin.ts'
export { mayHaveFix, withProcessStart } from './newer-process.ts'
export { encodeProblem, problemWithFormat, type Problem, type Report } from './problem.ts'
export type { CallResult, StepEnding } from './step-ending.ts'
export {
  classifyFailure,
  classifyMistake,
  holdBadResult,
  holdStep,
  retryPolicy,
} from './step-failure.ts'
export { decideUnrecorded, type PastAttempt, type Release, type UndoneStep } from './unrecorded.ts'
