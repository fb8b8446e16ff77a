/** The meta-package: what most applications need, under one name. */
import '@settee/kit/node-version'

export {
  contextHeaders,
  createFetch,
  defineModule,
  defineSettings,
  grpcClientInterceptor,
  grpcServerInterceptor,
  honoMiddleware,
  http,
  httpMiddleware,
  type App,
  type House,
  type Module,
} from '@settee/boot'
export { registry, rpc, tx } from './compat.ts'
export { createApp } from './create-app.ts'
export { currentContext, defineErrors, isSetteeError, withBusinessKey } from '@settee/kit'
export { consume, producer, topic, type Message, type Producer, type Topic } from '@settee/mq'
export { client, defineContract, method, oneway, serve } from '@settee/rpc'
export {
  defineSaga,
  orchestrate,
  refuse,
  sagaEvent,
  sagas,
  type Saga,
  type Sagas,
  type Step,
} from '@settee/saga'
export { job, jobs, schedule, type Job, type Jobs, type Run } from '@settee/scheduler'
export {
  barrier,
  mysqlBarrierDdl,
  postgresBarrierDdl,
  tcc,
  transactions,
  type TccStep,
} from '@settee/tx'
