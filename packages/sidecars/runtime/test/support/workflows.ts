/** Speaks the durable task protocol step by step, so that a test decides on each response. */
import assert from 'node:assert/strict'
import type { GrpcClient } from '@settee/grpc'
import type { Draft } from '@settee/protobuf/internal/schema'
import { until } from '@settee/test-support/until'
import {
  activityResponse,
  historyEvent,
  turnResponse,
  workItem,
} from '../../src/workflows/messages.ts'

const taskHub = '/TaskHubSidecarService'

type TurnAnswer = Draft<typeof turnResponse>
type Action = NonNullable<TurnAnswer['actions']>[number]
type Request = (method: string, path: string, body?: unknown, headers?: object) => Promise<Response>

export const task = (id: number, name: string, input?: string): Action => ({
  id,
  task: { name, input },
})
export const done = (result?: string): Action => ({ completion: { status: 'COMPLETED', result } })
export const failed = (type: string): Action => ({
  completion: { status: 'FAILED', failure: { type, message: 'it broke', stack: 'app.py:7' } },
})
export const timer = (id: number, at: number): Action => ({
  id,
  timer: { fireAt: { seconds: Math.floor(at / 1000), nanos: (at % 1000) * 1e6 } },
})

/** @param returnsTokens false behaves like the JavaScript SDK. */
export async function connectWorker(grpc: GrpcClient, returnsTokens = true) {
  const stream = grpc.stream(`${taskHub}/GetWorkItems`)
  await stream.send(Buffer.alloc(0))
  stream.end()
  const items: ReturnType<typeof workItem.decode>[] = []
  const reading = (async () => {
    for await (const bytes of stream) items.push(workItem.decode(bytes))
  })().catch(() => {})
  async function take(kind: 'turn' | 'activity', id: string) {
    const find = () =>
      items.findIndex((one) => (kind === 'turn' ? one.turn?.id : one.activity?.instance.id) === id)
    await until(() => find() >= 0, { what: `a ${kind} of ${id} arrives`, intervalMs: 1 })
    const item = items.splice(find(), 1)[0]!
    return { ...item, token: returnsTokens ? item.token : '' }
  }
  return {
    items,
    async turn(this: void, id: string) {
      const { turn, token } = await take('turn', id)
      const decode = (bytes: Uint8Array) => historyEvent.decode(Buffer.from(bytes))
      const [past, [started, ...news]] = [turn!.pastEvents.map(decode), turn!.newEvents.map(decode)]
      assert.ok(started?.workflowStarted)
      const answer = (actions: readonly Action[], rest: TurnAnswer = {}) =>
        grpc.unary(
          `${taskHub}/CompleteWorkflowTask`,
          turnResponse.encode({ id, token, actions, ...rest }),
        )
      return { past, news, at: started.at, propagated: turn!.propagated, answer }
    },
    async activity(this: void, id: string) {
      const { activity, token } = await take('activity', id)
      const answer = (result: string) =>
        grpc.unary(
          `${taskHub}/CompleteActivityTask`,
          activityResponse.encode({ id, token, taskId: activity!.taskId, result }),
        )
      const fail = (type: string) =>
        grpc.unary(
          `${taskHub}/CompleteActivityTask`,
          activityResponse.encode({
            id,
            token,
            taskId: activity!.taskId,
            failure: { type, message: 'no' },
          }),
        )
      return { ...activity!, answer, fail }
    },
    async disconnect(this: void) {
      stream.abort(new Error('the worker has gone'))
      await reading
    },
  }
}

export function workflowClient({ request }: { readonly request: Request }) {
  const post = (path: string, body?: string, headers = {}) =>
    request('POST', `/v1.0/workflows/dapr/${path}`, body, headers)
  async function read(id: string) {
    const response = await request('GET', `/v1.0/workflows/dapr/${id}`)
    const { runtimeStatus = 'ABSENT', properties = {} } = (await response.json()) as {
      runtimeStatus?: string
      properties?: Record<string, string>
    }
    return { status: runtimeStatus, get: (name: string) => properties[`dapr.workflow.${name}`] }
  }
  return {
    post,
    read,
    async start(this: void, id: string, input?: string, headers = {}) {
      const response = await post(`order/start?instanceID=${id}`, input, headers)
      assert.equal(response.status, 202, await response.text())
    },
    async reach(this: void, id: string, status: string) {
      await until(async () => (await read(id)).status === status, {
        what: `${id} is ${status}`,
        intervalMs: 2,
      })
      return read(id)
    },
  }
}
