/** Busy applications of both releases share rows while a cluster with partitions has a node of 0.3.0. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { forkNode } from '@settee/test-support/process'
import { createTx } from '@settee/tx'
import type { InternalResourceHost } from '@settee/tx/internal/resource'
import pg from 'pg'
import { checkOut } from '../src/checkout.ts'
import { createDatabase } from '../src/data/postgres.ts'
import { createApi, environmentWith, eventually, startControlPlane } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'
import {
  countEffects,
  createTables,
  describeOutcomes,
  findViolations,
} from '../src/rolling/audit.ts'
import { Nodes, type ClusterNode } from '../src/rolling/nodes.ts'

const transfersPerStage = 20
const noShortcuts = { reserves: false, locksFirst: false }

/** Runs bursts of transactions through a node, and reports which shortcuts they got. */
async function findShortcuts({ server }: ClusterNode): Promise<typeof noShortcuts> {
  const tx = createTx({ applicationId: 'probe', address: server.addressOf('tx') })
  const found = { ...noShortcuts }
  async function runLane(): Promise<void> {
    for (let i = 0; i < 4; i++) {
      let hasStarted = false
      const run = tx.run({ name: 'probe' }, () => {
        hasStarted = true
        found.locksFirst ||= (tx.resources as InternalResourceHost).canWithdraw!(tx.currentXid()!)
      })
      await Promise.resolve()
      found.reserves ||= hasStarted
      await run
    }
  }
  await Promise.all(Array.from({ length: 16 }, runLane)).finally(() => tx.close())
  return found
}

/** Kills the other two nodes, and starts them again when `survivor` leads. */
async function failOverTo(survivor: ClusterNode, others: readonly ClusterNode[]): Promise<void> {
  await Promise.all(others.map(({ server }) => server.stop('SIGKILL')))
  const api = createApi(survivor.server.url)
  await eventually(async () => {
    const { nodes } = await api<{ nodes: Record<string, string>[] }>('GET /cluster/nodes')
    assert.equal(nodes.find(({ role }) => role === 'leader')?.['address'], survivor.address)
  })
  await Promise.all(others.map(async (node) => (node.server = await startControlPlane(node.args))))
}

async function audit(nodes: Nodes, bank: pg.Pool): Promise<void> {
  const { counts } = await nodes.api<{ counts: Record<string, number> }>('GET /tx/overview')
  const { activeCount, retryingCount, failedCount, lockCount } = counts
  assert.deepEqual([activeCount, retryingCount, failedCount, lockCount], [0, 0, 0, 0])
  assert.deepEqual(await findViolations(bank), [])
}

test('xids are reserved and statements lock first only when the last node of 0.3.0 is upgraded', async () => {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut(readReleaseCommits().get('0.3.0')!)).path
  const folder = stack.use(createTemporaryFolder()).path
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const bankUrl = await createDatabase(postgres.url, 'mixed_bank')
  const bank = stack.adopt(new pg.Pool({ connectionString: bankUrl }), (pool) => pool.end())
  await createTables(bank)
  const nodes = stack.use(new Nodes())
  await nodes.start(previous, folder, await createDatabase(postgres.url, 'mixed_journal'))
  await eventually(() => nodes.api('POST /partition/grow', { by: 'ada', count: 3 }))
  const { leader: oldNode } = await nodes.waitUntilHealthy()
  const newNodes = nodes.all.filter((node) => node !== oldNode)
  await Promise.all(newNodes.map((node) => nodes.replace(node, rootDirectory)))
  const applications = Object.entries({ old: previous, new: rootDirectory }).map(([name, root]) => {
    const script = join(root, 'releases', 'src', 'rolling', 'application-process.ts')
    const env = environmentWith({ SETTEE_CONFIG_COPY_DIR: folder })
    return forkNode(stack, [script, name, nodes.urls, bankUrl], { env })
  })

  async function runStage(name: string, leaders: readonly ClusterNode[]): Promise<void> {
    assert.ok(leaders.includes((await nodes.waitUntilHealthy()).leader), name)
    const advance = async (pattern: string): Promise<void> => {
      const count = () => countEffects(bank, 'transfer', pattern)
      const goal = (await count()) + transfersPerStage
      await eventually(async () => assert.ok((await count()) >= goal, `${name}: ${pattern}`))
    }
    await Promise.all(['%-old-%', '%-new-%'].map(advance))
    console.log(`${name}: ${await describeOutcomes(bank)}`)
  }

  await runStage('0.3.0 leads', [oldNode])
  assert.deepEqual(await findShortcuts(newNodes[0]!), noShortcuts)

  // A node that has crashed must be able to come back.
  await oldNode.server.stop('SIGKILL')
  assert.deepEqual(await eventually(() => findShortcuts(newNodes[0]!)), noShortcuts)
  oldNode.server = await startControlPlane(oldNode.args, { root: previous })
  await runStage('0.3.0 follows', newNodes)
  assert.deepEqual(await findShortcuts(oldNode), noShortcuts)

  await failOverTo(oldNode, newNodes)
  await runStage('0.3.0 has taken over', [oldNode])

  await nodes.replace(oldNode, rootDirectory)
  await eventually(async () =>
    assert.deepEqual(await findShortcuts(oldNode), { reserves: true, locksFirst: true }),
  )
  await runStage('all nodes are upgraded', newNodes)
  const lockingFirst = 'SELECT FROM pg_stat_activity WHERE query LIKE $1'
  await eventually(async () =>
    assert.ok((await bank.query(lockingFirst, ['%"settee:ctid"%SKIP LOCKED%'])).rowCount),
  )

  for (const { child } of applications) child.send('end')
  await Promise.all(applications.map((application) => application.nextMessage()))
  await eventually(() => audit(nodes, bank))
})
