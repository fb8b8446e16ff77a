/**
 * Runs JSON-line requests with the npm package `@dapr/dapr`. The arguments are the folder in which
 * it is installed, and `HTTP` or `GRPC`.
 */
import { createReadStream, createWriteStream } from 'node:fs'
import { createRequire } from 'node:module'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Json } from '@settee/interop/java'
import { answerLines } from '@settee/interop/lines'
import { xidHeader, type Delivery, type Item, type Request } from './operations.ts'

type Api<Name extends string, Result = unknown> = Record<
  Name,
  (...all: unknown[]) => Promise<Result>
>
type Settings = { readonly items: Record<string, { readonly value: string }> }
/** The HTTP client returns some failures instead of throwing them. */
type Outcome = { readonly error?: unknown }

interface Server extends Api<'start'> {
  readonly pubsub: Api<'subscribe'>
  readonly invoker: Api<'listen'>
  readonly binding: Api<'receive'>
  readonly client: {
    readonly state: Api<'save' | 'delete', Outcome> &
      Api<'get' | 'transaction'> &
      Api<'getBulk', Item[]>
    readonly lock: Api<'lock' | 'unlock', { success: boolean; status: number }>
    readonly pubsub: Api<'publish', Outcome>
    readonly invoker: Api<'invoke'>
    readonly configuration: Api<'get' | 'subscribeWithKeys', Settings>
    readonly secret: Api<'get'>
    readonly metadata: Api<'get', { id: string; components: { name: string }[] }>
    readonly binding: Api<'send'>
    readonly crypto: Api<'encrypt' | 'decrypt', Duplex>
  }
}

const [folder, protocol] = process.argv.slice(2)
const { DaprServer, CommunicationProtocolEnum } = createRequire(`${folder}/`)('@dapr/dapr') as {
  DaprServer: new (options: object) => Server
  CommunicationProtocolEnum: Record<string, unknown>
}
const appId = process.env['APP_ID']
const received: Delivery[] = []
const server = new DaprServer({ communicationProtocol: CommunicationProtocolEnum[protocol!] })
const { client } = server

for (const kind of ['echo', 'try', 'confirm', 'cancel']) {
  const handle = ({ body }: { body: string }): object => {
    const data = JSON.parse(body) as Json
    received.push({ kind, data })
    return { app: appId, data }
  }
  await server.invoker.listen(kind, handle, { method: 'post' })
}
await server.pubsub.subscribe('pubsub', `to-${appId}`, (data: Json) => {
  received.push({ kind: 'event', data })
})
await server.binding.receive('tick', () => void received.push({ kind: 'tick', data: '' }))
await server.start()

function throwIfFailed({ error }: Outcome): void {
  if (error !== undefined) throw new Error('the SDK has returned an error', { cause: error })
}

await answerLines<Request>({
  received: () => received,
  save: ({ store, key, data, etag }) =>
    client.state.save(store, [{ key, value: data, etag }]).then(throwIfFailed),
  get: ({ store, key }) => client.state.get(store, key),
  getBulk: async ({ store, keys }) =>
    (await client.state.getBulk(store, keys)).filter(({ data }) => data),
  delete: ({ store, key, etag }) => client.state.delete(store, key, { etag }).then(throwIfFailed),
  transact({ store, deletedKey, key, data, etag }) {
    // Only in a transaction does the gRPC client not serialize the value.
    const value = protocol === 'GRPC' ? JSON.stringify(data) : data
    return client.state.transaction(store, [
      { operation: 'delete', request: { key: deletedKey } },
      { operation: 'upsert', request: { key, value, etag } },
    ])
  },
  lock: async ({ store, key, owner }) => (await client.lock.lock(store, key, owner, 600)).success,
  unlock: async ({ store, key, owner }) => (await client.lock.unlock(store, key, owner)).status,
  publish: (request) =>
    client.pubsub
      .publish('pubsub', request.topic, request.data, { metadata: xidHeader(request) })
      .then(throwIfFailed),
  invoke: (request) =>
    client.invoker.invoke(request.app, request.method, 'post', request.data, {
      headers: xidHeader(request),
    }),
  getConfiguration: async ({ store, key }) =>
    (await client.configuration.get(store, [key])).items[key!]?.value,
  async watchConfiguration({ store, key }) {
    await client.configuration.subscribeWithKeys(store, [key], ({ items }: Settings) => {
      for (const { value } of Object.values(items))
        received.push({ kind: 'configuration', data: value })
    })
  },
  getSecret: ({ store, key }) => client.secret.get(store, key),
  async getMetadata() {
    const { id, components } = await client.metadata.get()
    return { id, components: components.map(({ name }) => name) }
  },
  invokeBinding: async ({ data }) => {
    await client.binding.send('mail', 'create', data)
  },
  async query({ sql, params }) {
    const result = await client.binding.send('db', 'query', '', { sql, params })
    return protocol === 'GRPC'
      ? Buffer.from((result as { data: Uint8Array }).data).toString()
      : JSON.stringify(result)
  },
  async encrypt({ from, to, key, algorithm, cipher }) {
    const options = { keyName: key, keyWrapAlgorithm: algorithm, dataEncryptionCipher: cipher }
    const stream = await client.crypto.encrypt({ componentName: 'keys', ...options })
    await pipeline(createReadStream(from!), stream, createWriteStream(to!))
  },
  async decrypt({ from, to }) {
    const stream = await client.crypto.decrypt({ componentName: 'keys' })
    await pipeline(createReadStream(from!), stream, createWriteStream(to!))
  },
})
