/**
 * Uses bulk and wildcard subscriptions, the outbox and a configuration in Redis with `@dapr/dapr`.
 * The arguments are the folder in which it is installed, and `HTTP` or `GRPC`.
 */
import { createRequire } from 'node:module'
import type { Json } from '@settee/interop/java'
import { answerLines } from '@settee/interop/lines'
import type { Delivery, Request } from '../operations.ts'

type Api<Name extends string, Result = unknown> = Record<
  Name,
  (...all: unknown[]) => Promise<Result>
>
type Settings = { readonly items: Record<string, { value: string; version: string }> }

interface Server extends Api<'start'> {
  readonly pubsub: Api<'subscribe' | 'subscribeBulk' | 'subscribeWithOptions'>
  readonly client: {
    readonly state: Api<'transaction'>
    readonly pubsub: Api<'publish'>
    readonly configuration: Api<'subscribeWithKeys'>
  }
}

const [folder, protocol] = process.argv.slice(2)
const { DaprServer, CommunicationProtocolEnum } = createRequire(`${folder}/`)('@dapr/dapr') as {
  DaprServer: new (options: object) => Server
  CommunicationProtocolEnum: Record<string, unknown>
}
const server = new DaprServer({ communicationProtocol: CommunicationProtocolEnum[protocol!] })
const { client, pubsub } = server
const received: Delivery[] = []
const record = (kind: string) => async (data: Json) => void received.push({ kind, data })
let attemptCount = 0

await pubsub.subscribeBulk('bus', 'bulk', record('bulk'), { maxAwaitDurationMs: 50 })
await pubsub.subscribe('bus', 'home/+/temperature', record('wildcard'))
await pubsub.subscribe('bus', 'saved', record('outbox'))
await pubsub.subscribeWithOptions('bus', 'failing', {
  callback: async () => (++attemptCount, 'RETRY'),
  deadLetterTopic: 'failed',
})
// The SDK does not subscribe its deadLetterCallback to any topic.
await pubsub.subscribe('bus', 'failed', () => record('attempts')(attemptCount))
await server.start()

await answerLines<Request>({
  received: () => received,
  publish: ({ topic, data }) => client.pubsub.publish('bus', topic, data),
  transact: ({ key, data }) =>
    client.state.transaction('books', [{ operation: 'upsert', request: { key, value: data } }]),
  async follow({ key }) {
    await client.configuration.subscribeWithKeys('settings', [key], ({ items }: Settings) =>
      record('configuration')(`${items[key!]!.value} ${items[key!]!.version}`),
    )
  },
})
