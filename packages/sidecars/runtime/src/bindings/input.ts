/** Asks the application whether it wants the events of an input binding, and delivers them. */
import { statusOf } from '@settee/grpc/internal'
import * as v from 'valibot'
import type { AppChannel } from '../application/channel.ts'
import type { Component } from '../config/model.ts'
import { encodeTarget } from '../invocation/paths.ts'
import { daprCallbackService } from '../protocol/fields.ts'
import { asJsonText, splitJsonArray } from '../protocol/json.ts'
import type { Policy } from '../resiliency/policy.ts'
import type { Write } from '../state/interface.ts'
import { eventTimeoutMs } from './cron-job.ts'
import { readFields } from './json-fields.ts'
import { bindingRequest, eventResponse, inputList } from './messages.ts'
import type { BindingMetadata } from './output.ts'

export interface Input {
  readonly app: AppChannel
  readonly component: Component
  readonly policy: Policy
}

/** What the application's response asks the runtime to do. */
export interface FollowUp {
  readonly storeName: string
  readonly writes: readonly Write[]
  /** The output bindings that get `data`. */
  readonly to: readonly string[]
  readonly data: Uint8Array
  readonly isParallel: boolean
}

const probeTimeoutMs = 10_000
/** A server in front of the application sends these while the application starts. */
const startingStatuses = [502, 503, 504]

function isSuccess(status: number): boolean {
  return status >= 200 && status <= 299
}

function pathOf({ name, metadata }: Component): string {
  return encodeTarget(`/${(metadata.get('route') || name).replace(/^\/+/, '')}`)
}

/** Rejects if the application cannot answer yet. */
export async function isSubscribed(app: AppChannel, component: Component): Promise<boolean> {
  if (component.metadata.get('direction')) return true
  const timeoutMs = probeTimeoutMs
  if (app.address.protocol === 'http') {
    const path = pathOf(component)
    const { status } = await app.request({ method: 'OPTIONS', path, timeoutMs })
    if (startingStatuses.includes(status))
      throw new Error(`the application has responded to OPTIONS ${path} with the status ${status}`)
    return isSuccess(status) || status === 405
  }
  try {
    const path = `${daprCallbackService}/ListInputBindings`
    const { names } = inputList.decode(await app.call(path, Buffer.alloc(0), { timeoutMs }))
    return names.includes(component.name)
  } catch (error) {
    if (statusOf(error) === 'UNIMPLEMENTED') return false
    throw error
  }
}

/** Sends an event without data. Rejects unless the application has handled it. */
export async function deliverEvent(
  { app, component, policy }: Input,
  metadata: BindingMetadata,
): Promise<FollowUp | undefined> {
  if (app.address.protocol === 'grpc') {
    const event = bindingRequest.encode({ name: component.name, metadata })
    const path = `${daprCallbackService}/OnBindingEvent`
    return readGrpcResponse(
      await policy.run(({ timeoutMs = eventTimeoutMs }) => app.call(path, event, { timeoutMs })),
    )
  }
  const path = pathOf(component)
  const headers = { ...metadata, 'content-type': 'application/json' }
  const { status, body } = await policy.run(
    ({ timeoutMs = eventTimeoutMs }) => app.request({ method: 'POST', path, headers, timeoutMs }),
    { failedStatusOf: (response) => (isSuccess(response.status) ? undefined : response.status) },
  )
  if (isSuccess(status)) return readHttpResponse(body)
  throw new Error(`the application has responded to POST ${path} with the status ${status}`)
}

function readGrpcResponse(bytes: Buffer): FollowUp {
  const { storeName, states, to, data, concurrency } = eventResponse.decode(bytes)
  const writes = states.map(({ key, value, etag, metadata, options }) => ({
    key,
    value,
    etag: etag?.value,
    metadata,
    isFirstWrite: options.concurrency === 'FIRST_WRITE',
  }))
  return { storeName, writes, to, data, isParallel: concurrency === 1 }
}

const names = v.array(v.string())
const itemSchema = v.object({
  key: v.string(),
  etag: v.nullish(v.string()),
  metadata: v.nullish(v.record(v.string(), v.string())),
  options: v.nullish(v.object({ concurrency: v.nullish(v.string()) })),
})

/** Most applications respond with a body of their own, which asks for nothing. */
function readHttpResponse(body: Buffer): FollowUp | undefined {
  const fields = readFields(asJsonText(body) ?? '')
  if (fields === undefined) return undefined
  const [storeName, to] = [fields.parse('storename'), fields.parse('to')]
  const hasStore = typeof storeName === 'string'
  return {
    storeName: hasStore ? storeName : '',
    writes: hasStore ? (splitJsonArray(fields.text('state')) ?? []).map(readWrite) : [],
    to: v.is(names, to) ? to : [],
    data: fields.bytes('data'),
    isParallel: fields.parse('concurrency') === 'parallel',
  }
}

function readWrite(json: string): Write {
  const item = v.safeParse(itemSchema, JSON.parse(json))
  if (!item.success) throw new Error('an item of "state" in the response is invalid')
  const { key, etag, metadata, options } = item.output
  return {
    key,
    value: readFields(json)!.bytes('value'),
    etag: etag ?? undefined,
    metadata: metadata ?? {},
    isFirstWrite: options?.concurrency === 'first-write',
  }
}
