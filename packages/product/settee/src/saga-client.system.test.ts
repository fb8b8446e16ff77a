/** Tests the errors of the saga client, its status, list and cancel, and its transactions. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Incident } from '@settee/boot'
import type { SagaListOptions } from '@settee/saga'
import { callName, schedulerOf } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import { callCommand } from '../test/support/call-command.ts'
import { createApp, defineSaga, orchestrate, sagaEvent, sagas, transactions } from './index.ts'
import { testApp } from './testing.ts'

const approved = sagaEvent('approved', { schema: v.string() })
const note = sagaEvent<string>('note', { mayBeUnused: true })
const conflict = (cause: string) => ({
  code: 'SETTEE_SAGA_CONFLICT',
  status: 409,
  retryable: false,
  details: { cause },
})
const notFound = { code: 'SETTEE_SAGA_NOT_FOUND', status: 404, retryable: false }
const badInput = { code: 'SETTEE_SAGA_BAD_OPTION', status: 400 }

async function open() {
  const did: string[] = []
  const pay = defineSaga('pay')
    .step('debit', { run() {}, compensate: (_, { id }) => did.push(`refund ${id}`) })
    .waitFor('approval', approved)
    .step('wire', {
      kind: 'pivot',
      run({ approval }, { id }) {
        if (approval === 'timeout') throw new Error('the bank does not answer')
        did.push(`wire ${id} ${approval}`)
      },
    })
  const test = await testApp(createApp({ name: 'shop' }), ['--log.level=error'])
  const client = sagas(test.app.context)
  const url = test.controlPlane.listeners.find(({ name }) => name === 'http')!.address
  const ask = async (line: string) => (await callCommand(url, line)).answer
  return {
    ...test,
    ...client,
    did,
    pay,
    ask,
    scheduler: schedulerOf(test.controlPlane.context),
    deploy: () =>
      test.add(createApp({ name: 'bank' }).use(orchestrate(pay)), ['--log.level=error']),
    inTransaction: (work: () => Promise<unknown>) =>
      transactions(test.app.context).run({ name: 'approve' }, work),
    async begin(...ids: string[]) {
      for (const id of ids) await client.start(pay, undefined, { id })
      await test.advance(1000)
    },
    incidents: async () => ((await ask('incidents')) as Incident[]).map(({ message }) => message),
  }
}

it('errors have saga codes and HTTP statuses, and still match the codes of jobs', async () => {
  await using test = await open()
  const { pay, signal } = test
  await test.deploy()
  await test.begin('a')
  await assert.rejects(signal(pay, 'a', approved, 5 as never), badInput)
  await assert.rejects(signal(pay, 'a', approved, 'x'.repeat(40_000)), badInput)
  await signal(pay, 'a', approved, 'ada')
  await test.result(pay, 'a')
  const late = signal(pay, 'a', approved, 'ada')
  await assert.rejects(late, conflict('ended'))
  for (const call of [
    () => signal(pay, 'b', approved, 'ada'),
    () => test.result(pay, 'b'),
    () => test.status(pay, 'b'),
    () => test.status(pay, 'b', { waitMs: 0 }),
    () => test.cancel(pay, 'b'),
  ]) {
    await assert.rejects(call, notFound)
  }
})

it('status() has the steps and events, and answers while the clock stands still', async () => {
  await using test = await open()
  const { pay, status } = test
  await test.deploy()
  await test.begin('a')
  const waiting = { status: 'running', steps: ['approval'], awaitedEvents: ['approved'] }
  assert.deepEqual(await status(pay, 'a', { waitMs: 0 }), waiting)
  assert.deepEqual(await status(pay, 'a'), waiting)
  const ending = status(pay, 'a', { waitMs: 60_000 })
  await test.signal(pay, 'a', approved, 'ada')
  assert.equal((await ending).status, 'succeeded')
  assert.deepEqual(await status(pay, 'a', { waitMs: 0 }), await ending)
})

it('without the queries of the saga module, calls are refused by name', async () => {
  await using test = await open()
  const { pay } = test
  test.scheduler.durables.queryHandlers.clear()
  await test.begin('a')
  for (const [message, call] of [
    [/^status/, () => test.status(pay, 'a', { waitMs: 0 })],
    [/^list/, () => test.list(pay)],
    [/^cancel/, () => test.cancel(pay, 'a')],
    [/^signal/, () => test.inTransaction(() => test.signal(pay, 'a', approved, 'ada'))],
  ] as const)
    await assert.rejects(call, { code: 'SETTEE_SAGA_UNSUPPORTED', message })
})

it('cancel() compensates once, is stored, and is refused once the pivot has started', async () => {
  await using test = await open()
  const { pay, cancel } = test
  await test.start(pay, undefined, { id: 'later', delayMs: 86_400_000 })
  assert.deepEqual(await cancel(pay, 'later'), { outcome: 'pending' })
  await test.deploy()
  await test.begin('a', 'done', 'unknown')
  await assert.rejects(test.result(pay, 'later'), /ended as failed: an application cancelled/)
  const twice = () => Promise.all([1, 2].map(() => cancel(pay, 'a', { reason: 'too dear' })))
  assert.deepEqual(await twice(), [{ outcome: 'accepted' }, { outcome: 'accepted' }])
  await assert.rejects(test.result(pay, 'a'), /ended as compensated: .*too dear/)
  assert.deepEqual(await cancel(pay, 'a'), { outcome: 'accepted' })
  await test.signal(pay, 'done', approved, 'ada')
  await test.signal(pay, 'unknown', approved, 'timeout')
  await test.advance(10_000)
  await assert.rejects(cancel(pay, 'done'), conflict('ended'))
  await assert.rejects(cancel(pay, 'unknown'), { ...conflict('pivot'), message: /"wire"/ })
  // A request that was stored just before the pivot started reaches the worker.
  const call = { job: 'saga:pay@1', id: 'unknown', signalId: 'raced', text: '{"order":"cancel"}' }
  await test.scheduler.durables.signal(call)
  await test.advance(1000)
  assert.match(JSON.stringify(await test.ask('saga show pay unknown')), /refused\.compensate/)
  assert.deepEqual(test.did, ['refund a', 'wire done ada'])
})

it('list() pages, and filters by status and by awaited event', async () => {
  await using test = await open()
  const { pay } = test
  await test.deploy()
  await test.begin('a', 'b', 'c', 'd', 'e', 'f')
  await test.signal(pay, 'b', approved, 'timeout')
  await test.signal(pay, 'd', approved, 'ada')
  await test.signal(pay, 'f', sagaEvent('unused'), undefined)
  await test.signal(pay, 'f', approved, 'ada')
  await test.cancel(pay, 'e')
  await test.advance(1000)
  async function ids(options: SagaListOptions): Promise<string> {
    const { items, next } = await test.list(pay, { ...options, limit: 1 })
    const rest = next === undefined ? '' : await ids({ ...options, cursor: next })
    return items.map(({ id }) => id).join('') + rest
  }
  assert.equal((await ids({})).split('').sort().join(''), 'abcdef')
  assert.equal(await ids({ status: 'running' }), 'abc')
  assert.equal(await ids({ status: 'succeeded' }), 'fd')
  assert.equal(await ids({ status: 'compensated' }), 'e')
  assert.equal(await ids({ awaitedEvent: approved }), 'ac')
  assert.equal(await ids({ awaitedEvent: note }), '')
  const { startedAt, ...first } = (await test.list(pay, { status: 'running' })).items[0]!
  assert.ok(startedAt instanceof Date)
  const progress = { steps: ['approval'], awaitedEvents: ['approved'] }
  assert.deepEqual(first, { id: 'a', version: '1', status: 'running', ...progress })
  for (const options of [{ cursor: 'x' }, { limit: 0 }, { status: 'open' as never }])
    await assert.rejects(test.list(pay, options), badInput)
})

it('signal() and cancel() happen if and only if the transaction commits', async () => {
  await using test = await open()
  const { pay, signal, cancel, inTransaction } = test
  await test.deploy()
  await test.begin('a', 'b')
  const work = () => Promise.all([signal(pay, 'a', approved, 'ädä'), cancel(pay, 'b')])
  await assert.rejects(
    inTransaction(() => work().then(() => assert.fail('declined'))),
    /declined/,
  )
  await test.advance(2000)
  assert.equal(test.did.length, 0)
  await inTransaction(work)
  await inTransaction(async () => {
    await test.start(pay, undefined, { id: 'c' })
    await signal(pay, 'c', approved, 'grace')
  })
  await test.advance(2000)
  assert.deepEqual(test.did.toSorted(), ['refund b', 'wire a ädä', 'wire c grace'])
  await assert.rejects(inTransaction(work), conflict('ended'))
  await assert.rejects(
    inTransaction(() => signal(pay, 'x', approved, 'ada')),
    notFound,
  )
  assert.deepEqual(await test.incidents(), [])
})

it('what a saga cannot take after the commit is an incident, and the transaction ends', async () => {
  await using test = await open()
  const { pay, signal } = test
  await test.deploy()
  await test.begin('ended', 'pivot', 'full', 'gone')
  const mayCommit = Promise.withResolvers<void>()
  const hasJoined = Promise.withResolvers<void>()
  const committed = test.inTransaction(async () => {
    await signal(pay, 'ended', approved, 'late')
    await signal(pay, 'ended', note, 'harmless')
    await test.cancel(pay, 'pivot')
    await signal(pay, 'full', approved, 'late')
    await signal(pay, 'gone', approved, 'late')
    hasJoined.resolve()
    await mayCommit.promise
  })
  await Promise.race([hasJoined.promise, committed])
  await signal(pay, 'ended', approved, 'ada')
  await signal(pay, 'pivot', approved, 'timeout')
  for (let i = 0; i < 9; i++) await signal(pay, 'full', note, 'x'.repeat(30_000))
  await assert.rejects(signal(pay, 'full', note, ''), conflict('full'))
  await test.advance(1000)
  // As when the scheduler's history has forgotten the saga.
  assert.ok(test.scheduler.state.durables.delete(callName('saga:pay@1', 'gone')))
  mayCommit.resolve()
  await committed
  await test.advance(2000)
  const kept = [...test.scheduler.state.jobs.get('undelivered:pay')!.backlog!.firings]
  assert.deepEqual(
    kept.map(({ key }) => key.split(',')[0]),
    ['ended (ended', 'pivot (pivot', 'full (full', 'gone (unknown'],
  )
  assert.equal(kept[0]!.payload, '{"event":"approved","value":"late"}')
  assert.match((await test.incidents()).join(), /did not reach saga "pay": ended .*\(\+3\)/)
  await test.ask(`job cancel undelivered:pay --firing ${kept[0]!.id}`)
  assert.match((await test.incidents()).join(), /did not reach saga "pay": pivot .*\(\+2\)/)
})
