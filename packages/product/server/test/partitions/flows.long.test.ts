import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { Change, Incident, TimelineEntry } from '@settee/boot'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import type { DefinitionView, SagaDetail } from '@settee/saga/internal/api'
import { partitionOfFiring } from '@settee/scheduler/internal/module'
import { until } from '@settee/test-support/until'
import type { BulkResult, HistoryPart, WorkflowView } from '@settee/workflow/internal/api'
import pg from 'pg'
import { createControlPlane } from '../../src/index.ts'
import { failureOf, forgetEndedWork, go, idsOf } from '../support/partitioned-flows.ts'
import { readPages, startFlows, type Flows } from '../support/partitioned-flows.ts'

const database = await sharePostgres()
after(() => database.stop())

/** Ended and forgotten before the growth, open since before it, and started after it. */
const [gone, old, fresh] = [idsOf('gone', 4), idsOf('old', 3), idsOf('new', 8)]
const open = [...old, ...fresh]
const orders = '/workflow/workflows/order'

test('sagas and workflows are one system on a cluster that has grown', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const flows = await startFlows(t, cluster)
  const { order, refund, workflows, sagas, post } = flows
  for (const id of gone) await workflows.signalWithStart(order, id, go, 'pay', { input: id })
  await flows.reach(gone, 'failed')
  await forgetEndedWork(flows.nodes)
  for (const id of old) await workflows.start(order, id, { id })
  for (const id of old) await sagas.start(refund, 1, { id })
  await flows.grow()
  for (const id of open) {
    const started = await Promise.all([
      post<{ isNew: boolean }>(`${orders}/${id}/start`, { input: `"${id}"` }),
      post<{ isNew: boolean }>(`/saga/sagas/refund/${id}/start`, { input: '1' }),
    ])
    for (const { isNew } of started) assert.equal(isNew, fresh.includes(id), id)
  }
  await flows.reach(open, 'resting')
  assert.equal((await flows.partitionsOf(open)).size, 4)

  await t.test('pages have everything once, in order', () => checkLists(flows))
  await t.test('actions reach a saga, and its incidents count all', () => checkSagas(flows))
  await t.test('a run is retried and erased in an earlier archive', () => checkArchive(flows))
  await t.test('actions reach a workflow, with one change each', () => checkWorkflows(flows))
  await t.test('a parent reaches its children', () => checkChildren(flows))
  await t.test('one SQL query covers all partitions', async () => {
    const client = new pg.Client({ connectionString: database.url })
    await client.connect()
    await using _ = { [Symbol.asyncDispose]: () => client.end() }
    const query = "SELECT DISTINCT id FROM settee_workflows WHERE cluster = $1 AND id LIKE 'new-%'"
    await until(async () => (await client.query(query, [cluster.name])).rowCount === fresh.length)
  })
  await flows.app.stop()
  assert.deepEqual(cluster.failures, [])
})

async function listIds({ get }: Flows, path: string): Promise<string[]> {
  const pages = await readPages((before) =>
    get<{ items: WorkflowView[]; next: string }>(
      `${path}&limit=3${before ? `&before=${before}` : ''}`,
    ),
  )
  return pages.flatMap(({ items }) => items.map(({ id }) => id))
}

/** A page that reaches its time limit on a slow machine may change the order of the open ones. */
function expectList(list: () => Promise<string[]>, expected: readonly string[]): Promise<unknown> {
  return until(async () => {
    const ids = await list()
    assert.deepEqual(ids.toSorted(), expected.toSorted())
    return isDeepStrictEqual(ids, expected)
  })
}

async function checkLists(flows: Flows): Promise<void> {
  const { get, workflows, sagas, order, refund } = flows
  const all = await listIds(flows, '/workflow/workflows?workflow=order')
  assert.deepEqual([all.length, all.slice(open.length).sort()], [open.length + gone.length, gone])
  await expectList(() => listIds(flows, '/workflow/workflows?only=open'), open)
  await expectList(() => listIds(flows, '/saga/sagas?saga=refund&text=new'), fresh)
  assert.partialDeepStrictEqual(await get('/saga/sagas?limit=1'), { count: open.length })
  assert.partialDeepStrictEqual(await get('/saga/definitions'), [
    { saga: 'refund', workerCount: 1, counts: { open: open.length } },
  ])
  for (const pages of [
    await readPages((cursor) => workflows.list(order, { awaitedEvent: go, limit: 4, cursor })),
    await readPages((cursor) => sagas.list(refund, { status: 'running', limit: 4, cursor })),
  ])
    assert.deepEqual(
      pages.flatMap(({ items }) => items.map(({ id }) => id)).sort(),
      open.toSorted(),
    )
  const histories = await readPages((cursor) =>
    get<{ parts: HistoryPart[]; next: string }>(
      `/workflow/definitions/order/histories${cursor ? `?after=${cursor}` : ''}`,
    ),
  )
  const checked = histories.flatMap(({ parts }) => parts.map(({ id }) => id))
  assert.deepEqual(checked.sort(), open.toSorted())
  for (const id of fresh.slice(0, 4)) {
    const events = await get<TimelineEntry[]>(`/system/find?key=${id}`)
    const starts = events.filter(({ kind }) => kind === 'start').map(({ subject }) => subject)
    assert.deepEqual(starts.sort(), [`order ${id}`, `refund ${id}`])
  }
  const unknown = await failureOf(flows.nodes[1]!, 'GET /saga/sagas?saga=other')
  assert.match(unknown, /^404 there is no saga "other"/)
}

