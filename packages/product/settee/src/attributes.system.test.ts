/** Tests attributes and the filter by error code, through the clients and the commands. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { schedulerOf } from '@settee/scheduler/internal/module'
import type { WorkflowListOptions } from '@settee/workflow'
import type { BulkResult } from '@settee/workflow/internal/api'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import {
  defineSaga,
  defineWorkflow,
  orchestrate,
  sagas,
  transactions,
  workflowEvent,
} from './index.ts'
import type { Workflow } from './index.ts'

const go = workflowEvent<string>('go')
const ada = { customer: 'ada' }
const failWith = (code: string) => (): never => {
  throw Object.assign(new Error('no answer'), { code })
}
const order = defineWorkflow('order', async (flow): Promise<void> => {
  const event = await flow.waitFor(go)
  flow.setAttributes({ event, draft: undefined })
  if (event === 'again') return flow.continueAsNew()
  if (event === 'fail') await flow.step('pay', failWith('BANK_CLOSED'), { maxAttempts: 1 })
  if (event === 'retry') await flow.step('pay', failWith('BANK_SLOW'), { retryForMs: Infinity })
  if (event === 'bug') throw new TypeError('a mistake')
})

async function open(...modules: Parameters<typeof openWorkflows>) {
  const test = await openWorkflows(...modules)
  const find = async (options: WorkflowListOptions, workflow: Workflow = order) =>
    (await test.list(workflow, options)).items.map(({ id }) => id).join()
  return { ...test, find, scheduler: schedulerOf(test.controlPlane.context) }
}

it('work is found before any worker has run, by all its attributes and in pages', async () => {
  await using test = await open()
  for (let i = 0; i < 7; i++)
    await test.start(order, undefined, { id: `${i}`, attributes: { two: i % 2, three: i % 3 } })
  assert.equal(await test.find({ attributes: { two: 0, three: '0' } }), '0,6')
  const { next: cursor } = await test.list(order, { attributes: { two: 0n }, limit: 3 })
  assert.equal(await test.find({ attributes: { two: 0 }, cursor }), '6')
  assert.equal(await test.find({ attributes: { constructor: '0' } }), '')
  await test.start(order, undefined, { id: '0', attributes: ada })
  assert.equal(await test.find({ attributes: ada }), '', 'a repeated start changes nothing')
})

it('a value that would not survive, or a filter without a value, is refused', async () => {
  await using test = await open()
  const many = (length: number, value: string) =>
    Object.fromEntries(Array.from({ length }, (_, i) => [`a${i}`, value]))
  const values = [2 ** 53, NaN, null, {}, 'x'.repeat(257)].map((id) => ({ id }))
  const refusal = { code: 'SETTEE_WORKFLOW_BAD_OPTION' }
  for (const attributes of [
    ...values,
    { 'a=b': 1 },
    new Map(),
    many(17, ''),
    many(16, '"'.repeat(200)),
  ])
    await assert.rejects(test.start(order, undefined, { attributes } as never), refusal)
  await assert.rejects(test.list(order, { attributes: { customer: undefined! } }), refusal)
  await assert.rejects(test.list(order, { errorCode: '' }), refusal)
  assert.equal(await test.find({}), '')
})

it('attributes change, outlast continueAsNew, a retry and a termination, and are erased', async () => {
  await using test = await open(orchestrate(order))
  await test.signalWithStart(order, 'a', go, 'again', { attributes: { ...ada, draft: true } })
  await test.advance(500)
  assert.deepEqual((await test.list(order)).items[0]!.attributes, { ...ada, event: 'again' })
  assert.equal(await test.find({ attributes: { draft: true } }), '')
  await test.workflow('signal order a go --value "fail"')
  assert.equal(await test.find({ attributes: { event: 'again' } }), '')
  await test.workflow('retry order a')
  assert.match(
    await test.workflow('show order a'),
    /\{"customer":"ada","event":"fail"\}.*BANK_CLOSED/s,
  )
  await test.workflow('start order b --attributes customer=ada,password=private')
  await test.workflow('terminate order b --without-clean-up')
  assert.deepEqual((await test.show('order b')).attributes, { ...ada, password: '***' })
  await test.workflow('erase order a')
  assert.equal(await test.find({ attributes: ada }), 'b')
  assert.doesNotMatch(JSON.stringify(await test.ask('workflow list --id a')), /customer/)
  assert.doesNotMatch(JSON.stringify(await test.ask('changes')), /customer/)
})

it('the error code finds failed, retrying and stuck work, also for a bulk action', async () => {
  await using test = await open(orchestrate(order))
  for (const id of ['fail', 'retry', 'bug', 'fine'])
    await test.signalWithStart(order, id, go, id, { attributes: ada })
  await test.signalWithStart(order, 'other', go, 'retry', {})
  await test.advance(500)
  const codes = ['BANK_CLOSED', 'BANK_SLOW', 'TypeError', 'BANK']
  const found = await Promise.all(codes.map((errorCode) => test.find({ errorCode })))
  assert.deepEqual(found, ['fail', 'retry,other', 'bug', ''])
  const bulk = 'workflow bulk cancel order --only open --error-code BANK_SLOW --attributes'
  for (const filter of ['=', '={}', '=a,b=1', '=a=1,a=2', '=a=1 --attributes=customer=ada'])
    await assert.rejects(test.ask(bulk + filter), /attribute/, filter)
  assert.deepEqual((await test.ask<BulkResult>(`${bulk} customer`)).items, [])
  const { items } = await test.ask<BulkResult>(`${bulk} customer=ada`)
  assert.deepEqual(
    items.map(({ id }) => id),
    ['retry'],
  )
})

it('a replay stores nothing again, and a child has only its own attributes', async (t) => {
  const parent = defineWorkflow('parent', async (flow) => {
    flow.setAttributes(ada)
    await flow.step('plan', () => {})
    await flow.start(order, undefined, { id: 'child', attributes: { batch: 7 } })
    await flow.sleep(1000)
  })
  await using test = await open(orchestrate(parent))
  await test.advance(500)
  const { mock } = t.mock.method(test.scheduler.histories, 'setAttributes')
  await test.start(parent, undefined, { id: 'p' })
  await test.advance(500)
  const count = mock.callCount()
  await test.advance(2000)
  assert.equal(await test.find({ attributes: ada, status: 'succeeded' }, parent), 'p')
  assert.equal(mock.callCount(), count)
  assert.deepEqual((await test.list(order)).items[0]!.attributes, { batch: '7' })
})

const refund = defineSaga<string>('refund')
  .step('hold', { run: ({ input }, step) => void step.setAttributes({ input }), compensate() {} })
  .step('pay', {
    kind: 'query',
    maxAttempts: 1,
    run: ({ input }) => input === 'fail' && failWith('BANK_CLOSED')(),
  })

it('a start in a transaction keeps its attributes, and the step of a saga adds more', async () => {
  await using test = await open(orchestrate(refund))
  const { start, list } = sagas(test.app.context)
  await transactions(test.app.context).run({ name: 'both' }, async () => {
    await start(refund, 'fail', { id: 'r', attributes: ada })
    await test.start(order, undefined, { id: 'o', attributes: ada })
  })
  await start(refund, 'fine', { id: 's', attributes: undefined })
  await test.advance(2000)
  assert.equal(await test.find({ attributes: ada }), 'o')
  const { items } = await list(refund, { errorCode: 'BANK_CLOSED' })
  assert.deepEqual(
    items.map(({ attributes }) => attributes),
    [{ ...ada, input: 'fail' }],
  )
  await test.ask('saga erase refund r')
  const count = async (filter: string) =>
    (await test.ask<{ count: number }>(`saga list --attributes ${filter}`)).count
  assert.deepEqual([await count('customer=ada'), await count('input=fine')], [0, 1])
})

it('too many attributes stop the workflow and undo nothing, and a new run has only its own', async () => {
  let undoCount = 0
  const greedy = defineWorkflow('greedy', async (flow) => {
    await flow.step('hold', () => {}, { compensate: () => undoCount++ })
    for (let i = 0; i < 16; i++) flow.setAttributes({ [`a${i}`]: i })
  })
  await using test = await open(orchestrate(greedy))
  await test.start(greedy, undefined, { id: 'a' })
  await test.advance(500)
  await test.start(greedy, undefined, {
    id: 'a',
    ifEnded: 'restart',
    requestId: 'r',
    attributes: ada,
  })
  await test.advance(500)
  const { status, why, attributes } = await test.show('greedy a')
  assert.deepEqual([status, attributes, undoCount], ['troubled', ada, 0])
  assert.match(why, /17 attributes/)
  assert.equal(await test.find({ attributes: { a3: 3 }, status: 'succeeded' }, greedy), 'a')
  await test.workflow('cancel greedy a')
  assert.deepEqual([(await test.show('greedy a')).status, undoCount], ['cancelled', 1])
})
