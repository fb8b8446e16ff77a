import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { log } from '@settee/observe/log'
import { saga } from '@settee/saga/internal/module'
import { partitionOfFiring } from '@settee/scheduler/internal/module'
import { definePartitions } from '@settee/scheduler/internal/partitions'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { workflow } from '@settee/runtime/internal/workflow-module'
import { services, useControlPlane } from './support/runtime.ts'
import { connectWorker, done, task, workflowClient } from './support/workflows.ts'

const database = await sharePostgres()
after(() => database.stop())

const modules = services.toSpliced(
  services.indexOf(workflow) + 1,
  0,
  definePartitions([saga, workflow]),
)

test('a Dapr workflow and its children in other partitions run, end and are purged', async () => {
  await using stack = new AsyncDisposableStack()
  const app = createApp({ name: 'settee' }).use([log, cluster, ...modules])
  const nodes = stack.use(new TestCluster(database.url, app))
  const url = listenerAddressOf(await nodes.start(0, { 'log.level': 'error' }))
  await nodes.start(1, { 'log.level': 'error' })
  const orders = await useControlPlane(stack, url).startRuntime('orders')
  const { start, post, read, reach } = workflowClient(orders)
  const worker = await connectWorker(orders.grpc)
  const get = async <Body>(path: string) => (await ask(url, `/api/v1${path}`)).json() as Body

  await start('root', '"old"')
  await (await worker.turn('root')).answer([])
  const [headers, body] = [{ 'content-type': 'application/json' }, '{"by":"ada","count":4}']
  await ask(url, '/api/v1/partition/grow', { method: 'POST', headers, body })
  await until(async () => {
    const { items, spread } = await get<{ items: { share: number }[]; spread: string[] }>(
      '/partition/partitions',
    )
    return (
      spread.includes('workflow:dapr:orders') && items.filter(({ share }) => share > 0).length === 4
    )
  })
  const children = Array.from({ length: 6 }, (_, i) => `child-${i}`)
  assert.equal((await post('root/raiseEvent/go')).status, 202)
  await (
    await worker.turn('root')
  ).answer(children.map((id, i) => ({ id: i + 1, child: { id, name: 'ship' } })))
  for (const id of children) await (await worker.turn(id)).answer([task(1, 'pack')])
  const runs = children.map((id) => get<{ run: number }>(`/workflow/workflows/dapr:orders/${id}`))
  assert.ok(new Set((await Promise.all(runs)).map(({ run }) => partitionOfFiring(run))).size > 2)

  await (await worker.activity('child-0')).answer('"packed"')
  await (await worker.turn('child-0')).answer([done('7')])
  assert.equal((await reach('child-0', 'COMPLETED')).get('output'), '7')
  assert.equal((await worker.turn('root')).news[0]!.childCompleted!.result, '7')
  assert.notEqual((await post('root/purge')).status, 202)
  assert.equal((await post('root/terminate')).status, 202)
  for (const id of ['root', ...children.slice(1)]) await reach(id, 'TERMINATED')
  assert.equal((await post('root/purge')).status, 202)
  for (const id of ['root', ...children]) assert.equal((await read(id)).status, 'ABSENT', id)
  await start('child-1', '"again"')
  assert.equal((await worker.turn('child-1')).news[0]!.executionStarted!.input, '"again"')
  await worker.disconnect()
  assert.deepEqual(nodes.failures, [])
})
