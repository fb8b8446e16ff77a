/** Tests queries under a manual clock. The caller and the worker are different applications. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import * as v from 'valibot'
import { callCommand } from '../test/support/call-command.ts'
import {
  createLatch,
  day,
  id,
  orchestrateWith,
  WorkflowFixture,
} from '../test/support/workflow-fixture.ts'
import { defineWorkflow, orchestrate, refuse, transactions } from './index.ts'
import { workflowEvent, workflowQuery, workflowRequest, type Flow, type Workflow } from './index.ts'

const fixture = WorkflowFixture.share()
const added = workflowEvent<string>('added', { mayBeUnused: true })
const contents = workflowQuery<void, string[]>('contents')

const read = (workflow: Workflow, key = id) => fixture.client.query(workflow, key, contents)
const add = (workflow: Workflow, item: string) => fixture.client.signal(workflow, id, added, item)
const refusal = (code: string, cause: string) => ({
  code: `SETTEE_WORKFLOW_${code}`,
  details: { cause },
})
const command = async (line: string) =>
  (await callCommand(listenerAddressOf(fixture.test.controlPlane), line)).render()

/** Collects items. Some of them end the function, each in its own way. */
function defineCart(name: string, prepare?: (flow: Flow, items: string[]) => unknown) {
  return defineWorkflow(name, async (flow, carried: string[] | undefined) => {
    const items = carried ?? []
    flow.answer(contents, () => items)
    await prepare?.(flow, items)
    for (;;) {
      const item = await flow.waitFor(added)
      items.push(item)
      if (item === 'return') return items
      if (item === 'refuse') throw refuse('no')
      if (item === 'bug') throw new TypeError('broken')
      if (item === 'continue') return flow.continueAsNew(items)
    }
  })
}

it('a query sees the start and each event before it, also across continueAsNew', async (t) => {
  const cart = defineCart('fresh')
  await fixture.start(t, cart)
  assert.deepEqual(await read(cart), [])
  const items = ['a', 'b', 'continue', 'c', 'continue', 'return']
  for (const [index, item] of items.entries()) {
    await add(cart, item)
    assert.deepEqual(await read(cart), items.slice(0, index + 1))
  }
  assert.equal(
    await command('workflow query fresh w --name contents --generation 0'),
    '["a","b","continue"]',
  )
})

for (const ending of ['refuse', 'bug', 'cancel', 'terminate']) {
  it(`a query works after "${ending}", without waking the workflow`, async (t) => {
    const cart = defineCart(`after-${ending}`)
    await fixture.start(t, cart)
    await add(cart, ending)
    await read(cart)
    if (ending === 'cancel') await fixture.client.cancel(cart, id)
    if (ending === 'terminate')
      await command(`workflow terminate ${cart.name} w --without-clean-up`)
    await (ending === 'bug' ? fixture.problemOf(cart) : fixture.ending(cart))
    const describe = async () => [
      fixture.scheduler.state.leases.lastToken,
      await fixture.historyOf(cart),
    ]
    const before = await describe()
    assert.deepEqual(await read(cart), [ending])
    assert.deepEqual(await describe(), before)
  })
}

it('a query takes no slot, and a running step neither delays it nor runs again', async (t) => {
  const latch = createLatch()
  let callCount = 0
  const cart = defineCart('busy', (flow, items) =>
    Promise.all([
      flow.step('slow', () => (callCount++, latch.run())),
      flow.waitFor(added).then((item) => items.push(item)),
    ]),
  )
  await fixture.deploy(t, [orchestrate(cart, { concurrency: 1 })], ['--job.concurrency=1'])
  await fixture.client.start(cart, undefined, { id })
  await latch.entered
  await add(cart, 'awaited')
  assert.deepEqual(await read(cart), ['awaited'])
  await add(cart, 'return')
  const signal = AbortSignal.timeout(4900)
  assert.deepEqual(await fixture.client.query(cart, id, contents, undefined, { signal }), [
    'awaited',
  ])
  latch.release()
  assert.deepEqual([await fixture.result(cart), callCount], [['awaited', 'return'], 1])
})

