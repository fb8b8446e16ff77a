/** What the leader of partition 0 and of the coordinator must pass on to its successor. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { runWithContext } from '@settee/kit/internal'
import { defineLimit, jobs, schedule } from '@settee/scheduler'
import type { LimitList } from '@settee/scheduler/internal/api'
import { permitSourceOf } from '@settee/scheduler/internal/permits'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { defineBranch } from '@settee/tx/internal/resource'
import { createControlPlane } from '../../src/index.ts'
import { call } from '../support/nodes.ts'
import { startApp, startNodes, untilLeading } from '../support/partitions.ts'

const database = await sharePostgres()
after(() => database.stop())

test('a quota, a held permit and the large contexts of an open transaction outlast a failover', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 2, { partitions: '2' })
  await untilLeading(nodes, [1, 1])
  const daily = defineLimit('daily', { rate: { count: 20, periodMs: 86_400_000 } })
  const single = defineLimit('single', { concurrency: 1 })
  const sizes: number[] = []
  let runCount = 0
  const { context } = await startApp(t, nodes, [
    schedule('mail', { limit: daily }, () => {
      runCount++
    }),
  ])
  const enqueue = (count: number) =>
    Promise.all(Array.from({ length: count }, () => jobs(context).enqueue('mail')))
  const findDaily = async (index: number) => {
    const { items } = await call<LimitList>(nodes[index]!, 'GET /job/limits')
    return items.find(({ name }) => name === 'daily')
  }
  await enqueue(12)
  await until(async () => runCount === 12 && (await findDaily(0))?.usedCount === 0)
  const source = permitSourceOf(context)
  const permit = await source.acquire(single, '')
  let isGranted = false
  const next = source.acquire(single, '')
  void next.then(
    () => (isGranted = true),
    () => {},
  )

  const text = 'x'.repeat(6 * 2 ** 20)
  const tx = transactions(context)
  const upload = defineBranch<{ text: string }>(tx, {
    name: 'upload',
    confirm: (file) => sizes.push(file.text.length),
  })
  await tx.run({ name: 'upload' }, async () => {
    await Promise.all(Array.from({ length: 10 }, () => upload({ text })))
    await runWithContext({}, () => nodes[0]!.stop())
  })
  await enqueue(12)
  await until(async () => runCount >= 20 && (await findDaily(1))?.waitingCount === 4)
  await until(() => sizes.length >= 10)
  assert.deepEqual(new Set(sizes), new Set([text.length]))
  assert.deepEqual([runCount, isGranted, permit.signal.aborted], [20, false, false])
  permit.release()
  await next
})
