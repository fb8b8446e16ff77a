export { defineSaga } from './client/define.ts'
export { sagaEvent } from '@settee/durable/internal'
export { refuse, retryAfter } from '@settee/kit/internal'
export type { OrchestrateOptions, SagaEvent, Step, StepDefaults } from '@settee/durable/internal'
export type { Stored } from '@settee/kit/internal'
export type { Saga, SagaOptions, SagaStep, StepOptions, Steps } from './client/define.ts'
export { orchestrate } from './client/orchestrate.ts'
export { sagas } from './client/sagas.ts'
export type {
  ListedSaga,
  SagaListOptions,
  SagaPage,
  Sagas,
  SagaStartOptions,
  SagaStatus,
} from './client/client-types.ts'
export type { AttributeValues, SagaProgress } from '@settee/durable/internal/client'
export { checkSaga, type Finding } from './core/check.ts'
export { sagaErrors, type SagaErrorCode } from './errors.ts'