it('a query never shows state that is not durable', async (t) => {
  const save = createLatch()
  const cart = defineCart('durable', async (flow, items) => {
    items.push(await flow.step('first', () => 'unsaved'))
    await flow.step('second', () => {})
  })
  const slowSaver = orchestrateWith(cart, ({ link }) => {
    const append = link.append.bind(link)
    link.append = async (token, checkpoint) => {
      if (checkpoint.from > 0) await save.run()
      return append(token, checkpoint)
    }
    return {}
  })
  await fixture.deploy(t, [slowSaver])
  await fixture.client.start(cart, undefined, { id })
  await save.entered
  await fixture.deploy(t, [cart])
  // The first worker ignores queries, so one of these goes on to the second after a while.
  assert.deepEqual(await fixture.advanceDuring(Promise.all([read(cart), read(cart)])), [[], []])
  save.release()
  await fixture.suspendedAt(cart, 'waitFor(added)#1')
  assert.deepEqual(await fixture.advanceDuring(read(cart)), ['unsaved'])
})

it('no handler can affect the workflow or the next query', async (t) => {
  const probe = workflowQuery<string>('probe')
  const cart = defineCart('handlers', (flow, items) =>
    flow.answer(probe, (mode) => {
      items.push(mode)
      if (mode === 'refuse') throw refuse('private')
      if (mode === 'step') void flow.step('pay', () => {})
      if (mode === 'async') return Promise.reject(new Error('late'))
      return mode === 'large' ? 'x'.repeat(5 * 2 ** 20) : items
    }),
  )
  await fixture.start(t, cart)
  const ask = (mode: string) => fixture.client.query(cart, id, probe, mode)
  assert.deepEqual([await ask('a'), await ask('b')], [['a'], ['b']])
  await assert.rejects(ask('refuse'), { code: 'SETTEE_SAGA_REFUSED' })
  for (const mode of ['step', 'async'])
    await assert.rejects(ask(mode), { code: 'SETTEE_WORKFLOW_BAD_OPTION' })
  for (const mode of ['large', 'x'.repeat(70_000)])
    await assert.rejects(ask(mode), { code: 'SETTEE_WORKFLOW_TOO_LARGE' })
  await add(cart, 'return')
  assert.deepEqual(await fixture.result(cart), ['return'])
})

it('values keep their types and pass the schema, and an operator sees no secret', async (t) => {
  const quote = workflowQuery('quote', {
    schema: v.pipe(
      v.bigint(),
      v.transform((n) => 2n * n),
    ),
  })
  const cart = defineCart('typed', (flow) =>
    flow.answer(quote, (cents) => ({ cents, password: 'private' })),
  )
  await fixture.start(t, cart)
  const { query } = fixture.client
  assert.deepEqual(await query(cart, id, quote, 2n), { cents: 4n, password: 'private' })
  for (const one of [quote, workflowQuery<bigint>('quote')])
    await assert.rejects(query(cart, id, one, 'two' as never), refusal('BAD_OPTION', 'invalid'))
  assert.equal(await command('workflow query typed w'), '["contents","quote"]')
  assert.equal(
    await command('workflow query typed@1 w --name quote --value 3'),
    '~{"cents":{"$bigint":"6"},"password":"***"}',
  )
  await assert.rejects(command('workflow query typed w --name other'), /"contents", "quote"/)
})

it('a query that cannot be answered is refused with its cause', async (t) => {
  const cart = defineCart('refusing')
  const stop = await fixture.start(t, cart)
  const { query, start } = fixture.client
  await assert.rejects(read(cart, 'other'), refusal('NOT_FOUND', 'unknownId'))
  await assert.rejects(
    query(cart, id, workflowQuery('other')),
    refusal('BAD_OPTION', 'unknownQuery'),
  )
  await assert.rejects(query(cart, id, added as never), { code: 'SETTEE_WORKFLOW_BAD_OPTION' })
  await assert.rejects(query(cart, id, contents, undefined, { signal: AbortSignal.abort() }), {
    name: 'AbortError',
  })
  await start(cart, undefined, { id: 'later', delayMs: day })
  await assert.rejects(read(cart, 'later'), refusal('UNAVAILABLE', 'notStarted'))
  await add(cart, 'return')
  await fixture.result(cart)
  await stop()
  await assert.rejects(read(cart), refusal('UNAVAILABLE', 'noWorker'))
  await command('workflow erase refusing w')
  await assert.rejects(read(cart), refusal('NOT_FOUND', 'notKept'))
})

