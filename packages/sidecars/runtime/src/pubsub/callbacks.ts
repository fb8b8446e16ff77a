/** Asks the application for its subscriptions and sends it events, over HTTP or gRPC. */
import { statuses, statusOf } from '@settee/grpc/internal'
import { messageOf } from '@settee/kit/internal'
import type { AppChannel, AppRequest } from '../application/channel.ts'
import { daprCallbackService, layottoCallbackService } from '../protocol/fields.ts'
import { asJsonText, checkJson } from '../protocol/json.ts'
import { readAnyCase } from './any-case.ts'
import { BulkRequest } from './bulk-format.ts'
import { cloudEventType, formatEvent, jsonType } from './cloud-event.ts'
import { toVerdict, type Deliver, type Delivery, type Verdict } from './delivery.ts'
import { encodeEvent, type Dialect } from './grpc-event.ts'
import { eventResponse, subscriptionList } from './messages.ts'
import type { Subscription } from './subscription.ts'

type Limit = { readonly timeoutMs?: number }

const services = { dapr: daprCallbackService, layotto: layottoCallbackService }
const bulkMethods = [
  `${daprCallbackService}/OnBulkTopicEvent`,
  `${daprCallbackService}Alpha/OnBulkTopicEventAlpha1`,
]
/** A publisher must not control how the request is framed, authenticated or traced. */
const reservedHeader =
  /^(?:(?:content|grpc|dapr|proxy|x-forwarded)-.*|.*-bin|host|connection|keep-alive|transfer-encoding|te|trailer|upgrade|expect|http2-settings|authorization|cookie)$/

export class Callbacks {
  readonly #app: AppChannel
  /** The service that has last responded. */
  #dialect: Dialect = 'dapr'
  #bulkMethod = bulkMethods[0]!

  constructor(app: AppChannel) {
    this.#app = app
  }

  /** Rejects unless the application lists its subscriptions or does not know the request. */
  async listSubscriptions(warn: (message: string) => void): Promise<readonly unknown[]> {
    if (this.#app.address.protocol === 'grpc') {
      const response = await this.#call('ListTopicSubscriptions', () => Buffer.alloc(0))
      return response === undefined ? [] : subscriptionList.decode(response).subscriptions
    }
    const { status, body } = await this.#app.request({ method: 'GET', path: '/dapr/subscribe' })
    if ([204, 404, 405, 501].includes(status)) return []
    if (status !== 200) throw new Error(`GET /dapr/subscribe has the status ${status}`)
    const text = body.toString().trim()
    if (text.startsWith('[')) return JSON.parse(checkJson(Buffer.from(text))) as unknown[]
    // Many applications respond to every unknown path with the same page, and Dapr runs them.
    if (text !== '' && text !== 'null')
      warn(
        'the response to GET /dapr/subscribe is not a JSON array, so the application has no subscriptions of its own; respond with [] or 404 if that is intended',
      )
    return []
  }

  deliverFor({ bulk, isRaw }: Subscription): Deliver {
    return async (deliveries, { timeoutMs }) => {
      const limit = timeoutMs === undefined ? {} : { timeoutMs }
      const outcome = await (
        bulk ? this.#sendBulk(deliveries, isRaw, limit) : this.#sendOne(deliveries[0]!, limit)
      ).catch((error: unknown) => this.#describeFailure(error))
      return Array.isArray(outcome) ? outcome : deliveries.map(() => outcome)
    }
  }

  async #sendOne(delivery: Delivery, limit: Limit): Promise<Verdict> {
    const { event, path, metadata } = delivery
    if (this.#app.address.protocol === 'http') {
      const headers = { ...toHeaders(metadata), 'content-type': cloudEventType }
      const body = await this.#post(path, { headers, body: formatEvent(event), ...limit })
      if (!Buffer.isBuffer(body)) return body
      const word = readAnyCase(JSON.parse(asJsonText(body) ?? '{}'), 'status')
      // As in Dapr, any response without a status text is a success, and an unknown text is a failure.
      return toVerdict(typeof word === 'string' && word ? word : 'SUCCESS')
    }
    const encode = (dialect: Dialect): Buffer => encodeEvent(dialect, delivery)
    const options = { metadata: toHeaders(metadata), ...limit }
    const response = await this.#call('OnTopicEvent', encode, options)
    if (response !== undefined) return toVerdict(eventResponse.decode(response).status)
    return { status: 'UNDELIVERABLE', reason: 'the application does not implement OnTopicEvent' }
  }

