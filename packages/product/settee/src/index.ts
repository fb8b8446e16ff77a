/**
 * The meta-package: what most applications need, under one name. It also exports the types that
 * these functions return, because the compiler must name them in an application's declarations.
 */
import '@settee/kit/internal/node-version'

export {
  contextHeaders,
  createFetch,
  defineModule,
  defineResource,
  defineSettings,
  fromContext,
  readinessCheck,
  resourceOf,
  settingsOf,
  type FromContext,
  type House,
  grpcClientInterceptor,
  grpcServerInterceptor,
  honoMiddleware,
  http,
  httpMiddleware,
  type App,
  type AppContext,
  type Module,
  type Resource,
  type RunningApp,
  type SettingsModule,
} from '@settee/boot'
export { serveHttp, type HttpCall, type HttpCaller } from '@settee/http'
export { registry, rpc, tx } from './compat/namespaces.ts'
export {
  currentCaller,
  currentContext,
  currentIdempotencyKey,
  defineErrors,
  isSetteeError,
  withBusinessKey,
  withIdempotencyKey,
  type Caller,
  type ErrorFactory,
  type RequestContext,
  type SetteeError,
} from '@settee/kit'
export { consume, producer, topic, type Message, type Producer, type Topic } from '@settee/mq'
export {
  client,
  currentRoutingTag,
  defineContract,
  defineFilter,
  method,
  oneway,
  rpcFilters,
  serverStream,
  clientStream,
  bidiStream,
  serve,
  withRoutingTag,
  type ClientOf,
  type Contract,
  type Filter,
  type FilterOf,
  type Method,
} from '@settee/rpc'
export {
  defineSaga,
  orchestrate,
  refuse,
  retryAfter,
  sagaEvent,
  sagas,
  type Saga,
  type SagaEvent,
  type Sagas,
  type Step,
  type StepDefaults,
  type Steps,
  type Stored,
} from '@settee/saga'
export {
  defineLimit,
  job,
  jobs,
  schedule,
  type Enqueued,
  type Job,
  type Jobs,
  type Limit,
  type Run,
} from '@settee/scheduler'
export { createApp, type ApplicationOptions } from '@settee/server/internal/application'
export {
  barrier,
  mysqlBarrierDdl,
  postgresBarrierDdl,
  remoteTcc,
  tcc,
  rollbackOf,
  type RollbackOutcome,
  transactions,
  type BusinessActionContext,
  type TccAction,
  type TccStep,
  type Tx,
} from '@settee/tx'
export {
  byteStore,
  locks,
  sequences,
  stateStore,
  type HeldLock,
  type Lease,
  type Locks,
  type Sequences,
  type StateEntry,
  type StateOperation,
  type StateStore,
} from '@settee/state'
export {
  daprWorkflow,
  defineWorkflow,
  workflowEvent,
  workflowQuery,
  workflowRequest,
  type WorkflowQuery,
  type WorkflowRequest,
  workflows,
  type Flow,
  type Workflow,
  type Workflows,
} from '@settee/workflow'
