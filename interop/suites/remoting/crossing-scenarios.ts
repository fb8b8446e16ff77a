/** Messages that cross between a remoting client, RocketMQ's gRPC client and a TypeScript application. */
import assert from 'node:assert/strict'
import { createApp } from '@settee/boot'
import { currentContext, runWithContext } from '@settee/kit'
import { readTrace } from '@settee/kit/internal'
import { consume, producer, queueSettings, topic } from '../../../packages/work/mq/src/index.ts'
import { bodiesOf, numbered } from './clients.ts'
import type { Fixture, Scenario } from './fixture.ts'
import { orderedPrefix, type SingleNode } from './single-node.ts'

/** What must survive, in the same form for all protocols. */
interface Crossed {
  readonly id: string
  readonly body: string
  readonly tag: string
  readonly keys: readonly string[]
  readonly region: string | undefined
  readonly traceId: string | undefined
}

/** A producer and a consumer of one protocol. */
interface Side {
  /** Sends the messages in order, with {@link fields}, and returns their ids. */
  send(bodies: readonly string[]): Promise<string[]>
  receive(count: number): Promise<Crossed[]>
}

const traceId = '4bf92f3577b34da6a3ce929d0e0e4736'
const traceparent = `00-${traceId}-00f067aa0ba902b7-01`
const fields = { tag: 'paid', keys: ['ada', 'order-42'], properties: { region: '华东' } }
const tracedFields = { ...fields, properties: { ...fields.properties, traceparent } }

export const crossingScenarios: readonly Scenario<SingleNode>[] = [
  {
    name: 'messages cross between all protocols with id, tag, keys, properties, order and trace',
    async play(fixture) {
      const name = orderedPrefix + fixture.topic
      const sides = {
        remoting: await startRemotingSide(fixture, name),
        gRPC: await startGrpcSide(fixture, name),
        TypeScript: await startTypeScriptSide(fixture, name),
      }
      const expected = new Map<string, Crossed[]>()
      for (const [sender, side] of Object.entries(sides)) {
        const bodies = bodiesOf(numbered(12, `${sender}:`))
        const { tag, keys, properties } = fields
        const ids = await side.send(bodies)
        const messages = ids.map((id, i) => ({
          id,
          body: bodies[i]!,
          tag,
          keys,
          ...properties,
          traceId,
        }))
        expected.set(sender, messages)
      }
      for (const [receiver, side] of Object.entries(sides)) {
        const bySender = Map.groupBy(await side.receive(36), ({ body }) => body.split(':')[0])
        assert.deepEqual({ [receiver]: bySender }, { [receiver]: expected })
      }
    },
  },
  {
    name: 'a sharding key is the order key for TypeScript',
    async play(fixture) {
      const orderKeys: string[] = []
      const handler = consume(
        topic(fixture.topic),
        (_body, { orderKey }) => void orderKeys.push(orderKey),
      )
      await startApplication(fixture, handler)
      await (await fixture.startProducer()).send({ body: '{}', shardingKey: 'ada' })
      await fixture.until('the message arrives', () => orderKeys.length > 0)
      assert.deepEqual(orderKeys, ['ada'])
    },
  },
  {
    name: 'large and delayed messages of TypeScript reach a remoting consumer',
    async play(fixture) {
      const consumer = await fixture.startPushConsumer()
      const { send } = await startApplication(fixture, queueSettings)
      const large = { lines: 'line '.repeat(100_000) }
      await send(topic(fixture.topic), large)
      await send(topic(fixture.topic), 'delayed', { delayMs: 1000 })
      await consumer.waitForBodies([JSON.stringify(large), '"delayed"'])
    },
  },
]

async function startRemotingSide(fixture: Fixture<SingleNode>, name: string): Promise<Side> {
  const sender = await fixture.startProducer()
  const consumer = await fixture.startPushConsumer({ topics: [name], isOrderly: true })
  return {
    async send(bodies) {
      const messages = bodies.map((body) => ({ topic: name, body, ...tracedFields }))
      return (await sender.sendToQueue(3, messages)).map(({ id }) => id)
    },
    receive: async (count) =>
      (await consumer.waitFor(count)).map((message) =>
        describeOriginal({ ...message, keys: message.keys.split(' ') }),
      ),
  }
}

async function startGrpcSide(fixture: Fixture<SingleNode>, name: string): Promise<Side> {
  const grpc = await fixture.server.openGrpcFixture()
  const consumer = await grpc.open('simple', { filters: { [name]: '*' } })
  return {
    async send(bodies) {
      const messages = bodies.map((body) => ({
        topic: name,
        body,
        orderKey: 'gRPC',
        ...tracedFields,
      }))
      return (await grpc.send(...messages)).map(({ id }) => id)
    },
    async receive(count) {
      const messages: Crossed[] = []
      while (messages.length < count) {
        const batch = await consumer.receive()
        // Each message of a batch has another order key, if the order is kept.
        assert.equal(new Set(batch.map(({ orderKey }) => orderKey)).size, batch.length)
        messages.push(...batch.map(describeOriginal))
        await consumer.ack(batch)
      }
      return messages
    },
  }
}

async function startTypeScriptSide(fixture: Fixture<SingleNode>, name: string): Promise<Side> {
  const bytes = topic<Uint8Array>(name, { format: 'bytes' })
  const messages: Crossed[] = []
  const handler = consume(bytes, (body, { id, tag, keys, properties }) => {
    const text = Buffer.from(body).toString()
    const region = properties['region']
    messages.push({ id, body: text, tag, keys, region, traceId: currentContext().span?.traceId })
  })
  const { send } = await startApplication(fixture, handler)
  return {
    async send(bodies) {
      const ids: string[] = []
      for (const body of bodies) {
        const sendOne = () => send(bytes, Buffer.from(body), { ...fields, orderKey: 'TypeScript' })
        ids.push((await runWithContext(readTrace({ traceparent }), sendOne)).id)
      }
      return ids
    },
    async receive(count) {
      await fixture.until(`${count} messages arrive`, () => messages.length >= count)
      return messages
    },
  }
}

async function startApplication(fixture: Fixture<SingleNode>, module: typeof queueSettings) {
  const argv = [`--url=${fixture.server.url}`, '--mq.timeout=60s']
  const app = await createApp({ name: `${fixture.group}-typescript` })
    .use(module)
    .start({ argv })
  fixture.defer(() => app.stop())
  return producer(app.context)
}

/** RocketMQ's clients see the trace as a property. */
function describeOriginal(
  message: Omit<Crossed, 'region' | 'traceId'> & { properties: Readonly<Record<string, string>> },
): Crossed {
  const { id, body, tag, keys, properties } = message
  const region = properties['region']
  return { id, body, tag, keys, region, traceId: properties['traceparent']?.split('-')[1] }
}
