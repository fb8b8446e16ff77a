/**
 * Compares one partition with six, on three nodes with PostgreSQL and 64 operations in flight. The
 * case `given-ids` also has 1,024. The two clusters take turns, so each has its own database server
 * and application. See bench/README.md.
 */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { casesOf, createReport, type BenchOptions, type Report, type Row } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import manifest from '../package.json' with { type: 'json' }
import { startCluster, type Cluster, type Operation, type Turn } from './partitions/cluster.ts'
import { limitCpu } from './partitions/cpu-quota.ts'

const usualCases = ['workflows', 'quota', 'operations', 'given-ids']
const coreShare = 0.25
const fullPlan = { warmUpMs: 25_000, otherWarmUpMs: 4000, turnMs: 3000, roundCount: 5 }
const quickPlan = { warmUpMs: 1000, otherWarmUpMs: 300, turnMs: 700, roundCount: 1 }
const otherRoundCount = 3
const otherOperations: Readonly<Record<string, readonly Operation[]>> = {
  operations: ['saga', 'job'],
  'given-ids': ['given ids', 'given ids, 1,024 in flight'],
}

interface Comparison {
  readonly report: Report
  /** With one partition, and with six. */
  readonly clusters: readonly Cluster[]
  readonly plan: typeof fullPlan
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const cases = casesOf(options, [...usualCases, 'profile'], usualCases)
  const report = createReport('partitions', options)
  const plan = options.quick ? quickPlan : fullPlan
  await using stack = new AsyncDisposableStack()
  const clusters = [await startCluster(stack, 1), await startCluster(stack, 6)]
  const comparison = { report, clusters, plan }
  for (const cluster of clusters) await cluster.runTurn('workflow', plan.warmUpMs)
  if (cases.includes('workflows') || cases.includes('operations')) {
    await compareCosts(comparison, 'workflow')
    printTarget(report, 'workflow, busiest node', 'cpuUsPerOp', 'at most 0.5')
    printTarget(report, 'workflow, all nodes', 'cpuUsPerOp', 'at most 1.4')
  }
  if (cases.includes('quota')) await compareUnderQuota(comparison)
  if (cases.includes('profile')) await writeProfiles(comparison)
  const otherPlan = { ...plan, roundCount: Math.min(plan.roundCount, otherRoundCount) }
  for (const operation of cases.flatMap((name) => otherOperations[name] ?? [])) {
    for (const cluster of clusters) await cluster.runTurn(operation, plan.otherWarmUpMs)
    await compareCosts({ ...comparison, plan: otherPlan }, operation)
  }
  return report.rows()
}

function takeTurns({ clusters, plan }: Comparison, operation: Operation) {
  return inCountedTurns(clusters, plan.roundCount, (one) => one.runTurn(operation, plan.turnMs))
}

function describe({ name, partitionCount }: Cluster, title: string) {
  return { case: title, system: name, version: manifest.version, ours: partitionCount > 1 }
}

function figuresOfNodes({ opsPerSecond, nodesUs }: Turn) {
  return { opsPerSecond, cpuUsPerOp: nodesUs.reduce((sum, one) => sum + one) }
}

async function compareCosts(comparison: Comparison, operation: Operation): Promise<void> {
  const all = await takeTurns(comparison, operation)
  const parts = {
    'busiest node': ({ nodesUs }: Turn) => ({ cpuUsPerOp: Math.max(...nodesUs) }),
    'all nodes': figuresOfNodes,
    database: ({ databaseUs }: Turn) => ({ cpuUsPerOp: databaseUs }),
    application: ({ applicationUs }: Turn) => ({ cpuUsPerOp: applicationUs }),
  }
  for (const [part, figuresOf] of Object.entries(parts)) {
    for (const [cluster, turns] of all)
      addRounds(comparison.report, describe(cluster, `${operation}, ${part}`), turns.map(figuresOf))
  }
}

async function compareUnderQuota(comparison: Comparison): Promise<void> {
  const { report, clusters } = comparison
  const title = 'workflow, a quarter of a core'
  using quota = limitCpu(
    clusters.flatMap(({ nodes }) => nodes.map(({ pid }) => pid)),
    coreShare,
  )
  console.log(`quota ${report.name}: each node has ${quota.description}`)
  for (const [cluster, turns] of await takeTurns(comparison, 'workflow')) {
    // The busiest node's share shows whether the quota was what limited the rate.
    const rounds = turns.map((turn) => ({
      ...figuresOfNodes(turn),
      corePercent: (Math.max(...turn.nodesUs) * turn.opsPerSecond) / 10_000,
    }))
    addRounds(report, describe(cluster, title), rounds)
  }
  printTarget(report, title, 'opsPerSecond', 'at least 1.8')
}

async function writeProfiles({ clusters, plan }: Comparison): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'settee-profiles-'))
  for (const { partitionCount, nodes, application, runTurn } of clusters) {
    const processes = [...nodes, application]
    for (const one of processes) await one.ask('startProfile')
    const { count } = await runTurn('workflow', 2 * plan.turnMs)
    for (const [i, one] of processes.entries()) {
      const name = one === application ? 'application' : `node-${i + 1}`
      const file = join(folder, `partitions-${partitionCount}-${name}.cpuprofile`)
      await one.ask('writeProfile', file)
      console.log(`profile of ${count} workflows: ${file}`)
    }
  }
}

function printTarget(report: Report, title: string, metric: Row['metric'], target: string): void {
  const [one, six] = report.rows().filter((row) => row.case === title && row.metric === metric)
  const ratio = (six!.value / one!.value).toFixed(2)
  console.log(`target ${report.name}, ${title}: ${ratio} times the ${metric} of one; ${target}`)
}
