/** Three nodes with their own PostgreSQL, and one application that starts and runs the work. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { startProcess, type NodeProcess } from '@settee/bench'
import { familyCpuUsOf } from '@settee/bench/usage'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { untilWith } from '@settee/test-support/until'
import pg from 'pg'

export type Operation = 'workflow' | 'workflow, 1,024 in flight' | 'saga' | 'job'

export interface Throughput {
  readonly count: number
  readonly opsPerSecond: number
}

/** With the state of the cluster at the end of the load. */
export interface LoadResult extends Throughput {
  /** The number of nodes that lead partitions. */
  readonly leadingCount: number
  /** The highest load that a node reports; 0 with one partition. */
  readonly cpuShare: number
}

/** The CPU times are for one operation. */
export interface Turn extends LoadResult {
  readonly nodesUs: readonly number[]
  readonly databaseUs: number
  readonly applicationUs: number
  /** Database transactions that write to one or more journals. */
  readonly flushesPerOp: number
}

export interface Cluster {
  readonly name: string
  readonly partitionCount: number
  readonly placement: 'even' | 'load'
  /** The first leads partition 0. */
  readonly nodes: readonly NodeProcess[]
  readonly application: NodeProcess
  readonly runLoad: (operation: Operation, durationMs: number) => Promise<LoadResult>
  readonly runTurn: (operation: Operation, durationMs: number) => Promise<Turn>
}

interface PartitionList {
  readonly items: readonly { leader: string; standby: string; share: number }[]
  readonly spread: readonly string[]
  readonly nodes?: readonly { cpuShare: number }[]
}

const nodeCount = 3
const postgresArgs = ['--fsync=on', '--max_wal_size=4GB', '--shared_buffers=256MB']
/** A machine that stalls must not move a leader. */
const leaseMs = 10_000
/** Standbys and archives finish the work of a turn within this time, which counts towards it. */
const catchUpMs = 1800
const until = untilWith({ intervalMs: 200, timeoutMs: 120_000 })

export async function startCluster(
  stack: AsyncDisposableStack,
  partitionCount: number,
  placement: Cluster['placement'],
): Promise<Cluster> {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-partitions-')))
  const postgres = stack.adopt(await startPostgres({ args: postgresArgs }), (one) => one.stop())
  const database = stack.adopt(new pg.Client(postgres.url), (one) => one.end())
  await database.connect()
  const start = async (module: string, args: readonly string[]): Promise<NodeProcess> =>
    stack.adopt(await startProcess(new URL(module, import.meta.url), args), (one) => one.stop())
  const nodes: NodeProcess[] = []
  const list = () => listPartitions(nodes[0]!.ready as string)
  while (nodes.length < nodeCount) {
    const flags = [
      `--journal=${postgres.url}`,
      `--partitions=${partitionCount}`,
      `--cluster.port=${await freePort()}`,
      `--cluster.lease=${leaseMs}ms`,
      ...(placement === 'load' ? ['--partition.placement=load'] : []),
    ]
    nodes.push(await start('node-process.ts', [join(path, String(nodes.length)), ...flags]))
    await until(
      async () => (await list()).items.filter((one) => one.share).length === partitionCount,
    )
  }
  const application = await start('application-process.ts', [
    nodes.map((one) => one.ready as string).join(),
  ])
  if (partitionCount > 1) await until(async () => isReady(await list(), placement))
  const firstLeaders = leadersOf(await list())
  const readCpuUs = async (): Promise<number[]> => [
    familyCpuUsOf(postgres.pid),
    ...(await Promise.all([application, ...nodes].map((one) => one.cpuUs()))),
  ]
  const runLoad: Cluster['runLoad'] = async (operation, durationMs) => {
    const throughput = await application.ask<Throughput>('run', operation, durationMs)
    const state = await list()
    if (placement === 'even') assert.deepEqual(leadersOf(state), firstLeaders, 'a leader has moved')
    const cpuShare = Math.max(0, ...(state.nodes ?? []).map((one) => one.cpuShare))
    return { ...throughput, leadingCount: new Set(leadersOf(state)).size, cpuShare }
  }
  const runTurn: Cluster['runTurn'] = async (operation, durationMs) => {
    const countFlushes = await beginCountingFlushes(database)
    const before = await readCpuUs()
    const result = await runLoad(operation, durationMs)
    await setTimeout(catchUpMs)
    const spent = (await readCpuUs()).map((us, i) => (us - before[i]!) / result.count)
    const [databaseUs, applicationUs, ...nodesUs] = spent as [number, number, ...number[]]
    const flushesPerOp = (await countFlushes()) / result.count
    return { ...result, databaseUs, applicationUs, nodesUs, flushesPerOp }
  }
  const name = partitionCount === 1 ? '1 partition' : `${partitionCount} partitions, ${placement}`
  return { name, partitionCount, placement, nodes, application, runLoad, runTurn }
}

/** A batch is deleted only at the second checkpoint after it, which is later than a turn ends. */
async function beginCountingFlushes(database: pg.Client): Promise<() => Promise<number>> {
  const read = async (sql: string): Promise<number> =>
    Number((await database.query<{ value: string }>(`SELECT (${sql}) AS value`)).rows[0]!.value)
  const first = await read('txid_current()')
  return () =>
    read(`SELECT count(DISTINCT xmin::text) FROM settee_batch WHERE xmin::text::bigint > ${first}`)
}

function listPartitions(url: string): Promise<PartitionList> {
  return until(async () => {
    const response = await fetch(`${url}/api/v1/partition/partitions`)
    const list = (await response.json()) as PartitionList
    return response.ok ? list : undefined
  })
}

function leadersOf({ items }: PartitionList): string[] {
  return items.map(({ leader }) => leader).filter((leader) => leader !== '')
}

/** Whether the leaders and standbys are in place, and all kinds of work are spread. */
function isReady(list: PartitionList, placement: Cluster['placement']): boolean {
  const { items, spread } = list
  const countOf = (address: string) => leadersOf(list).filter((one) => one === address).length
  const isPlaced = (leader: string): boolean =>
    placement === 'load' ? leader !== '' : countOf(leader) === items.length / nodeCount
  return (
    spread.length === 4 &&
    items.every((one, partition) => isPlaced(one.leader) && (partition === 0 || one.standby !== ''))
  )
}
