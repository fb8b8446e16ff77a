/** What Settee's operators see and do for the groups of remoting clients. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import type { DeadLetter, TopicView } from '../../../packages/work/mq/src/api.ts'
import { bodiesOf, numbered } from './clients.ts'
import { sendToAllQueues } from './consumer-scenarios.ts'
import type { Scenario } from './fixture.ts'
import type { SingleNode } from './single-node.ts'

export const operatorScenarios: readonly Scenario<SingleNode>[] = [
  {
    name: 'the lag counts unfinished messages, and lists the consumer',
    async play(fixture) {
      const producer = await fixture.startProducer()
      const consumer = await fixture.startPushConsumer({ isOrderly: true })
      await producer.sendToQueue(0, [
        { body: 'held', properties: { holds: 'yes' } },
        ...numbered(2),
      ])
      await producer.sendToQueue(1, numbered(4))
      await consumer.waitFor(5)
      await fixture.waitForLag(3)
      const view = await fixture.server.findGroup(fixture.topic, fixture.group)
      assert.partialDeepStrictEqual(view, { consumerCount: 1, acknowledgedTotal: 4, deadCount: 0 })
      await consumer.ask('release')
      await fixture.waitForLag(0)
    },
  },
  {
    name: 'an operator lists a dead letter and redelivers it',
    async play(fixture) {
      const { server, topic, group } = fixture
      const failing = await fixture.startPushConsumer({ retryLevel: 1, maxRetries: 1 })
      const producer = await fixture.startProducer()
      const { id } = await producer.send({ body: 'poison', properties: { fails: '100' } })
      const isDead = async () => (await server.findGroup(topic, group))?.deadCount === 1
      await fixture.until('the dead letter is counted', isDead)
      await fixture.waitForLag(0)
      await failing.close()
      const path = `topics/${topic}/groups/${group}`
      const { items } = await server.call<{ items: DeadLetter[] }>(`${path}/dead`)
      assert.partialDeepStrictEqual(items, [{ id, body: 'poison', attempt: 2 }])
      const fixed = await fixture.startPushConsumer({ neverFails: true })
      await server.call(`${path}/revive`, {})
      assert.deepEqual(await fixed.waitForAttempts(1), ['poison#0'])
      assert.partialDeepStrictEqual(fixed.messages, [{ id, topic }])
      await fixture.waitForLag(0)
      assert.equal(await isDead(), false)
    },
  },
  {
    name: 'an operator replays a topic to a running consumer',
    async play(fixture) {
      const { server, topic, group } = fixture
      const consumer = await fixture.startPushConsumer()
      const bodies = await sendToAllQueues(await fixture.startProducer(), 'order')
      await consumer.waitForBodies(bodies)
      await fixture.waitForLag(0)
      await consumer.take()
      consumer.messages.length = 0
      await server.call(`topics/${topic}/groups/${group}/replay`, { from: '@6' })
      const replayed = bodiesOf(await consumer.waitForBodies(bodies.slice(6)))
      assert.deepEqual(new Set(replayed), new Set(bodies.slice(6)))
      await fixture.waitForLag(0)
    },
  },
  {
    name: "access rules apply to a client whose access key is its service's token",
    async play(fixture) {
      const { server, topic, group } = fixture
      const request = server.queue.request
      const createToken = async (service: string) => ({
        accessKey: (await request('createToken', { service }))['value'] as string,
        secret: 'unused',
      })
      const [allowed, other] = [await createToken(group), await createToken(`${group}-other`)]
      await request('allowOnly', { topic, service: group })
      for (const options of [other, {}]) {
        const refused = await fixture.startProducer(options)
        await assert.rejects(refused.sendToQueue(0, [{ body: 'refused' }]), /may not|not allowed/)
      }
      const message = { body: 'allowed', properties: { fails: '1' } }
      await (await fixture.startProducer(allowed)).sendToQueue(0, [message])
      const consumer = await fixture.startPushConsumer({ ...allowed, retryLevel: 1 })
      assert.deepEqual(await consumer.waitForAttempts(2), ['allowed#0', 'allowed#1'])
    },
  },
  {
    name: 'a client at the gRPC port is logged with the right port',
    isLong: true,
    async play(fixture) {
      const { address, queue } = fixture.server
      const producer = await fixture.startProducer({ address: queue.address })
      const messages = [{ topic: fixture.topic, body: 'lost' }]
      await assert.rejects(producer.askOnce('send', { mode: 'sync', messages }))
      const advice = `give it port ${address.split(':')[1]}`
      await fixture.until(advice, async () =>
        (await readFile(queue.logFile, 'utf8')).includes(advice),
      )
    },
  },
  {
    name: "the client's message trace creates no topic",
    feature: 'Java API',
    isLong: true,
    async play(fixture) {
      const producer = await fixture.startProducer({ isTraced: true })
      const consumer = await fixture.startPushConsumer({ isTraced: true })
      await producer.send({ body: 'traced' })
      await consumer.waitFor(1)
      // A client sends its remaining traces when it stops.
      await Promise.all([producer.close(), consumer.close()])
      const topics = (await fixture.server.call<TopicView[]>('topics')).map(({ topic }) => topic)
      assert.deepEqual(
        topics.filter((topic) => /TRACE|TBW102|%RETRY%/.test(topic)),
        [],
      )
    },
  },
]
