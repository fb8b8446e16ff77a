/**
 * Measures what common snapshots cost the writers: four clients of the proxy transfer money between
 * two shards, alone and beside ten sums a second.
 */
import assert from 'node:assert/strict'
import { fromAsync, measure, type BenchOptions, type Report } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import { sleep } from '@settee/kit'
import { version } from '@settee/server'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startTestCluster } from '../../../packages/data/dbproxy/test/support/cluster.ts'
import { connect, type SqlClient } from '../../../packages/data/dbproxy/test/support/joins.ts'
import { startSettee } from './proxies.ts'

const [writerCount, accountCount, sumPeriodMs] = [4, 1000, 100]
const databases = [
  ['PostgreSQL', 'postgres', startMariadb],
  ['MySQL', 'mysql', startMysql],
  ['MariaDB', 'mysql', startMariadb],
] as const

export async function measureSums(report: Report, options: BenchOptions): Promise<void> {
  for (const [name, kind, start] of options.quick ? databases.slice(0, 1) : databases) {
    await using stack = new AsyncDisposableStack()
    const cluster = stack.use(await startTestCluster(kind, { shardCount: 2, startMysql: start }))
    const folder = createTemporaryFolder(stack)
    const { url } = await startSettee({ cluster, folder, stack, quick: options.quick })
    const clients: SqlClient[] = []
    while (clients.length <= writerCount) clients.push(stack.use(await connect(url.href)))
    const reader = clients.pop()!
    await reader.query('CREATE TABLE sbtest1 (id int PRIMARY KEY, k int)')
    const rows = Array.from({ length: accountCount }, (_, id) => `(${id}, 0)`)
    await reader.query(`INSERT INTO sbtest1 VALUES ${rows.join()}`)
    const transfers = fromAsync(async () => {
      const client = clients.pop()!
      await transfer(client).finally(() => clients.push(client))
    })
    const sides = ['ten sums a second', 'no sums'] as const
    const all = await inCountedTurns(sides, options.quick ? 1 : 15, async (side, round) => {
      const warmUpMs = round === 0 && !options.quick ? 4000 : 100
      const workload = { inFlight: writerCount, start: transfers, warmUpMs, durationMs: 1000 }
      const stop = new AbortController()
      const summing = side === 'no sums' ? undefined : sumUntil(reader, stop.signal)
      const { opsPerSecond, p50Ms, p99Ms } = await measure(workload, options).finally(() =>
        stop.abort(),
      )
      await summing
      return { opsPerSecond: opsPerSecond!, p50Ms: p50Ms!, p99Ms: p99Ms! }
    })
    for (const [side, rounds] of all) {
      const system = `settee, ${side}`
      const finding = {
        case: `sums, four writers, ${name}`,
        system,
        version,
        ours: side !== 'no sums',
      }
      addRounds(report, finding, rounds)
    }
  }
}

/** About half of the transfers are between two shards. */
async function transfer(client: SqlClient): Promise<void> {
  const from = Math.floor(Math.random() * (accountCount - 1))
  const to = from + 1 + Math.floor(Math.random() * (accountCount - 1 - from))
  await client.query('BEGIN')
  await client.query(`UPDATE sbtest1 SET k = k - 1 WHERE id = ${from}`)
  await client.query(`UPDATE sbtest1 SET k = k + 1 WHERE id = ${to}`)
  await client.query('COMMIT')
}

async function sumUntil(reader: SqlClient, signal: AbortSignal): Promise<void> {
  for (let dueAt = performance.now(); !signal.aborted; dueAt += sumPeriodMs) {
    await sleep(Math.max(dueAt - performance.now(), 0))
    const [row] = await reader.query('SELECT sum(k) AS total FROM sbtest1')
    assert.equal(Number(row!['total']), 0)
  }
}
