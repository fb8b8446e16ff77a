import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, type Module, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { orchestrate } from '@settee/saga'
import { jobSettings } from '@settee/scheduler'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowEvent, workflowQuery, workflows } from '@settee/workflow'
import { createControlPlane } from '../../src/index.ts'
import { listenerAddressOf } from '../support/nodes.ts'
import { startNodes, type PartitionList } from '../support/partitions.ts'

const database = await sharePostgres()
after(() => database.stop())

const token = 'the-shared-token-of-the-test'
const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
const paid = workflowEvent<number>('paid')
const balance = workflowQuery<void, number>('balance')
const loan = defineWorkflow('loan', async (flow, cents: number) => {
  flow.answer(balance, () => cents)
  while (cents > 0) cents -= await flow.waitFor(paid)
})

async function send<Body>(node: RunningApp, path: string, fields?: object): Promise<Body> {
  const change = fields && { method: 'POST', body: JSON.stringify({ by: 'ada', ...fields }) }
  const answer = await until(async () => {
    const one = await ask(listenerAddressOf(node), `/api/v1${path}`, { headers, ...change })
    return one.status === 503 ? undefined : one
  })
  assert.equal(answer.status, 200, answer.text)
  return answer.json()
}

test('queries reach every partition, obey the access rules, and wake no evicted workflow', async () => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  await using apps = new AsyncDisposableStack()
  const settings = { partitions: '2', token, 'job.evict-after': '1ms', 'cluster.lease': '60s' }
  const [main, follower] = (await startNodes(cluster, 2, settings)) as [RunningApp, RunningApp]
  async function startService(service: string, modules: readonly Module[] = []) {
    const created = await send<{ token: string }>(main, '/access/tokens', { service })
    await until(() => follower.context.access.callerOfToken(created.token))
    const app = await createApp({ name: service })
      .use([jobSettings, ...modules])
      .start({
        argv: [`--url=${listenerAddressOf(main)}`, '--job.timeout=1m'],
        env: { SETTEE_TOKEN: created.token },
      })
    apps.defer(() => app.stop())
    return workflows(app.context)
  }
  const readMetrics = async () => (await ask(listenerAddressOf(main), '/metrics', { headers })).text
  const jobs = { 'workflow:loan': { enqueue: ['front'], run: ['bank'] } }
  await send(main, '/access/rules/test', { values: { mode: 'enforce', jobs } })
  const bank = await startService('bank', [orchestrate(loan)])
  const { start, signal, query } = await startService('front')
  await until(async () => {
    const { items, spread } = await send<PartitionList>(main, '/partition/partitions')
    const leaders = new Set(items.filter((one) => one.share > 0).map((one) => one.leader))
    return spread.length === 1 && leaders.size === 2 && !leaders.has('')
  })
  const amounts = Array.from({ length: 10 }, (_, i) => 100 + i)
  const forAll = (call: (id: string, cents: number) => Promise<unknown>) =>
    Promise.all(amounts.map((cents) => call(`loan-${cents}`, cents)))
  const read = (id: string) => query(loan, id, balance)

  await forAll((id, cents) => start(loan, cents, { id }))
  await until(async () => (await readMetrics()).includes('\nsettee_job_evicted_firings 10\n'))
  assert.deepEqual(await forAll(read), amounts)
  await forAll(async (id, cents) => {
    const path = `/workflow/workflows/loan/${id}/query?name=balance`
    assert.deepEqual(await send(main, path), { text: String(cents) })
    await assert.rejects(bank.query(loan, id, balance), { code: 'SETTEE_ACCESS_DENIED' })
  })
  assert.match(await readMetrics(), /\nsettee_job_loads_total 0\n/)

  await forAll(async (id, cents) => {
    await signal(loan, id, paid, 105)
    assert.equal(await read(id), cents - 105)
  })
  await follower.stop()
  assert.deepEqual(
    await forAll(read),
    amounts.map((cents) => cents - 105),
  )
})
