/** Three nodes with their own PostgreSQL, and one application that starts and runs the work. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProcess, type NodeProcess } from '@settee/bench'
import { familyCpuUsOf } from '@settee/bench/usage'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { until } from '@settee/test-support/until'

export type Operation = 'workflow' | 'given ids' | 'given ids, 1,024 in flight' | 'saga' | 'job'

export interface Throughput {
  readonly count: number
  readonly opsPerSecond: number
}

/** The CPU times are for one operation. */
export interface Turn extends Throughput {
  readonly nodesUs: readonly number[]
  readonly databaseUs: number
  readonly applicationUs: number
}

export interface Cluster {
  readonly name: string
  readonly partitionCount: number
  /** The first leads partition 0. */
  readonly nodes: readonly NodeProcess[]
  readonly application: NodeProcess
  readonly runTurn: (operation: Operation, durationMs: number) => Promise<Turn>
}

interface Placement {
  readonly items: readonly { leader: string; standby: string; share: number }[]
  readonly spread: readonly string[]
}

const nodeCount = 3
const postgresArgs = ['--fsync=on', '--max_wal_size=4GB', '--shared_buffers=256MB']

export async function startCluster(
  stack: AsyncDisposableStack,
  partitionCount: number,
): Promise<Cluster> {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-partitions-')))
  const postgres = stack.adopt(await startPostgres({ args: postgresArgs }), (one) => one.stop())
  const start = async (module: string, args: readonly string[]): Promise<NodeProcess> =>
    stack.adopt(await startProcess(new URL(module, import.meta.url), args), (one) => one.stop())
  const nodes: NodeProcess[] = []
  while (nodes.length < nodeCount) {
    const flags = [
      `--journal=${postgres.url}`,
      `--partitions=${partitionCount}`,
      `--cluster.port=${await freePort()}`,
      // A machine that stalls must not move a leader.
      '--cluster.lease=10s',
    ]
    nodes.push(await start('node-process.ts', [join(path, String(nodes.length)), ...flags]))
  }
  const urls = nodes.map(({ ready }) => ready as string)
  const application = await start('application-process.ts', [urls.join()])
  const leaders = await until(() => findEvenLeaders(urls[0]!, partitionCount))
  const readCpuUs = async (): Promise<number[]> => [
    familyCpuUsOf(postgres.pid),
    ...(await Promise.all([application, ...nodes].map((one) => one.cpuUs()))),
  ]
  return {
    name: partitionCount === 1 ? '1 partition' : `${partitionCount} partitions`,
    partitionCount,
    nodes,
    application,
    async runTurn(operation, durationMs) {
      const before = await readCpuUs()
      const throughput = await application.ask<Throughput>('run', operation, durationMs)
      const spent = (await readCpuUs()).map((us, i) => (us - before[i]!) / throughput.count)
      assert.equal(await findEvenLeaders(urls[0]!, partitionCount), leaders, 'a leader has moved')
      return {
        ...throughput,
        databaseUs: spent[0]!,
        applicationUs: spent[1]!,
        nodesUs: spent.slice(2),
      }
    },
  }
}

/** Returns the leaders' addresses, once they are even and all kinds of work are spread. */
async function findEvenLeaders(url: string, partitionCount: number): Promise<string | undefined> {
  const response = await fetch(`${url}/api/v1/partition/partitions`)
  const { items, spread } = (await response.json()) as Placement
  if (!response.ok || items.length < partitionCount) return undefined
  const leaders = items.map(({ leader }) => leader)
  if (partitionCount === 1) return leaders.join()
  const countOf = (address: string): number => leaders.filter((one) => one === address).length
  const isEven = items.every(
    ({ leader, standby, share }, partition) =>
      leader !== '' &&
      countOf(leader) === partitionCount / nodeCount &&
      share > 0 &&
      (partition === 0 || standby !== ''),
  )
  return isEven && spread.length === 4 ? leaders.join() : undefined
}
