/** The archives of several nodes over a real PostgreSQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { sagas } from '@settee/saga'
import { until } from '@settee/test-support/until'
import type { TransactionPage } from '@settee/tx/internal/api'
import { createControlPlane } from '../src/index.ts'
import { purchase, refund, startWorker } from './support/archive.ts'
import { call, listenerAddressOf, quiet, startPair } from './support/nodes.ts'

const settings = { ...quiet, 'tx.history': '1', 'cluster.checkpoint-size': '1KiB' }
const list = (node: RunningApp, path: string) => call<TransactionPage>(node, `GET ${path}`)
const show = (node: RunningApp, path: string) => ask(listenerAddressOf(node), `/api/v1${path}`)

test('a node that joins after many checkpoints has the whole archives', async () => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const nodes = stack.use(new TestCluster(database.url, createControlPlane()))
  const [first, second] = await startPair(nodes, settings)
  const [xid] = await purchase(first, ['order-1', 'order-2', 'order-3'])
  const worker = await startWorker(stack, first)
  const client = sagas(worker.context)
  // Three times the scheduler's history, so that a checkpoint lacks the first saga.
  const input = { cents: 1n, note: 'x'.repeat(30_000) }
  for (let round = 0; round < 16; round++) {
    const ids = Array.from({ length: 50 }, (_, i) => `r-${round}-${i}`)
    await Promise.all(ids.map((id) => client.start(refund, input, { id })))
    await Promise.all(ids.map((id) => client.result(refund, id)))
  }
  await worker.stop()
  await first.stop()
  await nodes.leader()
  const paths = [`/tx/transactions/${xid}`, '/saga/sagas/refund/r-0-0']
  for (const [path, count] of [
    ['/tx/transactions', 3],
    ['/saga/sagas', 800],
  ] as const) {
    await until(async () => (await list(second, path)).archive!.count === count)
    assert.deepEqual((await list(second, path)).archive!.gaps, [])
  }
  for (const path of paths) assert.match((await show(second, path)).text, /"isArchived":true/)

  const third = await nodes.start(2, settings)
  await until(() => third.context.notReadyReasons().length === 0)
  await second.stop()
  await nodes.leader()
  const { items } = await list(third, '/tx/transactions')
  assert.deepEqual(
    items.map(({ key }) => key),
    ['order-3', 'order-2', 'order-1'],
  )
  for (const path of paths) assert.match((await show(third, path)).text, /"isArchived":true/)
  assert.deepEqual((await list(third, '/saga/sagas')).archive!.gaps, [])
})
