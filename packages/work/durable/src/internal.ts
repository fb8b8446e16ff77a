/** What the definitions of sagas and workflows share. Nothing here is promised to users. */
export { checkEventData } from './definition/check-event.ts'
export { describeDataType } from './definition/data-type.ts'
export { sagaEvent, type SagaEvent } from './definition/event.ts'
export { jobLimits, orchestrateOptionNames } from './definition/job-options.ts'
export type { OrchestrateOptions } from './definition/job-options.ts'
export { checkName, findDefinitionProblem } from './definition/names.ts'
export {
  checkStepDefaults,
  provideStepDefaults,
  stepDefaultsOf,
  type StepDefaults,
} from './definition/step-defaults.ts'
export { attemptOptionNames, readStepOptions } from './definition/step-options.ts'
export type { AttemptOptions, StepSettings } from './definition/step-options.ts'
export type { Step } from './definition/step.ts'
