/** The pure rules and the errors that the engines share. */
export { badOption, maxErrorLength, stepErrors } from '../errors.ts'
export { buildCancellation, isCancellation } from './cancellation.ts'
export { causeOf, isErrorCode, stackOf } from './error-origin.ts'
export { mayHaveFix, withProcessStart } from './newer-process.ts'
export {
  decodeProblem,
  encodeProblem,
  fromStoredForm,
  problemWithFormat,
  toStoredForm,
  type Problem,
  type Report,
} from './problem.ts'
export type { CallResult, StepEnding } from './step-ending.ts'
export { classifyByPolicy, holdStep, retryPolicy, type FailurePolicy } from './step-failure.ts'
export { classifyFailure, classifyMistake, holdBadResult } from './step-mistakes.ts'
export { decideUnrecorded, type PastAttempt, type Release, type UndoneStep } from './unrecorded.ts'
