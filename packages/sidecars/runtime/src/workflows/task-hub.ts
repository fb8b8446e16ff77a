/** The gRPC service `TaskHubSidecarService`, which the workflow SDKs use. */
import type { GrpcCall, GrpcMethod } from '@settee/grpc/internal/server'
import { callWithContext, currentContext, readTrace } from '@settee/kit/internal'
import {
  bytes,
  flag,
  int,
  message,
  ms,
  optional,
  repeated,
  text,
} from '@settee/protobuf/internal/schema'
import type { Decoded } from '@settee/protobuf/internal/schema'
import { unary } from '../api/grpc-method.ts'
import type { BlockHost } from '../block-host.ts'
import { runtimeError } from '../errors.ts'
import { apiMessage, empty } from '../protocol/fields.ts'
import { notFound, type WorkflowClient } from './client.ts'
import { identityOf } from './identity.ts'
import type { IgnoredFields } from './ignored-fields.ts'
import type { Identity } from './instance.ts'
import {
  activityResponse,
  failure,
  router,
  status,
  stringValue,
  traceContext,
  turnResponse,
} from './messages.ts'
import { readInstance, type WorkflowState } from './reader.ts'
import { keyOf, type WorkItems } from './work-items.ts'

const id = [1, text] as const
// prettier-ignore
const startRequest = apiMessage({
  id, name: [2, text], input: [4, stringValue], startAt: [5, ms], isUnique: [10, flag], router: [11, router],
  reusePolicy: [6, message({ action: [2, int] })], version: [3, stringValue],
  executionId: [7, stringValue], tags: [8, repeated(bytes)], trace: [9, traceContext],
})
const idMessage = apiMessage({ id })
const getRequest = apiMessage({ id, hasValues: [2, flag], router: [3, router] })
// prettier-ignore
const state = message({
  id, name: [2, text], version: [3, stringValue], status: [4, status], startAt: [5, ms], createdAt: [6, ms], updatedAt: [7, ms],
  input: [8, stringValue], result: [9, stringValue], customStatus: [10, stringValue], failure: [11, optional(failure)],
  endedAt: [13, ms], parentId: [14, stringValue], parentAppId: [16, stringValue], startedAt: [17, ms],
})
const getResponse = message({ exists: [1, flag], state: [2, state] })
const raiseRequest = apiMessage({
  id,
  name: [2, text],
  input: [3, stringValue],
  router: [4, router],
})
const terminateRequest = apiMessage({
  id,
  output: [2, stringValue],
  isRecursive: [3, flag],
  router: [4, router],
})
const suspendRequest = apiMessage({ id, reason: [2, stringValue], router: [3, router] })
// prettier-ignore
const purgeRequest = apiMessage({
  id, filter: [2, optional(bytes)], isRecursive: [3, flag], isForced: [4, flag], router: [5, router],
})
const purgeResponse = message({ count: [1, int], isComplete: [2, message({ value: [1, flag] })] })
const listRequest = apiMessage({
  cursor: [1, optional(text)],
  pageSize: [2, optional(int)],
  prefix: [3, text],
})
const listResponse = message({ ids: [1, repeated(text)], next: [2, optional(text)] })
const historyResponse = message({ events: [1, repeated(bytes)] })

const noBytes = Buffer.alloc(0)

export function workerMethods(items: WorkItems): Record<string, GrpcMethod> {
  const completeTurn: GrpcMethod = {
    unary(request, call) {
      const response = turnResponse.decode(request)
      items.respond(keyOf(response.id), response, call)
      return noBytes
    },
  }
  return {
    Hello: { unary: () => noBytes },
    GetWorkItems: { serverStream: (_request, stream, call) => items.serve(stream, call) },
    CompleteOrchestratorTask: completeTurn,
    CompleteWorkflowTask: completeTurn,
    CompleteActivityTask: {
      unary(request, call) {
        const response = activityResponse.decode(request)
        items.respond(keyOf(response.id, response.taskId), response, call)
        return noBytes
      },
    },
  }
}

