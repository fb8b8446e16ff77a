/** Dapr's own API for workflows, over HTTP and in its gRPC service. It has no part for workers. */
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { message, ms, optional, text } from '@settee/protobuf/internal/schema'
import { unary } from '../api/grpc-method.ts'
import { jsonResponse, type ApiRequest, type ApiResponse } from '../api/http-route.ts'
import { badRequest } from '../errors.ts'
import { apiMessage, empty, stringMap } from '../protocol/fields.ts'
import { readInstant } from '../protocol/times.ts'
import { notFound, type WorkflowClient } from './client.ts'
import { identityOf } from './identity.ts'
import type { Identity } from './instance.ts'
import type { WorkflowState } from './reader.ts'

const id = [1, text] as const
const idRequest = apiMessage({ id, appId: [3, text] })
const startRequest = apiMessage({
  id,
  name: [3, text],
  options: [4, stringMap],
  input: [5, text],
  appId: [6, text],
})
const raiseRequest = apiMessage({
  id,
  name: [3, text],
  input: [4, optional(text)],
  appId: [5, text],
})
// prettier-ignore
const getResponse = message({
  instanceID: id, workflowName: [2, text], createdAt: [3, ms], lastUpdatedAt: [4, ms], runtimeStatus: [5, text],
  properties: [6, stringMap],
})

const startTimeOption = 'dapr.workflow.start_time'
const utf8 = new TextDecoder('utf-8', { fatal: true })

export class Management {
  readonly #appId: string
  readonly #client: WorkflowClient
  /** The actions that need only an id, by their name in a route. */
  readonly #actions: Readonly<Record<string, (identity: Identity) => Promise<unknown>>>

  constructor(appId: string, client: WorkflowClient) {
    this.#appId = appId
    this.#client = client
    this.#actions = {
      terminate: (identity) => client.terminate(identity, undefined, true),
      pause: (identity) => client.setSuspended(identity, true, undefined),
      resume: (identity) => client.setSuspended(identity, false, undefined),
      purge: (identity) => client.purge(identity, true, false),
    }
  }

  /** By their names without `Alpha1` or `Beta1`. */
  listMethods(): Record<string, GrpcMethod> {
    const client = this.#client
    const identify = (request: Identity, mayBeEmpty = false) =>
      identityOf(this.#appId, request.appId, request.id, mayBeEmpty)
    const act = (name: string) =>
      unary(idRequest, empty, (request) => this.#actions[name]!(identify(request)).then(() => ({})))
    return {
      StartWorkflow: unary(startRequest, message({ id }), async (request) => {
        const startTime = request.options[startTimeOption]
        const startAt = startTime === undefined ? 0 : readInstant(startTimeOption, startTime)
        return {
          id: await client.start(identify(request, true), {
            ...request,
            input: request.input || undefined,
            startAt,
          }),
        }
      }),
      GetWorkflow: unary(idRequest, getResponse, async (request) => {
        const state = await client.get(identify(request), true)
        return state === undefined ? { instanceID: request.id } : describe(state)
      }),
      RaiseEventWorkflow: unary(raiseRequest, empty, (request) =>
        client.raise(identify(request), request.name, request.input).then(() => ({})),
      ),
      TerminateWorkflow: act('terminate'),
      PauseWorkflow: act('pause'),
      ResumeWorkflow: act('resume'),
      PurgeWorkflow: act('purge'),
    }
  }

  /** @param action the last constant segment of the route, or `get`. */
  async serve(action: string, { params, query, body }: ApiRequest): Promise<ApiResponse> {
    const client = this.#client
    const search = new URLSearchParams(query)
    const id = params['id'] ?? search.get('instanceID') ?? ''
    const identity = identityOf(this.#appId, search.get('appID') ?? '', id, action === 'start')
    if (action === 'start') {
      const request = { name: params['name']!, input: readText(body), startAt: 0 }
      return jsonResponse({ instanceID: await client.start(identity, request) }, 202)
    }
    if (action === 'get') {
      const state = await client.get(identity, true)
      if (state === undefined) throw notFound(id)
      const [createdAt, lastUpdatedAt] = [new Date(state.createdAt), new Date(state.updatedAt)]
      return jsonResponse({ ...describe(state), createdAt, lastUpdatedAt })
    }
    if (action === 'raiseEvent') await client.raise(identity, params['event']!, readText(body))
    else await this.#actions[action]!(identity)
    return jsonResponse({}, 202)
  }
}

function readText(body: Buffer): string | undefined {
  try {
    return utf8.decode(body) || undefined
  } catch {
    throw badRequest('the body must be text in UTF-8')
  }
}

function describe(state: WorkflowState) {
  const { failure } = state
  const values = {
    custom_status: state.customStatus,
    input: state.input,
    output: state.result,
    'failure.error_type': failure?.type,
    'failure.error_message': failure?.message,
    'failure.stack_trace': failure?.stack,
  }
  const properties = Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [[`dapr.workflow.${name}`, value] as const],
  )
  return {
    instanceID: state.id,
    workflowName: state.name,
    createdAt: state.createdAt,
    lastUpdatedAt: state.updatedAt,
    runtimeStatus: state.status,
    properties: Object.fromEntries(properties),
  }
}