async function checkSagas(flows: Flows): Promise<void> {
  const { get, post, sagas, refund } = flows
  const [cancelled, stuck] = [open.slice(0, 5), open.slice(5)]
  for (const id of cancelled) {
    await sagas.cancel(refund, id)
    await until(async () => (await sagas.status(refund, id)).status === 'compensated')
  }
  for (const id of stuck)
    await post(`/saga/sagas/refund/${id}/signal`, { event: 'approved', value: '1' })
  await until(
    async () => {
      const incidents = (await get<Incident[]>('/system/incidents')).filter(
        (one) => one.module === 'saga',
      )
      assert.ok(incidents.length <= 1)
      return /^saga "refund@1" with id "new-\d" \(\+5\) is stuck/.test(incidents[0]?.message ?? '')
    },
    { intervalMs: 100 },
  )
  await expectList(
    () => listIds(flows, '/saga/sagas?saga=refund'),
    [...stuck, ...cancelled.toReversed()],
  )
  for (const id of stuck) {
    assert.equal((await get<SagaDetail>(`/saga/sagas/refund/${id}`)).status, 'troubled')
    await post(`/saga/sagas/refund/${id}/skip`, { step: 'receipt' })
    await sagas.result(refund, id)
    const [node, path] = [flows.nodes[0]!, `POST /saga/sagas/refund/${id}`]
    assert.match(await failureOf(node, `${path}/compensate`), /^409 /)
    assert.match(await failureOf(node, `${path}-unknown/compensate`), /^404 /)
  }
  const [{ counts }] = await get<[DefinitionView]>('/saga/definitions')
  assert.partialDeepStrictEqual(counts, { open: 0, succeeded: 6, compensated: 5 })
}

async function checkArchive(flows: Flows): Promise<void> {
  const { get, post, workflows, order } = flows
  for (const id of gone) {
    assert.partialDeepStrictEqual(await flows.show(id), {
      isArchived: true,
      input: { text: `"${id}"` },
    })
    assert.equal((await workflows.status(order, id)).status, 'failed')
  }
  assert.partialDeepStrictEqual(await get('/workflow/reports'), [{ count: gone.length }])
  flows.bank.isClosed = false
  const retry = { workflow: 'order', only: 'failed', step: 'pay' }
  const { items } = await post<BulkResult>('/workflow/bulk/retry', retry)
  assert.deepEqual(
    items.map(({ why }) => why),
    gone.map(() => ''),
  )
  await flows.reach(gone, 'succeeded')
  assert.ok((await flows.partitionsOf(gone)).size > 1)
  assert.deepEqual(await get('/workflow/reports'), [])
  const again = await post<BulkResult>('/workflow/bulk/retry', retry)
  assert.deepEqual(again.items, [])
  for (const id of gone) {
    const runs = await get<{ items: WorkflowView[] }>(`/workflow/workflows?workflow=order&id=${id}`)
    assert.deepEqual(
      runs.items.map(({ status }) => status),
      ['succeeded', 'failed'],
    )
    assert.equal(partitionOfFiring(runs.items[1]!.run), 0)
    await post(`${orders}/${id}/erase`)
    for (const { run } of runs.items)
      assert.partialDeepStrictEqual(await get(`${orders}/${id}?run=${run}`), { isErased: true })
  }
  assert.match(await failureOf(flows.nodes[0]!, `POST ${orders}/unknown/erase`), /^404 /)
}

async function checkWorkflows(flows: Flows): Promise<void> {
  const { get, post, workflows, order } = flows
  for (const id of fresh) {
    assert.match(
      await failureOf(flows.nodes[0]!, `POST ${orders}/${id}/erase`),
      /^409 .* still open/,
    )
    await post(`${orders}/${id}/signal`, { event: 'go', value: '"again"', why: 'a test' })
    await until(async () => (await flows.show(id)).generation === 1)
    const valueOf = (query: string) => get(`${orders}/${id}/value?source=input${query}`)
    assert.deepEqual(await valueOf(''), { text: `"${id}+"` })
    assert.deepEqual(await valueOf('&generation=0'), { text: `"${id}"` })
  }
  const changes = (await get<Change[]>('/system/changes')).filter(({ why }) => why === 'a test')
  assert.deepEqual(
    changes.map(({ by, message, before }) => [by, message, before]).toReversed(),
    fresh.map((id) => ['ada', `sent event "go" to workflow "order" with id "${id}"`, 'resting']),
  )
  await flows.reach(open, 'resting')
  const signal = { workflow: 'order', only: 'open', event: 'go', value: '"x"', limit: 4 }
  await readPages((before) => post<BulkResult>('/workflow/bulk/signal', { ...signal, before }))
  for (const id of open)
    assert.equal(await workflows.result(order, id), id.length + (fresh.includes(id) ? 2 : 1))
}

async function checkChildren(flows: Flows): Promise<void> {
  const { post, workflows, order, batch } = flows
  const families = { cancelled: idsOf('c', 4), terminated: idsOf('t', 4) }
  for (const [id, children] of Object.entries(families)) {
    await workflows.start(batch, children, { id })
    await flows.reach(children, 'resting')
    assert.ok((await flows.partitionsOf(children)).size > 1)
  }
  await workflows.cancel(batch, 'cancelled')
  await flows.reach(families.cancelled, 'cancelled')
  await workflows.signal(order, 't-0', go, 'x')
  await flows.reach(['t-0'], 'succeeded')
  const terminate = post('/workflow/workflows/batch/terminated/terminate', { withoutCleanUp: true })
  assert.partialDeepStrictEqual(await terminate, { childCount: 3 })
  await flows.reach(families.terminated.slice(1), 'terminated')
}
