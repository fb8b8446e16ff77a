import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { orchestrate } from '@settee/saga'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { workflows } from '@settee/workflow'
import { createControlPlane } from '../src/index.ts'
import {
  checkEnded,
  checkValues,
  endInvoices,
  invoice,
  startInvoices,
  values,
} from './support/attributes.ts'
import { call } from './support/nodes.ts'
import { forgetEndedWork } from './support/partitioned-flows.ts'
import { listPartitions, startApp, startNodes, untilLeading } from './support/partitions.ts'

test('exact values find evicted work and archived files, also after a restart', async (t) => {
  await using stack = new AsyncDisposableStack()
  const settings = { data: createTemporaryFolder(stack), 'job.evict-after': '1ms' }
  async function start() {
    const plane = await startControlPlane(stack, createControlPlane(), { settings })
    const app = await startApp(t, [plane], [orchestrate(invoice)])
    const stop = () => app.stop().then(() => plane.stop())
    return { plane, stop, client: workflows(app.context), state: schedulerOf(plane.context).state }
  }
  const first = await start()
  await startInvoices(first.client)
  await until(() => first.state.stubs.size === values.length)
  await first.stop()
  const second = await start()
  await checkValues(second.client)
  assert.equal(second.state.firings.size, 0, 'a search wakes nothing')
  await endInvoices(second.client)
  await forgetEndedWork([second.plane])
  await checkEnded(second.client)
  await second.stop()
  const { plane, client, stop } = await start()
  await forgetEndedWork([plane])
  await checkEnded(client)
  await call(plane, 'POST /workflow/workflows/invoice/2/erase', {})
  assert.deepEqual(await client.list(invoice, { attributes: { 客户: 'ada' } }), { items: [] })
  await stop()
})

test('attributes are set and found in every partition', async (t) => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const nodes = await startNodes(
    stack.use(new TestCluster(database.url, createControlPlane())),
    2,
    {},
  )
  await call(nodes[0]!, 'POST /partition/grow', { count: 2 })
  await untilLeading(nodes, [1, 1])
  const app = await startApp(t, nodes, [orchestrate(invoice)])
  await until(async () => (await listPartitions(nodes[0]!)).spread.length === 1)
  const client = workflows(app.context)
  await startInvoices(client)
  assert.ok(schedulerOf(nodes[0]!.context).state.firings.size < values.length)
  await checkValues(client)
  await endInvoices(client)
  await checkEnded(client)
  await app.stop()
})
