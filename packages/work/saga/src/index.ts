export { defineSaga, sagaEvent } from './client/define.ts'
export type { Saga, SagaEvent, SagaOptions, StepOptions, Steps } from './client/define.ts'
export { orchestrate, type OrchestrateOptions } from './client/orchestrate.ts'
export { sagas } from './client/sagas.ts'
export type {
  ListedSaga,
  SagaListOptions,
  SagaPage,
  SagaProgress,
  Sagas,
  SagaStatus,
} from './client/client-types.ts'
export { refuse, type Step } from './client/step.ts'
export { checkSaga, type Finding } from './core/check.ts'
export { sagaErrors, type SagaErrorCode } from './errors.ts'