it('code that does not match gives no answer, and a worker with matching code is found', async (t) => {
  const define = (...steps: string[]) =>
    defineWorkflow('changing', async (flow) => {
      const done: string[] = []
      flow.answer(contents, () => done)
      for (const name of steps) done.push(await flow.step(name, () => name))
    })
  const original = define('a')
  const stop = await fixture.start(t, original)
  await fixture.result(original)
  await stop()
  for (const changed of [define('a', 'b'), define('b')]) {
    await fixture.deploy(t, [changed])
    await assert.rejects(read(original), refusal('UNAVAILABLE', 'mismatch'))
  }
  await fixture.deploy(t, [original])
  const { inspections } = fixture.scheduler.histories
  await until(() => inspections.listWorkers('workflow:changing@1').length === 3)
  for (let i = 0; i < 3; i++) assert.deepEqual(await read(original), ['a'])
})

it('queries without an answer are limited, delay no other workflow, and time out', async (t) => {
  const [silent, other] = [defineCart('silent'), defineCart('other')]
  await fixture.deploy(t, [orchestrateWith(silent, () => ({})), other])
  for (const cart of [silent, other]) await fixture.client.start(cart, undefined, { id })
  const first = assert.rejects(read(silent), refusal('UNAVAILABLE', 'timeout'))
  const controller = new AbortController()
  const ask = () =>
    fixture.client.query(silent, id, contents, undefined, {
      signal: AbortSignal.any([controller.signal]),
    })
  const waiting = Promise.allSettled(Array.from({ length: 9999 }, ask))
  await assert.rejects(ask(), refusal('UNAVAILABLE', 'tooMany'))
  const answers = await Promise.all(Array.from({ length: 100 }, () => read(other)))
  assert.deepEqual(
    answers,
    Array.from({ length: 100 }, () => []),
  )
  controller.abort()
  await waiting
  await fixture.advanceDuring(first)
})

it('a history that exceeds a frame is read in pages, also from the archive', async (t) => {
  const cart = defineCart('long', async (flow, items) => {
    for (const letter of 'abc')
      items.push((await flow.step('read', () => letter.repeat(3e6))).at(-1)!)
  })
  await fixture.start(t, cart)
  await fixture.suspendedAt(cart, 'waitFor(added)#1')
  assert.deepEqual(await read(cart), ['a', 'b', 'c'])
  await add(cart, 'return')
  await fixture.client.result(cart, id)
  assert.equal((await fixture.firingOf(cart)).history!.isTrimmed, true)
  assert.deepEqual(await read(cart), ['a', 'b', 'c', 'return'])
})

it('a query sees the effect of a request, and can name a run', async (t) => {
  const draw = workflowRequest<void, string>('draw')
  const cart = defineCart('runs', (flow, items) =>
    flow.handle(draw, async () => {
      await flow.step('check', () => {})
      return (items[0] = flow.uuid())
    }),
  )
  await fixture.deploy(t, [cart])
  const { start, request, query } = fixture.client
  const results = []
  for (const requestId of ['first', 'second']) {
    await start(cart, undefined, { id, ifEnded: 'restart', requestId })
    assert.deepEqual(await read(cart), [])
    assert.deepEqual([await request(cart, id, draw, undefined)], await read(cart))
    await add(cart, 'return')
    results.push(await fixture.result(cart))
  }
  const readRun = (run: number) => query(cart, id, contents, undefined, { run })
  assert.deepEqual([await readRun(1), await readRun(2)], results)
  await assert.rejects(readRun(3), refusal('NOT_FOUND', 'unknownId'))
})

it('a query in a transaction sees only what has committed', async (t) => {
  const cart = defineCart('transacted')
  await fixture.start(t, cart)
  const work = async () => (await add(cart, 'a'), read(cart))
  assert.deepEqual(await transactions(fixture.test.app.context).run({ name: 'add' }, work), [])
  await fixture.advanceUntil(async () => (await read(cart)).includes('a'))
})
