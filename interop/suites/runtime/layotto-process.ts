/** Runs JSON-line requests with the npm package `layotto`, which is installed in the folder given as the argument. */
import { createRequire } from 'node:module'
import type { Json } from '@settee/interop/java'
import { answerLines } from '@settee/interop/lines'
import { xidHeader, type Delivery, type Request } from './operations.ts'

type Api<Name extends string, Result = unknown> = Record<Name, (request: object) => Promise<Result>>
type Stored = { readonly key: string; readonly value: Uint8Array; readonly etag: string }
type Settings = readonly { readonly content: string }[]

interface Client {
  readonly state: Api<'save' | 'delete' | 'executeTransaction'> &
    Api<'get', Stored | null> &
    Api<'getBulk', Stored[]>
  readonly lock: Api<'tryLock'> & Api<'unLock', { status: number }>
  readonly sequencer: Api<'getNextId'>
  readonly pubsub: Api<'publish'>
  readonly invoker: Api<'invoke', { content: unknown }>
  readonly configuration: Api<'get', Settings> & { subscribe(request: object): unknown }
  readonly binding: Api<'invoke'>
}

interface Server {
  readonly pubsub: Record<'subscribe' | 'addPubSubSubscription', (...all: unknown[]) => void>
  start(): Promise<void>
}

const sdk = createRequire(`${process.argv[2]}/`)('layotto') as {
  Client: new () => Client
  Server: new () => Server
}
const appId = process.env['APP_ID']
const httpPost = 3
const received: Delivery[] = []
const client = new sdk.Client()
const server = new sdk.Server()

/** The SDK parses only data that has the content type of JSON. */
function toJson(data: unknown): Json {
  return (data instanceof Uint8Array ? JSON.parse(Buffer.from(data).toString()) : data) as Json
}

function toItem({ key, data, etag }: Request): object {
  return { key, value: JSON.stringify(data), etag }
}

server.pubsub.addPubSubSubscription('pubsub', `to-${appId}`)
server.pubsub.subscribe('pubsub', `to-${appId}`, (data: unknown) => {
  received.push({ kind: 'event', data: toJson(data) })
})
await server.start()

await answerLines<Request>({
  received: () => received,
  save: (request) => client.state.save({ storeName: request.store, states: toItem(request) }),
  get: async ({ store, key }) => toJson((await client.state.get({ storeName: store, key }))?.value),
  async getBulk({ store, keys }) {
    const items = await client.state.getBulk({ storeName: store, keys })
    return items.map(({ key, value, etag }) => ({ key, data: toJson(value), etag }))
  },
  delete: ({ store, key, etag }) => client.state.delete({ storeName: store, key, etag }),
  transact: (request) =>
    client.state.executeTransaction({
      storeName: request.store,
      operations: [
        { operationType: 'delete', request: { key: request.deletedKey } },
        { operationType: 'upsert', request: toItem(request) },
      ],
    }),
  lock: ({ store, key, owner }) =>
    client.lock.tryLock({ storeName: store, resourceId: key, lockOwner: owner, expire: 600 }),
  unlock: async ({ store, key, owner }) =>
    (await client.lock.unLock({ storeName: store, resourceId: key, lockOwner: owner })).status,
  nextId: ({ store, key }) => client.sequencer.getNextId({ storeName: store, key }),
  publish(request) {
    const { topic, data } = request
    return client.pubsub.publish({
      pubsubName: 'pubsub',
      topic,
      data,
      metadata: xidHeader(request),
    })
  },
  async invoke(request) {
    const { app, method, data } = request
    const call = { id: app, method, data, httpVerb: httpPost, requestMeta: xidHeader(request) }
    return toJson((await client.invoker.invoke(call)).content)
  },
  getConfiguration: async ({ store, key }) =>
    (await client.configuration.get({ storeName: store, appId, keys: [key] }))[0]?.content,
  watchConfiguration({ store, key }) {
    const onData = (items: Settings): void => {
      for (const { content } of items) received.push({ kind: 'configuration', data: content })
    }
    const onClose = console.error
    client.configuration.subscribe({ storeName: store, appId, keys: [key], onData, onClose })
  },
  invokeBinding: async ({ data }) => {
    await client.binding.invoke({
      name: 'mail',
      operation: 'create',
      data: JSON.stringify(data),
    })
  },
})