export function clientMethods(
  runtime: BlockHost,
  client: WorkflowClient,
  ignored: IgnoredFields,
): Record<string, GrpcMethod> {
  const { ctx, appId } = runtime
  const identify = (
    request: { id: string; router: Decoded<typeof router> },
    mayBeEmpty = false,
  ): Identity => {
    const { target, namespace } = request.router
    if (namespace && namespace !== ctx.identity.namespace)
      throw unimplemented('workflows of another namespace')
    return identityOf(appId, target, request.id, mayBeEmpty)
  }
  const done = (): object => ({})
  const wait = (goal: 'start' | 'end') =>
    unary(getRequest, getResponse, (request, call) =>
      client.waitFor(goal, identify(request), request.hasValues, watchAbort(call)).then(toResponse),
    )
  const suspend = (isSuspended: boolean) =>
    unary(suspendRequest, empty, (request) =>
      client.setSuspended(identify(request), isSuspended, request.reason).then(done),
    )
  return {
    StartInstance: unary(startRequest, idMessage, async (request) => {
      if (request.reusePolicy.action !== 0)
        throw unimplemented('policies for reusing the id of a running workflow')
      ignored.checkStart(request)
      const start = () => client.start(identify(request, true), request)
      return { id: await callInTrace(request.trace, start) }
    }),
    GetInstance: unary(getRequest, getResponse, (request) =>
      client.get(identify(request), request.hasValues).then(toResponse),
    ),
    WaitForInstanceStart: wait('start'),
    WaitForInstanceCompletion: wait('end'),
    RaiseEvent: unary(raiseRequest, empty, (request) =>
      client.raise(identify(request), request.name, request.input).then(done),
    ),
    TerminateInstance: unary(terminateRequest, empty, (request) =>
      client.terminate(identify(request), request.output, request.isRecursive).then(done),
    ),
    SuspendInstance: suspend(true),
    ResumeInstance: suspend(false),
    PurgeInstances: unary(purgeRequest, purgeResponse, async (request) => {
      if (request.filter !== undefined) throw unimplemented('purging by a filter; purge each id')
      const count = await client.purge(identify(request), request.isRecursive, request.isForced)
      return { count, isComplete: { value: true } }
    }),
    ListInstanceIDs: unary(listRequest, listResponse, async ({ cursor, pageSize, prefix }) => {
      const { ids, next } = await client.list(appId, cursor, pageSize)
      return { ids: ids.filter((one) => one.startsWith(prefix)), next }
    }),
    GetInstanceHistory: unary(idMessage, historyResponse, async (request) => {
      const instance = await readInstance(ctx, identityOf(appId, undefined, request.id))
      if (instance === undefined) throw notFound(request.id)
      return {
        events: instance.history.close ? instance.past : [...instance.past, ...instance.inbox],
      }
    }),
    RerunWorkflowFromEvent: unary(empty, empty, () => {
      throw unimplemented('running a workflow again from an event; start a new one')
    }),
  }
}

function callInTrace<Result>(
  { parent: traceparent, state: tracestate }: Decoded<typeof traceContext>,
  run: () => Result,
): Result {
  if (traceparent === '') return run()
  return callWithContext({ ...currentContext(), ...readTrace({ traceparent, tracestate }) }, run)
}

function toResponse(found: WorkflowState | undefined): {
  exists: boolean
  state: WorkflowState | undefined
} {
  return { exists: found !== undefined, state: found }
}

function watchAbort(call: GrpcCall): () => boolean {
  let isAborted = false
  call.onAbort = () => (isAborted = true)
  return () => isAborted
}

function unimplemented(feature: string): Error {
  return runtimeError('SETTEE_RUNTIME_UNIMPLEMENTED', `Settee does not implement ${feature}`)
}
