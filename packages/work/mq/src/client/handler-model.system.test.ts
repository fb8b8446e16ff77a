/** What a consumer has in common with jobs and steps. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromContext, wrapHandlers } from '@settee/boot'
import { defineErrors, refuse, retryAfter } from '@settee/kit'
import { startNode } from '@settee/test-support/process'
import * as v from 'valibot'
import { startQueueFixture } from '../../test/support/client-fixture.ts'
import { deadLetterHandlers } from '../admin/dead-letters.ts'
import { detailOf, readAt } from '../admin/messages.ts'
import { QueueMonitor } from '../admin/queue-monitor.ts'
import { renderMessageDetail } from '../cli/render.ts'
import { consume, topic, type Message } from '../index.ts'
import type { Broker } from '../server/broker.ts'

const orders = topic<unknown>('orders')
const hang = (): Promise<never> => new Promise(() => {})
const groupOf = (broker: Broker) => broker.state.subscriptionOf('orders', 'mail')
const deadOf = (broker: Broker) =>
  Array.from(groupOf(broker)?.leases.dead.values() ?? [], (one) => `${one.attempt} ${one.reason}`)

test('refuse and a declared error end the attempts, and retryAfter sets a pause of any length', async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  const mailError = defineErrors({ NO_USER: { retryable: false, summary: '' } })
  const errors = [refuse('no money'), mailError('NO_USER', 'no user'), retryAfter(3e9, 'too many')]
  for (const index of errors.keys()) await send(orders, index)
  await start(
    'mail',
    consume(orders, (index) => Promise.reject(errors[index as number])),
  )
  await until(() => groupOf(broker)?.totals.failed === 3)
  assert.deepEqual(deadOf(broker), ['1 no money', '1 no user'])
  const { dueMs, reason, attempt } = groupOf(broker)!.taskAt(2)!
  assert.deepEqual([reason, attempt], ['too many', 1])
  assert.ok(dueMs - broker.store.steadyMs > 2.9e9)
})

test("a wrapper sees each attempt, and the last one is that of the group's limit", async (t) => {
  const { send, start, until, broker } = await startQueueFixture(t)
  await broker.admin.subscribe('orders', 'mail', { maxAttempts: 2 })
  await send(orders, 'body', { id: 'a' })
  const [wrapped, lastFlags]: unknown[][] = [[], []]
  await start(
    'mail',
    consume(orders, (_, { isLastAttempt }) => assert.fail(`${lastFlags!.push(isLastAttempt)}`)),
    wrapHandlers((handler, next) => (wrapped!.push(handler), next().catch(() => {}))),
  )
  await until(() => deadOf(broker).length === 1)
  const shared = { kind: 'consumer', name: 'orders', id: 'a', payload: 'body' }
  assert.deepEqual(wrapped, [
    { ...shared, attempt: 1, isLastAttempt: false },
    { ...shared, attempt: 2, isLastAttempt: true },
  ])
  assert.deepEqual(lastFlags, [false, true])
})

test('operators see the log and the progress of a running message and of a dead letter', async (t) => {
  const { send, start, until, broker, lines } = await startQueueFixture(t)
  const { promise: mayFail, resolve } = Promise.withResolvers<void>()
  const handle = async (_: unknown, { log, progress }: Message) => {
    log('copying', { page: 1, password: 'hunter2' })
    progress(1, 4)
    await mayFail
    log('giving up')
    throw refuse('no')
  }
  await send(orders, 1)
  await start('mail', consume(orders, handle))
  const show = async () => {
    const [message] = await readAt(broker.store, broker.topicOf('orders'), [0], 100)
    return renderMessageDetail(await detailOf(broker, message!))
  }
  await until(() => groupOf(broker) && broker.findNotes(groupOf(broker)!, 0))
  assert.match(await show(), /progress: 1 of 4\n {2}log:\n.*copying page=1 password=(?!hunter2).*$/)
  resolve()
  await until(() => deadOf(broker).length === 1)
  assert.match(await show(), /log:\n.*copying.*\n.*giving up$/)
  assert.ok(lines.includes('giving up'))
})

test('onFailure runs after a refusal and a timeout, until it succeeds, and the dead letters stay', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  const [calls, keys] = [[] as string[], new Set<string>()]
  for (const body of ['refuses', 'hangs']) await send(orders, body)
  const handle = (body: unknown, { idempotencyKey }: Message) => {
    keys.add(idempotencyKey)
    return body === 'hangs' ? hang() : Promise.reject(refuse('no money'))
  }
  const onFailure = (body: unknown, { idempotencyKey }: Message, error: Error) => {
    keys.add(idempotencyKey)
    if (calls.push(`${String(body)}: ${error.message}`) === 1) throw new Error('down')
  }
  const options = { maxAttempts: 1, timeoutMs: 5000, onFailure: fromContext(() => onFailure) }
  await start('mail', consume(orders, handle, options))
  await until(() => calls.length === 3)
  await pass(10_000)
  const timeout = 'the handler did not finish within its timeoutMs of 5000'
  assert.deepEqual(calls, ['refuses: no money', 'refuses: no money', `hangs: ${timeout}`])
  assert.deepEqual(deadOf(broker), ['1 no money', `1 ${timeout}`])
  assert.equal(keys.size, 4, 'a barrier tells onFailure from the handler')
})

test('onFailure runs in another process after a kill in the last attempt', async (t) => {
  const { send, start, until, broker, plane } = await startQueueFixture(t)
  await send(orders, 'poison')
  const program = new URL('../../test/crashing-consumer.ts', import.meta.url)
  assert.equal((await startNode(t, [program, plane.url]).ended).code, null)
  await until(() => deadOf(broker).length === 1)
  const calls: unknown[] = []
  const onFailure = (body: unknown, _: Message, error: Error) => calls.push(body, error.message)
  await start(
    'mail',
    consume(orders, () => calls.push('handled'), { maxAttempts: 1, onFailure }),
  )
  await until(() => calls.length > 0 && groupOf(broker)!.notices.size === 0)
  assert.deepEqual(calls, ['poison', 'its consumer has not acknowledged it in time'])
  assert.equal(deadOf(broker).length, 1)
})

test('a broadcast consumer obeys refuse and retryAfter, and calls onFailure', async (t) => {
  const { send, start, until, clock } = await startQueueFixture(t)
  const [times, failures] = [[] as number[], [] as string[]]
  const handle = () => {
    throw times.push(clock.now()) === 1 ? retryAfter(20_000) : refuse('no')
  }
  const onFailure = (_: unknown, __: Message, error: Error) => failures.push(error.message)
  await start('mail', consume(orders, handle, { broadcast: true, onFailure }))
  await send(orders, 1)
  await until(() => failures.length > 0)
  assert.deepEqual([failures, times.length], [['no'], 2])
  assert.ok(times[1]! - times[0]! >= 20_000)
})

test('a body that the schema rejects waits for newer code with an incident, and holds only its key', async (t) => {
  const { send, start, until, pass, broker } = await startQueueFixture(t)
  Object.assign(broker.store.limits, { maxTasks: 4 })
  const monitor = new QueueMonitor(broker)
  const seen: string[] = []
  const release = (...kinds: string[]) =>
    consume(
      topic('orders', { schema: v.picklist(kinds) }),
      (kind, { attempt }) => seen.push(`${kind} ${attempt}`),
      { maxAttempts: 1, onDeadLetter: 'continue' },
    )
  await send(orders, 'wallet', { orderKey: 'ada' })
  await send(orders, 'cash', { orderKey: 'ada' })
  for (let i = 0; i < 10; i++) await send(orders, 'rubbish')
  await send(orders, 'card')
  await start('mail', release('card', 'cash'))
  await until(() => seen.length > 0)
  await pass(30_000)
  assert.deepEqual([seen, groupOf(broker)!.totals.delivered], [['card 1'], 12])
  assert.match(monitor.incidents()[0]!.message, /understands 11 messages .* --rejected/)

  await start('mail', release('card', 'cash', 'wallet'))
  await until(
    () =>
      groupOf(broker)!.totals.acknowledged === 3 &&
      /understands 10 /.test(monitor.incidents()[0]?.message ?? ''),
  )
  assert.deepEqual(seen, ['card 1', 'wallet 1', 'cash 1'])
  const discard = (fields: object) =>
    deadLetterHandlers(broker).discard(
      { topic: 'orders', group: 'mail', all: false, rejected: false, ...fields },
      { by: 'ada', why: '', describe() {} },
    )
  assert.deepEqual(await discard({ all: true }), { count: 0 })
  assert.deepEqual(await discard({ offsets: [2] }), { count: 1 })
  assert.deepEqual(await discard({ rejected: true }), { count: 9 })
  assert.deepEqual([groupOf(broker)!.leases.size, monitor.incidents()], [0, []])
})
