/**
 * Compares one partition with six in both placements, on three nodes with PostgreSQL. The
 * application passes its own ids. The clusters take turns, so each has its own database server and
 * application. See bench/README.md.
 */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { casesOf, createReport, type BenchOptions, type Report, type Row } from '@settee/bench'
import { addRounds, inCountedTurns } from '@settee/bench/rounds'
import manifest from '../package.json' with { type: 'json' }
import { startCluster, type Cluster, type Operation, type Turn } from './partitions/cluster.ts'
import { limitCpu } from './partitions/cpu-quota.ts'
import { measureIdle } from './partitions/idle.ts'

const coreShare = 0.25
const fullPlan = { warmUpMs: 22_000, turnMs: 4000, roundCount: 5 }
const quickPlan = { warmUpMs: 1000, turnMs: 700, roundCount: 1 }
/** How long a cluster under the quota may take to spread its partitions. */
const maxSpreadMs = 30_000

interface Comparison {
  readonly report: Report
  /** The first has one partition. */
  readonly clusters: readonly Cluster[]
  readonly plan: typeof fullPlan
}

const comparisons: Readonly<Record<string, (comparison: Comparison) => Promise<void>>> = {
  async workflows(comparison) {
    await compareCosts(comparison, 'workflow')
    printTarget(comparison.report, 'workflow, all nodes', 'cpuUsPerOp', 'at most 1.25')
  },
  quota: compareUnderQuota,
  async operations({ plan, ...rest }) {
    const roundCount = Math.min(plan.roundCount, 3)
    const shorter = { warmUpMs: plan.warmUpMs / 2, turnMs: 0.75 * plan.turnMs, roundCount }
    for (const one of ['saga', 'job'] as const) await compareCosts({ ...rest, plan: shorter }, one)
  },
  profile: writeProfiles,
}
const usualCases = ['workflows', 'quota', 'operations', 'idle']

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('partitions', options)
  for (const name of casesOf(options, [...usualCases, 'profile'], usualCases)) {
    if (name === 'idle') {
      await measureIdle(report, options)
      continue
    }
    // A case must not inherit the placement that the load of another has caused.
    await using stack = new AsyncDisposableStack()
    const clusters = [
      await startCluster(stack, 1, 'even'),
      await startCluster(stack, 6, 'even'),
      await startCluster(stack, 6, 'load'),
    ]
    await comparisons[name]!({ report, clusters, plan: options.quick ? quickPlan : fullPlan })
  }
  return report.rows()
}

async function warmUp({ clusters, plan }: Comparison, operation: Operation): Promise<void> {
  for (const cluster of clusters) await cluster.runLoad(operation, plan.warmUpMs)
}

async function takeTurns({ report, clusters, plan }: Comparison, operation: Operation) {
  const { roundCount, turnMs } = plan
  const all = await inCountedTurns(clusters, roundCount, (one) => one.runTurn(operation, turnMs))
  for (const [{ name }, turns] of all.slice(1)) {
    const states = turns.map((one) => `${one.leadingCount} at ${Math.round(100 * one.cpuShare)} %`)
    console.log(`leading nodes ${report.name}, ${operation}: ${name}: ${states.join(', ')}`)
  }
  return all
}

function describe({ name, placement }: Cluster, title: string) {
  return { case: title, system: name, version: manifest.version, ours: placement === 'load' }
}

function figuresOfNodes({ opsPerSecond, nodesUs, flushesPerOp }: Turn) {
  return { opsPerSecond, cpuUsPerOp: nodesUs.reduce((sum, one) => sum + one), flushesPerOp }
}

async function compareCosts(comparison: Comparison, operation: Operation): Promise<void> {
  await warmUp(comparison, operation)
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
  const { report, clusters, plan } = comparison
  const operation = 'workflow, 1,024 in flight'
  const title = `${operation}, a quarter of a core`
  // A node compiles the code of a leader only while it leads, so the moves precede the warm-up.
  await spreadByLoad(clusters.at(-1)!, operation)
  await warmUp({ ...comparison, plan: { ...plan, warmUpMs: 0.75 * plan.warmUpMs } }, operation)
  using quota = limitNodes(clusters)
  console.log(`quota ${report.name}: each node has ${quota.description}`)
  for (const [cluster, turns] of await takeTurns(comparison, operation))
    addRounds(report, describe(cluster, title), turns.map(figuresOfNodes))
  printTarget(report, title, 'opsPerSecond', 'at least 1.8')
}

function limitNodes(clusters: readonly Cluster[]) {
  const pids = clusters.flatMap(({ nodes }) => nodes.map(({ pid }) => pid))
  return limitCpu(pids, coreShare)
}

async function spreadByLoad(cluster: Cluster, operation: Operation): Promise<void> {
  using _quota = limitNodes([cluster])
  const startMs = performance.now()
  let leadingCount = 1
  while (leadingCount < cluster.nodes.length && performance.now() < startMs + maxSpreadMs)
    leadingCount = (await cluster.runLoad(operation, 2000)).leadingCount
  const seconds = Math.round((performance.now() - startMs) / 1000)
  console.log(`${cluster.name}: ${leadingCount} nodes lead after ${seconds} s under the quota`)
}

async function writeProfiles(comparison: Comparison): Promise<void> {
  await warmUp(comparison, 'workflow')
  const folder = await mkdtemp(join(tmpdir(), 'settee-profiles-'))
  for (const { partitionCount, placement, nodes, application, runTurn } of comparison.clusters) {
    const processes = [...nodes, application]
    for (const one of processes) await one.ask('startProfile')
    const { count } = await runTurn('workflow', 2 * comparison.plan.turnMs)
    for (const [i, one] of processes.entries()) {
      const name = one === application ? 'application' : `node-${i + 1}`
      const file = join(folder, `partitions-${partitionCount}-${placement}-${name}.cpuprofile`)
      await one.ask('writeProfile', file)
      console.log(`profile of ${count} workflows: ${file}`)
    }
  }
}

function printTarget(report: Report, title: string, metric: Row['metric'], target: string): void {
  const [one, ...others] = report
    .rows()
    .filter((row) => row.case === title && row.metric === metric)
  for (const { system, value } of others) {
    const result = `${(value / one!.value).toFixed(2)} times the ${metric} of one`
    console.log(`target ${report.name}, ${title}: ${system}: ${result}; ${target}`)
  }
}
