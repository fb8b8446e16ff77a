/**
 * Counts on the wire what three idle nodes with 16 partitions and the default lease send to
 * PostgreSQL: first with even leaders, and then with all partitions on one node.
 */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { startProcess, type BenchOptions, type NodeProcess, type Report } from '@settee/bench'
import { addRounds } from '@settee/bench/rounds'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { startRelay } from '@settee/test-support/relay'
import { watchStatements } from '@settee/test-support/statement-counter'
import { untilWith } from '@settee/test-support/until'
import manifest from '../../package.json' with { type: 'json' }

const nodeCount = 3
const partitionCount = 16
/** How many nodes lead partitions in each placement. */
const leadingCounts = { even: nodeCount, load: 1 }
const fullPlan = { settleMs: 5000, roundMs: 10_000, roundCount: 3 }
const quickPlan = { settleMs: 2000, roundMs: 2000, roundCount: 1 }
const until = untilWith({ intervalMs: 500, timeoutMs: 120_000 })

type Placement = keyof typeof leadingCounts

export async function measureIdle(report: Report, { quick }: BenchOptions): Promise<void> {
  const { settleMs, roundMs, roundCount } = quick ? quickPlan : fullPlan
  for (const placement of ['even', 'load'] as const) {
    await using stack = new AsyncDisposableStack()
    const readCounters = await startIdleNodes(stack, placement)
    await setTimeout(settleMs)
    const rounds = []
    while (rounds.length < roundCount) {
      const before = await readCounters()
      await setTimeout(roundMs)
      const after = await readCounters()
      const seconds = (after.atMs - before.atMs) / 1000
      rounds.push({
        statementsPerSecond: (after.statementCount - before.statementCount) / seconds,
        connectionsPerNode: after.connectionCount,
        corePercent: (after.cpuUs - before.cpuUs) / seconds / 10_000,
      })
    }
    const system = `${partitionCount} partitions`
    const finding = { case: `idle, ${placement}`, system, version: manifest.version, ours: true }
    addRounds(report, finding, rounds)
  }
  console.log(`target ${report.name}, idle: at most 25 statementsPerSecond`)
}

/** Returns a function that reads the counters. The connections are those of the node with most. */
async function startIdleNodes(stack: AsyncDisposableStack, placement: Placement) {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-idle-')))
  const { url, port } = stack.adopt(await startPostgres({ args: ['--fsync=on'] }), (one) =>
    one.stop(),
  )
  let statementCount = 0
  const filterRequest = watchStatements(url, () => statementCount++)
  const nodes: { process: NodeProcess; countConnections(): number }[] = []
  while (nodes.length < nodeCount) {
    const relay = await startRelay(stack, port, { filterRequest })
    const process = await startProcess(new URL('node-process.ts', import.meta.url), [
      join(path, String(nodes.length)),
      `--journal=${url.replace(`:${port}/`, `:${relay.port}/`)}`,
      `--partitions=${partitionCount}`,
      `--cluster.port=${await freePort()}`,
      ...(placement === 'load' ? ['--partition.placement=load'] : []),
    ])
    stack.defer(() => process.stop())
    const countConnections = () => relay.connections.filter((one) => !one.client.closed).length
    nodes.push({ process, countConnections })
    await until(() =>
      isPlaced(process, Math.min(nodes.length, leadingCounts[placement]), nodes.length > 1),
    )
  }
  return async () => {
    const cpuTimesUs = await Promise.all(nodes.map(({ process }) => process.cpuUs()))
    return {
      atMs: performance.now(),
      statementCount,
      connectionCount: Math.max(...nodes.map((one) => one.countConnections())),
      cpuUs: cpuTimesUs.reduce((sum, one) => sum + one),
    }
  }
}

async function isPlaced(node: NodeProcess, leadingCount: number, needsStandbys: boolean) {
  const response = await fetch(`${node.ready as string}/api/v1/partition/partitions`)
  const { items } = (await response.json()) as {
    items: readonly { leader: string; standby: string; share: number }[]
  }
  if (!response.ok || items.filter((one) => one.leader && one.share).length < partitionCount)
    return false
  if (needsStandbys && items.slice(1).some(({ standby }) => standby === '')) return false
  const counts = Array.from(
    Map.groupBy(items, ({ leader }) => leader).values(),
    (one) => one.length,
  )
  return counts.length === leadingCount && Math.max(...counts) - Math.min(...counts) <= 1
}
