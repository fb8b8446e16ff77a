export { nestErrors } from './errors.ts'
export { Consume, Job, ReadinessCheck, Serve } from './handler-decorators.ts'
export {
  getClientToken,
  getResourceToken,
  getSettingsToken,
  InjectClient,
  InjectContext,
  InjectJobs,
  InjectProducer,
  InjectResource,
  InjectSagas,
  InjectSettings,
  InjectTransactions,
  InjectWorkflows,
  SETTEE_CONTEXT,
  SETTEE_JOBS,
  SETTEE_PRODUCER,
  SETTEE_SAGAS,
  SETTEE_TRANSACTIONS,
  SETTEE_WORKFLOWS,
  type Client,
  type ResourceValue,
  type SettingsOf,
} from './injection.ts'
export {
  GlobalTransaction,
  Limit,
  type GlobalTransactionOptions,
  type LimitOptions,
} from './method-decorators.ts'
export { SetteeModule, type SetteeModuleAsyncOptions } from './module.ts'
export { toHttpException, TrustsCaller, type HttpOptions } from './routes.ts'
export type { SetteeModuleOptions } from './runtime.ts'
export { fromProviders, type ProviderTokens } from './saga-providers.ts'
export {
  atTypeOrm,
  type AtTypeOrmOptions,
  type TypeOrmAsyncOptions,
  type TypeOrmOptions,
} from './typeorm.ts'
