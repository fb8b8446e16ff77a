/** The attempts of steps, which sagas and workflows share. Only a runner loads this. */
export { RunningStep, runAttempt } from './client/running-step.ts'
export type { StepAttempt, StepNotes } from './client/step-attempt.ts'
export { readStepOptions, type StepSettings } from './client/step-options.ts'
export type { Ending, Outcome } from './core/graph.ts'
export { classifyFailure, type FailurePolicy } from './core/step-failure.ts'
export { AttemptChannel } from './client/attempt-channel.ts'
export { checkEventData } from './client/check-event.ts'
export { retryPolicy } from './core/pass.ts'
