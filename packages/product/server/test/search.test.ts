/** The one search: what it finds, and in which forms it takes a key. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { fromContext, type TimelineEntry } from '@settee/boot'
import { sharePostgres } from '@settee/databases/shared'
import { currentContext, withBusinessKey } from '@settee/kit'
import { consume, producer, topic } from '@settee/mq'
import { defineSaga, orchestrate, sagas } from '@settee/saga'
import { job, jobs, schedule } from '@settee/scheduler'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowEvent, workflows } from '@settee/workflow'
import { createControlPlane } from '../src/index.ts'
import { createApp } from '../src/application.ts'
import { Site } from './actions/row.ts'
import { forgetEndedWork } from './support/partitioned-flows.ts'

const paid = topic<number>('order.paid')
const receipt = job<number>('send-receipt')
const deliver = defineSaga<number>('deliver-parcel').step('pack', {
  run: () => {},
  compensate: () => {},
})
const review = defineWorkflow('review', (flow) => flow.waitFor(workflowEvent<void>('rated')))

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const settings = { data: createTemporaryFolder(stack), 'mq.min-free': 0 }
const site = await Site.start(stack, settings)
const traceIds = new Map<number, string>()
const startWork = fromContext((ctx) => async (order: number) => {
  traceIds.set(order, currentContext().span!.traceId)
  await sagas(ctx).start(deliver, order, {
    id: `parcel-${order}`,
    attributes: { customer: `c${order}` },
  })
  await workflows(ctx).start(review, undefined, { id: `rating-${order}` })
  await jobs(ctx).enqueue(receipt, order)
})
const app = await createApp({ name: 'shop' })
  .use([
    orchestrate(deliver),
    orchestrate(review),
    schedule(receipt, {}, () => {}),
    consume(paid, startWork),
  ])
  .start({ argv: [`--url=${site.url}`, '--log.level=error'] })
stack.defer(() => app.stop())
for (const [order, key] of [
  [42, 'order-10'],
  [43, 'order-100'],
  [44, '订单, 7'],
] as const)
  await withBusinessKey(key, () => producer(app.context).send(paid, order))

const find = (key: string) => site.call<TimelineEntry[]>('system.find', { key })

/** Returns the subjects of the entries of these modules. */
async function findSubjects(key: string, ...modules: string[]): Promise<string[]> {
  const entries = (await find(key)).filter(({ module }) => modules.includes(module))
  return [...new Set(entries.map(({ subject }) => subject.replace(/ #\d+$/, '')))].toSorted()
}

const hasEnded = (entries: TimelineEntry[]): boolean =>
  ['saga succeeded', 'succeeded'].every((text) =>
    entries.some(({ message }) => message === text),
  ) && entries.some(({ module }) => module === 'observe')
for (const key of ['order-10', 'order-100', '订单, 7']) {
  let entries
  await until(async () => hasEnded((entries = await find(key))), {
    explain: () => JSON.stringify(entries),
    intervalMs: 100,
  })
}

test('a business key finds the open and ended work that its message has started, and no other', async () => {
  for (const [key, order] of [
    ['order-10', 42],
    ['订单, 7', 44],
  ] as const) {
    assert.deepEqual(await findSubjects(key, 'saga', 'workflow', 'job'), [
      `deliver-parcel parcel-${order}`,
      `review rating-${order}`,
      'send-receipt',
    ])
  }
})

test('a key is found as people paste it', async () => {
  const expected = await findSubjects('order-10', 'saga', 'workflow', 'mq')
  for (const text of ['order-10 ', '"order-10",', '"business_key":"order-10"', '\u200border-10'])
    assert.deepEqual(await findSubjects(text, 'saga', 'workflow', 'mq'), expected, text)
})

test('an id is not mistaken for another when it is pasted with brackets or percent signs', async () => {
  const ids = ['pay(7)', 'pay(7', "pay'7'", "pay'7", 'p%2Fq', 'p/q', 'a+b/c==', 'a#b?c=d']
  for (const id of ids) await workflows(app.context).start(review, undefined, { id })
  for (const id of ids) {
    const address = `${site.url}/#/workflows/review/${encodeURIComponent(id)}`
    for (const text of [id, `"${id}",`, `id: ${id}`, `"id":"${id}"`, address])
      assert.deepEqual(await findSubjects(text, 'workflow'), [`review ${id}`], text)
  }
})

test('a value with an equals sign finds its work and its trace', async () => {
  for (const [index, ref] of ['/pay?customer=567', 'x=1,y=2', 'rate = 7'].entries()) {
    const options = { id: `equal-${index}`, attributes: { ref } }
    await withBusinessKey(`k${ref}`, () => workflows(app.context).start(review, undefined, options))
    for (const text of [ref, `ref=${ref}`, `ref="${ref}"`])
      assert.deepEqual(await findSubjects(text, 'workflow'), [`review ${options.id}`], text)
    const countTraces = async (key: string) => (await site.call('observe.traces', { key })).length
    await until(async () => (await countTraces(`business.key=k${ref}`)) === 1, { intervalMs: 100 })
    for (const key of [`k${ref}`, `"k${ref}"`, `business.key = "k${ref}"`])
      assert.equal(await countTraces(key), 1, key)
  }
})

test('an attribute finds its work, with and without its name', async () => {
  for (const attributes of ['customer=c42', 'customer = c42', 'c42']) {
    assert.deepEqual(
      await findSubjects(attributes, 'saga'),
      ['deliver-parcel parcel-42'],
      attributes,
    )
    const { items } = await site.call('saga.list', { attributes })
    assert.deepEqual(
      items.map(({ id }) => id),
      ['parcel-42'],
      attributes,
    )
  }
})

test('a part of a name or of an id finds what has it', async () => {
  assert.deepEqual(await findSubjects('Deliver', 'saga'), ['deliver-parcel'])
  assert.deepEqual(await findSubjects('receipt', 'job'), ['send-receipt'])
  assert.deepEqual(await findSubjects('r.paid', 'mq'), ['order.paid'])
  assert.deepEqual(await findSubjects('ting-43', 'workflow'), ['review rating-43'])
  assert.notDeepEqual(await findSubjects('run send', 'observe'), [])
  assert.deepEqual(await find('nothing has this'), [])
})

test('traces are found by their id, by a key with spaces, and by a part of the name of a span', async () => {
  const traceId = traceIds.get(42)!.padStart(32, '0')
  assert.ok((await find(traceId)).some(({ page }) => page === `/traces/${traceId}`))
  for (const filter of [
    { key: traceId },
    { key: 'order-10 ' },
    { key: 'business.key = order-10' },
    { key: 'order-10', name: 'RECEIPT' },
  ]) {
    const traces = await site.call('observe.traces', filter)
    assert.deepEqual(
      traces.map((one) => one.traceId),
      [traceId],
      JSON.stringify(filter),
    )
  }
})

test('a refused action is not shown as done', async () => {
  assert.equal(
    (await site.send('saga.dismiss', { saga: 'deliver-parcel', id: 'parcel-99' })).status,
    404,
  )
  assert.partialDeepStrictEqual(await find('parcel-99'), [
    { kind: 'change.attempt', message: 'tried saga dismiss: refused' },
  ])
})

const archives = {
  files: (own: AsyncDisposableStack) =>
    Site.start(own, { ...settings, data: createTemporaryFolder(own) }),
  async PostgreSQL(own: AsyncDisposableStack) {
    const database = own.adopt(await sharePostgres(), (one) => one.stop())
    const nodes = own.use(new TestCluster(database.url, createControlPlane()))
    await nodes.start(0, { 'log.level': 'error', 'mq.min-free': '0' })
    return new Site(await nodes.leader())
  },
}
for (const [name, start] of Object.entries(archives)) {
  test(`a business key finds work that only the archive in ${name} has`, async () => {
    await using own = new AsyncDisposableStack()
    const other = await start(own)
    const worker = await createApp({ name: 'shop' })
      .use(orchestrate(deliver))
      .start({ argv: [`--url=${other.url}`, '--log.level=error'] })
    own.defer(() => worker.stop())
    for (const order of [1, 2]) {
      await withBusinessKey(`订单 ${order}`, () =>
        sagas(worker.context).start(deliver, order, { id: `parcel-${order}` }),
      )
    }
    await forgetEndedWork([other.plane])
    const findSagas = async () =>
      (await other.call('system.find', { key: '订单 2' })).filter(({ kind }) => kind === 'saga')
    await until(async () => (await findSagas()).length > 0, { intervalMs: 50 })
    assert.deepEqual(
      (await findSagas()).map(({ subject }) => subject),
      ['deliver-parcel parcel-2'],
    )
  })
}
