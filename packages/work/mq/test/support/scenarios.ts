/**
 * What an application may expect of any queue. `npm test` runs these scenarios against the embedded
 * queue, and `npm run interop -- rocketmq` against RocketMQ.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { currentBusinessKey, currentContext, readTrace, runWithContext } from '@settee/kit'
import { refuse, retryAfter, withBusinessKey, writeTrace } from '@settee/kit'
import * as v from 'valibot'
import { topic } from '../../src/index.ts'
import type { Inbox, Scenario, ScenarioFixture } from './scenario-fixture.ts'

const backoff = { minMs: 2000, maxMs: 2000, jitter: 0 }
/** What a consumer asks for. */
const leaseMs = 30_000

export const scenarios: readonly Scenario[] = [
  {
    name: 'a handler keeps its message for longer than a lease, and no other is lost meanwhile',
    async play(fixture) {
      await sendNumbers(fixture, 6)
      let isDone = false
      const inbox = await fixture.consume({ concurrency: 1 }, async (_, { signal }) => {
        if (!isDone) await fixture.sleep(leaseMs + 3000)
        isDone = !signal.aborted
      })
      await inbox.gets(1)
      const rival = await fixture.consume()
      await fixture.until(() => isDone && new Set([...inbox.bodies, ...rival.bodies]).size === 6)
      await rival.gets(6 - inbox.bodies.length)
      assert.deepEqual([inbox, rival].flatMap(attemptsOf), [1, 1, 1, 1, 1, 1])
      assert.deepEqual(fixture.warnings, [])
    },
  },
  {
    name: 'a message arrives with its id, tag, keys, properties and time',
    async play(fixture) {
      const inbox = await fixture.consume()
      const options = {
        id: 'own-1',
        tag: 'paid',
        keys: ['order-42', '订单'],
        properties: { zone: '杭州 A' },
      }
      const body = { amount: 5n, at: new Date(7), note: '😀' }
      const before = Math.floor(fixture.now())
      assert.deepEqual(await fixture.send(body, options), { id: 'own-1', recallHandle: '' })
      const after = fixture.now()
      assert.deepEqual(await inbox.gets(1), [body])
      const { id, tag, keys, properties, sentAt, idempotencyKey } = inbox.messages[0]!
      assert.deepEqual({ id, tag, keys, properties }, options)
      assert.equal(idempotencyKey, `${fixture.name}/${fixture.name}/own-1`)
      assert.ok(before <= sentAt.getTime() && sentAt.getTime() <= after)
    },
  },
  {
    name: 'bytes arrive as they are, up to 4 MiB',
    async play(fixture) {
      const of = topic(fixture.name, { format: 'bytes' })
      const body = randomBytes(4 * 2 ** 20)
      await fixture.producer.send(of, body)
      const [got] = await (await fixture.consume({ of })).gets(1)
      assert.ok(body.equals(got as Uint8Array))
    },
  },
  {
    name: 'each of two groups gets all that has its tags',
    async play(fixture) {
      const group = `${fixture.name}-b`
      await fixture.queueUnderTest.addGroup?.(group, 'NORMAL')
      const all = await fixture.consume()
      const some = await fixture.consume({ group, tags: ['Aa', 'c'] })
      // `Aa` and `BB` have the same hash code in Java.
      for (const tag of ['Aa', 'BB', 'c', '']) await fixture.send(tag, { tag })
      assert.deepEqual(new Set(await all.gets(4)), new Set(['Aa', 'BB', 'c', '']))
      assert.deepEqual(new Set(await some.gets(2)), new Set(['Aa', 'c']))
    },
  },
  {
    name: 'a SQL filter selects by properties and tag',
    async play(fixture) {
      const inbox = await fixture.consume({ filter: "amount > 100 AND TAGS <> 'test'" })
      for (const amount of ['100', '101', '150.5', 'many'])
        await fixture.send(amount, { tag: 'paid', properties: { amount } })
      await fixture.send('test', { tag: 'test', properties: { amount: '500' } })
      await fixture.send('none', { tag: 'paid' })
      // RocketMQ converts a property to the type of the filter's number.
      const isRocketMq = fixture.queueUnderTest.argv.some((one) => one.startsWith('--mq.rocketmq'))
      const expected = isRocketMq ? ['101'] : ['101', '150.5']
      assert.deepEqual(new Set(await inbox.gets(expected.length)), new Set(expected))
    },
  },
  {
    name: 'two consumers of a group share its messages, each within its concurrency',
    async play(fixture) {
      const { promise: go, resolve } = Promise.withResolvers<void>()
      const one = await fixture.consume({ concurrency: 3 }, () => go)
      const other = await fixture.consume({ concurrency: 3 }, () => go)
      await sendNumbers(fixture, 40)
      await Promise.all([one.gets(3), other.gets(3)]).finally(resolve)
      await fixture.until(() => one.bodies.length + other.bodies.length >= 40)
      assert.deepEqual(new Set([...one.bodies, ...other.bodies]), new Set(numbers(40)))
    },
  },
  {
    name: 'messages of an order key are handled one by one as they were sent, also across a retry',
    type: 'FIFO',
    async play(fixture) {
      const steps: Record<string, string[]> = { ada: [], bob: [], eve: [] }
      await Promise.all(
        Object.keys(steps).flatMap((orderKey) =>
          numbers(5).map((n) => fixture.send(n, { orderKey })),
        ),
      )
      const inbox = await fixture.consume(
        { backoff },
        async (n, { orderKey, attempt, properties }) => {
          assert.deepEqual(properties, {})
          steps[orderKey]!.push(`(${String(n)}.${attempt}`)
          await fixture.sleep(50)
          steps[orderKey]!.push(')')
          if (n === 1 && attempt === 1) throw new Error('not yet')
        },
      )
      await inbox.gets(18)
      for (const own of Object.values(steps))
        assert.equal(own.join(''), '(0.1)(1.1)(1.2)(2.1)(3.1)(4.1)')
    },
  },
  {
    name: 'an ordered message that becomes a dead letter can let the next one pass',
    type: 'FIFO',
    async play(fixture) {
      for (const body of ['bad', 'good']) await fixture.send(body, { orderKey: 'ada' })
      const inbox = await fixture.consume(
        { backoff, maxAttempts: 2, onDeadLetter: 'continue' },
        (body) => assert.equal(body, 'good'),
      )
      assert.deepEqual(await inbox.gets(3), ['bad', 'bad', 'good'])
    },
  },
  {
    name: 'a delayed message is never early',
    type: 'DELAY',
    async play(fixture) {
      const lateMs: number[] = []
      const inbox = await fixture.consume({}, (dueAt) => lateMs.push(fixture.now() - Number(dueAt)))
      await fixture.send(0, { delayMs: 24 * 3_600_000 })
      for (const delayMs of [3100, 3400, 3700])
        await fixture.send(fixture.now() + delayMs, { delayMs })
      for (const dueAt of [1, Math.ceil(fixture.now()) + 3000])
        await fixture.send(dueAt, { deliverAt: new Date(dueAt) })
      await inbox.gets(5)
      assert.ok(Math.min(...lateMs) >= 0, lateMs.join())
    },
  },
  {
    name: 'a delayed message can be recalled until its time',
    type: 'DELAY',
    async play(fixture) {
      const inbox = await fixture.consume()
      const taken = await fixture.send('taken', { delayMs: 20_000 })
      assert.equal(await fixture.producer.recall(fixture.topic, taken.recallHandle), true)
      const left = await fixture.send('left', { delayMs: 20_000 })
      assert.deepEqual(await inbox.gets(1), ['left'])
      assert.equal(await fixture.producer.recall(fixture.topic, left.recallHandle), false)
    },
  },
  {
    name: 'a message whose handler throws comes again after the pause, with the same id',
    async play(fixture) {
      const times: number[] = []
      const inbox = await fixture.consume({ backoff }, () =>
        assert.ok(times.push(fixture.now()) > 1),
      )
      await fixture.send('again', { id: 'one' })
      await inbox.gets(2)
      assert.deepEqual(attemptsOf(inbox), [1, 2])
      const { idempotencyKey, properties } = inbox.messages[1]!
      assert.deepEqual([idempotencyKey, properties], [`${fixture.name}/${fixture.name}/one`, {}])
      assert.ok(times[1]! - times[0]! >= backoff.minMs, times.join())
    },
  },
  {
    name: 'after its last attempt, or with an invalid body, a message is in %DLQ%GROUP',
    async play(fixture) {
      const dead = await consumeDead(fixture)
      const inbox = await fixture.consume({ backoff, maxAttempts: 2 }, () => assert.fail('no'))
      await fixture.send(1, { id: 'failing' })
      await fixture.producer.send(topic(fixture.name, { format: 'bytes' }), Buffer.from('{'), {
        id: 'broken',
      })
      await dead.gets(2)
      const letters = dead.messages.map(({ id }, i) => `${id} ${String(dead.bodies[i])}`)
      assert.deepEqual(letters.toSorted(), ['broken {', 'failing 1'])
      assert.deepEqual(attemptsOf(inbox), [1, 2])
    },
  },
  {
    name: 'retryAfter sets the pause, refuse ends the attempts, and onFailure runs before %DLQ%GROUP',
    async play(fixture) {
      const dead = await consumeDead(fixture)
      const [times, reasons] = [[] as number[], [] as string[]]
      const onFailure = (_body: unknown, _message: unknown, error: Error) =>
        reasons.push(error.message)
      await fixture.consume({ backoff, onFailure }, () => {
        throw times.push(fixture.now()) === 1 ? retryAfter(8000) : refuse('no money')
      })
      await fixture.send(1)
      await dead.gets(1)
      assert.deepEqual([times.length, reasons], [2, ['no money']])
      assert.ok(times[1]! - times[0]! >= 8000, times.join())
    },
  },
  {
    name: 'a body that the schema rejects waits for a consumer that accepts it',
    async play(fixture) {
      const old = await fixture.consume({
        of: topic(fixture.name, { schema: v.number() }),
        maxAttempts: 1,
      })
      for (const body of ['newer', 1]) await fixture.send(body)
      assert.deepEqual(await old.gets(1), [1])
      await old.app.stop()
      assert.deepEqual(await (await fixture.consume({ maxAttempts: 1 })).gets(1), ['newer'])
    },
  },
  {
    name: 'a message of a transaction goes out if and only if that commits, and not before',
    async play(fixture) {
      const xids: unknown[] = []
      const inbox = await fixture.consume({}, () => xids.push(currentContext().xid))
      const failing = fixture.tx.run({ name: 'fails' }, async () => {
        await fixture.send('rolled back')
        throw new Error('no money')
      })
      await assert.rejects(failing, /no money/)
      await fixture.tx.run({ name: 'works' }, async () => {
        await fixture.send('committed')
        await inbox.gets(0)
      })
      assert.deepEqual(await inbox.gets(1), ['committed'])
      assert.deepEqual([xids, inbox.messages[0]!.properties], [[undefined], {}])
    },
  },
  {
    name: 'trace and business key are propagated to the handler',
    async play(fixture) {
      const traceId = '0af7651916cd43dd8448eb211c80319c'
      const found = new Map<unknown, unknown>()
      const inbox = await fixture.consume({}, () =>
        found.set(
          currentBusinessKey(),
          writeTrace(currentContext(), 'message')['traceparent']?.split('-')[1],
        ),
      )
      const keys = ['order-42', 'order 43']
      await runWithContext(
        readTrace({ traceparent: `00-${traceId}-b7ad6b7169203331-01` }),
        async () => {
          for (const key of keys) await withBusinessKey(key, () => fixture.send(key))
        },
      )
      await inbox.gets(2)
      assert.deepEqual(found, new Map(keys.map((key) => [key, traceId])))
      const first = inbox.messages[inbox.bodies.indexOf('order-42')]!
      assert.deepEqual([first.keys, first.properties], [['order-42'], {}])
    },
  },
  {
    name: 'what a stopping consumer has not finished goes to the next, and costs no attempt',
    async play(fixture) {
      await sendNumbers(fixture, 6)
      const stuck = await fixture.consume(
        { concurrency: 1, flags: ['--mq.drain-limit=100ms'] },
        () => new Promise(() => {}),
      )
      await stuck.gets(1)
      await stuck.app.stop()
      const inbox = await fixture.consume()
      assert.deepEqual(new Set(await inbox.gets(6)), new Set(numbers(6)))
      assert.deepEqual(attemptsOf(inbox), [1, 1, 1, 1, 1, 1])
    },
  },
]

/** The dead letters of the scenario's first group, as bytes. */
export async function consumeDead(fixture: ScenarioFixture, maxRetries = 33): Promise<Inbox> {
  const of = topic(`%DLQ%${fixture.name}`, { format: 'bytes' })
  const group = `${fixture.name}-dead-${maxRetries}`
  await fixture.queueUnderTest.addTopic?.(of.name, 'NORMAL')
  await fixture.queueUnderTest.addGroup?.(group, 'NORMAL', maxRetries)
  return fixture.consume({ of, group })
}

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}

function sendNumbers(fixture: ScenarioFixture, count: number): Promise<unknown> {
  return Promise.all(numbers(count).map((n) => fixture.send(n)))
}

function attemptsOf({ messages }: Inbox): number[] {
  return messages.map(({ attempt }) => attempt)
}
