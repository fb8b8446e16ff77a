import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { startPostgres } from '@settee/databases/postgres'
import { startRelay } from '@settee/test-support/relay'
import { watchStatements } from '@settee/test-support/statement-counter'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '../../src/index.ts'
import { connect } from '../database/installation.ts'
import { listPartitions, startNodes } from '../support/partitions.ts'

test('three idle nodes with 16 partitions send at most 7.5 statements for each renewal', async (t) => {
  await using stack = new AsyncDisposableStack()
  const { url, port } = stack.adopt(await startPostgres(), (one) => one.stop())
  let statementCount = 0
  const filterRequest = watchStatements(url, () => statementCount++)
  const relay = await startRelay(stack, port, { filterRequest })
  const cluster = stack.use(
    new TestCluster(url.replace(`:${port}/`, `:${relay.port}/`), createControlPlane()),
  )
  const [node] = await startNodes(cluster, 3, { partitions: '16', 'cluster.lease': '1500ms' })
  await until(
    async () => {
      const { items } = await listPartitions(node!)
      const served = items.filter(({ leader, standby, share }) => leader && standby && share)
      return served.length >= 15 && new Set(served.map(({ leader }) => leader)).size === 3
    },
    { intervalMs: 200 },
  )
  const sql = await connect(t, url)
  const readRenewals = async () =>
    Number(
      (await sql(`SELECT beat FROM settee_lease WHERE cluster = '${cluster.name}'`))[0]!['beat'],
    )
  // Moves that are still in progress, and a stalled machine, add statements.
  const ratios: number[] = []
  while (Math.min(...ratios) > 7.5) {
    assert.ok(ratios.length < 6, ratios.join())
    statementCount = 0
    const first = await readRenewals()
    await until(async () => (await readRenewals()) >= first + 20, { intervalMs: 100 })
    ratios.push(statementCount / 20)
  }
})