  /** Resolves with one verdict if it applies to all entries. */
  async #sendBulk(
    deliveries: readonly Delivery[],
    isRaw: boolean,
    limit: Limit,
  ): Promise<Verdict | Verdict[]> {
    const request = new BulkRequest(deliveries, isRaw)
    const { path, metadata } = deliveries[0]!
    const shared = toHeaders({ pubsubname: metadata['pubsubname']! })
    if (this.#app.address.protocol === 'http') {
      const headers = { ...shared, 'content-type': jsonType }
      const body = await this.#post(path, { headers, body: request.toJson(), ...limit })
      return Buffer.isBuffer(body) ? request.readJson(body) : body
    }
    const bytes = request.toProtobuf()
    for (const method of new Set([this.#bulkMethod, ...bulkMethods])) {
      const response = await this.#callIfKnown(method, bytes, { metadata: shared, ...limit })
      if (response === undefined) continue
      this.#bulkMethod = method
      return request.readProtobuf(response)
    }
    const reason = 'the application does not implement OnBulkTopicEvent'
    return { status: 'UNDELIVERABLE', reason }
  }

  /** Resolves with the body if the status is 2xx. */
  async #post(
    path: string,
    request: Omit<AppRequest, 'method' | 'path'>,
  ): Promise<Buffer | Verdict> {
    const { status, body } = await this.#app.request({
      ...request,
      method: 'POST',
      path: path.replace(/^\/?/, '/').replaceAll(/[^!-~]+|#/g, encodeURIComponent),
    })
    if (status >= 200 && status <= 299) return body
    const reason = `the application has responded to POST ${path} with the status ${status}`
    return { status: status === 404 ? 'UNDELIVERABLE' : 'RETRY', reason, failedStatus: status }
  }

  #describeFailure(error: unknown): Verdict {
    const reason = messageOf(error)
    if (this.#app.isUnreachable(error)) return { status: 'DOWN', reason }
    const name = statusOf(error)
    const isCutOff = name === undefined || name === 'UNAVAILABLE' || name === 'CANCELLED'
    return {
      status: 'RETRY',
      reason,
      isCutOff,
      ...(name && { failedStatus: statuses.indexOf(name) }),
    }
  }

  /** Resolves with undefined if neither Dapr's nor Layotto's service has the method. */
  async #call(method: string, encode: (dialect: Dialect) => Buffer, options = {}) {
    for (const dialect of new Set([this.#dialect, 'dapr', 'layotto'] as const)) {
      const path = `${services[dialect]}/${method}`
      const response = await this.#callIfKnown(path, encode(dialect), options)
      if (response === undefined) continue
      this.#dialect = dialect
      return response
    }
    return undefined
  }

  async #callIfKnown(...call: Parameters<AppChannel['call']>): Promise<Buffer | undefined> {
    try {
      return await this.#app.call(...call)
    } catch (error) {
      if (statusOf(error) === 'UNIMPLEMENTED') return undefined
      throw error
    }
  }
}

const ownHeader = /^(?:pubsubname|settee-idempotency-key|settee-attempt)$/

/** Leaves out what cannot be a header. */
function toHeaders(metadata: Delivery['metadata']): Record<string, string> {
  const headers = Object.entries(metadata)
    .map(([name, value]) => [name.toLowerCase(), value.trim()] as const)
    .filter(([name]) => /^[\w.-]+$/.test(name) && !reservedHeader.test(name))
    .filter(([, value]) => /^[ -~]*$/.test(value))
  const properties = headers.filter(([name]) => !ownHeader.test(name))
  if (properties.length <= 128 && properties.flat().join('').length <= 16 * 1024)
    return Object.fromEntries(headers)
  // Only a remoting client of RocketMQ can send so much. The application's server would refuse it.
  const short = properties.filter(([name, value]) => name.length + value.length <= 128).slice(0, 32)
  return Object.fromEntries([...short, ...headers.filter(([name]) => ownHeader.test(name))])
}
