/** The parts of the workflow block. They are loaded at its first request. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import type { BlockHost } from '../block-host.ts'
import { WorkflowClient } from './client.ts'
import { IgnoredFields } from './ignored-fields.ts'
import { Management } from './management.ts'
import { clientMethods, workerMethods } from './task-hub.ts'
import { WorkflowWorker } from './worker.ts'

export interface WorkflowService {
  readonly worker: WorkflowWorker
  readonly management: Management
  /** By name, without the service. */
  readonly methods: Readonly<Record<string, GrpcMethod>>
}

export function createService(runtime: BlockHost): WorkflowService {
  const client = new WorkflowClient(runtime.ctx)
  const ignored = new IgnoredFields(runtime.ctx.log.warn)
  const worker = new WorkflowWorker(runtime, client, ignored)
  const management = new Management(runtime.appId, client)
  const methods = {
    ...workerMethods(worker.items),
    ...clientMethods(runtime, client, ignored),
    ...management.listMethods(),
  }
  return { worker, management, methods }
}
