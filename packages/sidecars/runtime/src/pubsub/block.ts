/** Publish and subscribe on Settee's queue: the routes of Dapr, and the methods of Dapr and Layotto. */
import * as v from 'valibot'
import { unary } from '../api/grpc-method.ts'
import { jsonResponse, noContent, readMetadata, type HttpRoute } from '../api/http-route.ts'
import { ComponentMap } from '../config/components.ts'
import { badRequest } from '../errors.ts'
import { daprService, empty, layottoService } from '../protocol/fields.ts'
import { checkJson, splitJsonArray, splitJsonObject } from '../protocol/json.ts'
import type { BlockHost } from '../block-host.ts'
import { binaryType, mediaTypeOf, readBase64 } from './cloud-event.ts'
import { PubsubComponent, warnOfSharedTopics } from './component.ts'
import { bulkRequest, bulkResponse, delayRequest, delayResponse } from './messages.ts'
import { publishRequest } from './messages.ts'
import { Publisher, type BulkPublication } from './publisher.ts'
import type { PubsubBlock } from './interface.ts'
import { Subscriptions } from './subscriptions.ts'

const delayQueueService = '/spec.proto.extension.v1.delay_queue.DelayQueue'
const errorCode = 'ERR_PUBSUB_PUBLISH_MESSAGE'

export function createPubsubBlock(runtime: BlockHost): PubsubBlock {
  const components = new ComponentMap(
    runtime.config.components,
    'pubsub',
    (component) => new PubsubComponent(component, runtime),
    runtime.ctx.log.warn,
  )
  warnOfSharedTopics(components.values, runtime.ctx.log.warn)
  const publisher = new Publisher(runtime, components)
  const subscriptions = new Subscriptions(runtime, components, publisher)
  const publish = unary(publishRequest, empty, async (request) => {
    await publisher.publish(request)
    return {}
  })
  const publishAll = unary(bulkRequest, bulkResponse, async (request) => ({
    failedEntries: await publisher.publishAll(request),
  }))
  const publishLater = unary(delayRequest, delayResponse, async ({ delaySeconds, ...request }) => {
    const metadata = { ...request.metadata, deliverAfter: `${delaySeconds}s` }
    return { messageId: await publisher.publish({ ...request, metadata }) }
  })
  return {
    httpRoutes: publishRoutes(publisher),
    grpcMethods: {
      [`${daprService}/PublishEvent`]: publish,
      [`${daprService}/BulkPublishEvent`]: publishAll,
      [`${daprService}/BulkPublishEventAlpha1`]: publishAll,
      [`${daprService}/SubscribeTopicEventsAlpha1`]: {
        stream: (stream) => subscriptions.stream(stream, 'dapr'),
      },
      [`${layottoService}/PublishEvent`]: publish,
      [`${layottoService}/SubscribeTopicEvents`]: {
        stream: (stream) => subscriptions.stream(stream, 'layotto'),
      },
      [`${delayQueueService}/PublishDelayMessage`]: publishLater,
    },
    publish: (publication) => publisher.publish(publication),
    findQueueTopic: (pubsubName, topic) => publisher.findQueueTopic(pubsubName, topic),
    open: () => subscriptions.open(),
    close: () => subscriptions.close(),
    stop: () => subscriptions.close(),
    status: () => ({ subscriptions: subscriptions.status() }),
  }
}

function publishRoutes(publisher: Publisher): readonly HttpRoute[] {
  const targetOf = (request: Parameters<HttpRoute['handle']>[0]) => ({
    pubsubName: request.params['pubsub']!,
    topic: request.params['topic']!,
    metadata: readMetadata(request),
  })
  return [
    {
      methods: 'POST PUT',
      path: '/publish/bulk/:pubsub/:topic*',
      errorCode,
      async handle(request) {
        const entries = readEntries(request.body)
        const failedEntries = await publisher.publishAll({ ...targetOf(request), entries })
        return failedEntries.length === 0
          ? noContent
          : jsonResponse({ failedEntries, errorCode }, 500)
      },
    },
    {
      methods: 'POST PUT',
      path: '/publish/:pubsub/:topic*',
      errorCode,
      async handle(request) {
        const contentType = request.headers['content-type']
        await publisher.publish({ ...targetOf(request), data: request.body, contentType })
        return noContent
      },
    },
  ]
}

/** The names are in lower case, because Dapr ignores their case and Node's SDK sends `entryID`. */
const entrySchema = v.object({
  entryid: v.optional(v.string(), ''),
  event: v.unknown(),
  contenttype: v.string(),
  metadata: v.nullish(v.record(v.string(), v.string()), {}),
})

function readEntries(body: Buffer): BulkPublication['entries'] {
  const refuse = (problem: string): never => {
    throw badRequest(problem, 'ERR_PUBSUB_EVENTS_SER')
  }
  const texts = splitJsonArray(checkJson(body)) ?? refuse('the body must be an array of entries')
  return texts.map((text, at) => {
    const fields = Array.from(splitJsonObject(text) ?? [], ([name, json]) => ({ name, json }))
    const values = fields.map(({ name, json }) => [name.toLowerCase(), JSON.parse(json) as unknown])
    const result = v.safeParse(entrySchema, Object.fromEntries(values))
    if (!result.success) return refuse(`entry ${at} is invalid: ${result.issues[0].message}`)
    const { entryid: entryId, event, contenttype: contentType, metadata } = result.output
    const type = mediaTypeOf(contentType)
    const entry = { entryId, contentType, metadata }
    if (type === binaryType)
      return { ...entry, data: readBase64(`the event of entry ${at}`, event) }
    const { json } = fields.find(({ name }) => name.toLowerCase() === 'event')!
    if (type.endsWith('json')) return { ...entry, data: Buffer.from(json) }
    if (typeof event === 'string') return { ...entry, data: Buffer.from(event) }
    return refuse(`the event of entry ${at} must be a string, because its type is "${type}"`)
  })
}
