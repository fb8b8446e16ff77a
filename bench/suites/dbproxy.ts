/**
 * `npm run bench -- dbproxy` measures the overhead of sharding. The in-process pools are compared
 * with the bare drivers. The proxy is compared, under sysbench, with ShardingSphere-Proxy and with
 * a relay that only copies bytes. Writers are compared with and without reads across shards.
 */
import { casesOf, createReport, type BenchOptions, type Row } from '@settee/bench'
import { startTestCluster } from '../../packages/data/dbproxy/test/support/cluster.ts'
import { measureInProcess } from './dbproxy/in-process.ts'
import { measureProxies } from './dbproxy/on-the-wire.ts'
import { measureSums } from './dbproxy/sums.ts'

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('dbproxy', options)
  const cases = casesOf(options, ['process', 'sums', 'point-select', 'read-write'])
  await using mariadb = await startTestCluster('mysql', { shardCount: 4 })
  if (cases.includes('process')) {
    await using postgres = await startTestCluster('postgres', { shardCount: 4 })
    for (const cluster of [postgres, mariadb]) await measureInProcess(cluster, report, options)
  }
  if (cases.includes('sums')) await measureSums(report, options)
  const loads = cases.filter((name) => name !== 'process' && name !== 'sums')
  if (loads.length > 0) await measureProxies(mariadb, loads, report, options)
  return report.rows()
}
