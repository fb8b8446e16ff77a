/** The run loop and the calling of steps. Only a process that runs an engine loads this. */
export { runAttempt, RunningStep } from '../steps/running-step.ts'
export type { StepNotes } from '../steps/step-attempt.ts'
export { AttemptChannel } from './attempt-channel.ts'
