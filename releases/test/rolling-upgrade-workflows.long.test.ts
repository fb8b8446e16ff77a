/** Three nodes with partitions, and then their applications, are upgraded while workflows are open. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import pg from 'pg'
import { createApp, workflows } from 'settee'
import { checkOut } from '../src/checkout.ts'
import { createDatabase, withPool } from '../src/data/postgres.ts'
import { eventually } from '../src/processes.ts'
import { readLastRelease } from '../src/published.ts'
import { createTemporaryFolder, currentVersion, rootDirectory } from '../src/releases.ts'
import { forkApplication, type Application } from '../src/rolling/application.ts'
import { createTables } from '../src/rolling/audit.ts'
import { Nodes } from '../src/rolling/nodes.ts'
import {
  countStatements,
  createPaymentTables,
  findPaymentViolations,
} from '../src/rolling/payment-audit.ts'
import {
  approved,
  definePayments,
  heldIdsOf,
  scenarios,
  type Scenario,
} from '../src/rolling/payments.ts'

const partitionCount = 6
/** Payments whose last step each worker must run in every stage. */
const paymentsPerStage = 5

/** The status of a held payment. */
const heldStatuses: Record<Scenario, RegExp> = {
  sleeping: /"running".*sleep/,
  dormant: /"running".*sleep/,
  waiting: /"running".*"awaitedEvents":\["approved"\]/,
  stepping: /"running".*"credit#1"/,
  compensating: /"running".*"debit#1!undo"/,
}

async function startCluster(stack: AsyncDisposableStack, root: string) {
  const folder = stack.use(createTemporaryFolder()).path
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const journalUrl = await createDatabase(postgres.url, 'rolling_journal')
  const bankUrl = await createDatabase(postgres.url, 'rolling_bank')
  const bank = stack.adopt(new pg.Pool({ connectionString: bankUrl }), (pool) => pool.end())
  await createTables(bank)
  await createPaymentTables(bank)
  const nodes = stack.use(new Nodes([`--partitions=${partitionCount}`, '--job.evict-after=1s']))
  await nodes.start(root, folder, journalUrl)
  await waitForPartitions(nodes)
  const argv = [`--url=${nodes.urls}`, '--log.level=off']
  const app = stack.adopt(await createApp({ name: 'audit' }).start({ argv }), (one) => one.stop())
  const workers = new Map<string, Application>()
  function startWorker(checkout: string, name: string, ...mode: string[]): void {
    const args = [name, nodes.urls, bankUrl, ...mode]
    workers.set(name, stack.use(forkApplication(checkout, 'payment-process.ts', args, folder)))
  }
  const { payment } = definePayments(bank, 'audit')
  const client = workflows(app.context)
  return { nodes, journalUrl, bank, client, payment, workers, startWorker }
}
type Cluster = Awaited<ReturnType<typeof startCluster>>

/** Every node must lead partitions, so that the workflows of a mixed cluster meet both releases. */
function waitForPartitions(nodes: Nodes): Promise<void> {
  return eventually(async () => {
    const { items } = await nodes.api<{ items: { leader: string }[] }>('GET /partition/partitions')
    const counts = nodes.all.map(
      (one) => items.filter(({ leader }) => leader === one.address).length,
    )
    assert.deepEqual(counts, [2, 2, 2])
  })
}

async function checkHeldPayments({ client, payment, nodes, journalUrl }: Cluster): Promise<void> {
  for (const scenario of scenarios) {
    const check = async (id: string) =>
      assert.match(JSON.stringify(await client.status(payment, id)), heldStatuses[scenario])
    await Promise.all(heldIdsOf(scenario).map((id) => eventually(() => check(id))))
  }
  const { leader } = await nodes.waitUntilHealthy()
  const idleCount = heldIdsOf('dormant').length + heldIdsOf('waiting').length
  await eventually(async () => {
    const metrics = await (await fetch(`${leader.server.url}/metrics`)).text()
    const evictedCount = Number(/^settee_job_evicted_firings (\d+)/m.exec(metrics)?.[1])
    assert.ok(evictedCount >= idleCount, `only ${evictedCount} workflows are evicted`)
    // The firing numbers of partition n begin at n * 10^12.
    const sql = 'SELECT DISTINCT owner / 1000000000000 FROM settee_row'
    assert.equal((await withPool(journalUrl, (pool) => pool.query(sql))).rowCount, partitionCount)
  })
}

/** Lets the load run while the nodes have these versions. */
async function runStage(cluster: Cluster, versions: readonly string[]): Promise<void> {
  const { nodes, bank } = cluster
  assert.deepEqual((await nodes.waitUntilHealthy()).versions.toSorted(), versions.toSorted())
  await waitForPartitions(nodes)
  const names = [...cluster.workers.keys()]
  const count = () => Promise.all(names.map((one) => countStatements(bank, one)))
  // The scheduler prefers the least busy worker. Held statements fill that one, until the worker
  // with the held payments gets runs too.
  await bank.query(`INSERT INTO hold VALUES ('statement')`)
  const before = await count()
  await eventually(async () => {
    const gains = (await count()).map((total, i) => total - before[i]!)
    const counts = names.map((one, i) => `${one}: ${gains[i]}`).join(', ')
    assert.ok(Math.min(...gains) >= paymentsPerStage, `too few statements (${counts})`)
  })
  await bank.query(`DELETE FROM hold WHERE kind = 'statement'`)
  await checkHeldPayments(cluster)
  console.log(`nodes ${versions.join(' ')}, workers ${names.join(' ')}`)
}

async function stopWorker({ workers }: Cluster, name: string, signal: NodeJS.Signals) {
  const worker = workers.get(name)!
  workers.delete(name)
  await worker.endLoad()
  return worker.stop(signal)
}

async function releaseHeldPayments({ bank, client, payment }: Cluster): Promise<void> {
  await bank.query('DELETE FROM hold')
  for (const id of heldIdsOf('waiting')) await client.signal(payment, id, approved, 'ada')
  for (const id of heldIdsOf('dormant')) await client.cancel(payment, id)
}

async function audit({ bank, client, payment }: Cluster): Promise<void> {
  const { rows } = await bank.query<{ id: string; scenario: Scenario }>('SELECT * FROM payments')
  for (const { id, scenario } of rows) {
    const found = await client.status(payment, id, { waitMs: 90_000 })
    const ends: Partial<Record<Scenario, string>> = {
      dormant: 'cancelled',
      compensating: 'compensated',
      waiting: `ada ${id}`,
    }
    const end = found.status === 'succeeded' ? found.result : found.status
    assert.deepEqual([id, end, found.problem], [id, ends[scenario] ?? scenario, undefined])
  }
  assert.deepEqual(await findPaymentViolations(bank), [])
  console.log(`audited ${rows.length} payments`)
}

const { name: old, commit } = readLastRelease()

test(`open workflows in partitions go from ${old} to the working tree, with each effect once`, async () => {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut(commit)).path
  const cluster = await startCluster(stack, previous)
  const { nodes, workers, startWorker } = cluster
  startWorker(previous, 'old1', 'hold')
  await checkHeldPayments(cluster)
  startWorker(previous, 'old2')
  const versions = [old, old, old]
  await runStage(cluster, versions)

  const { leader } = await nodes.waitUntilHealthy()
  for (const [i, node] of [...nodes.all.filter((one) => one !== leader), leader].entries()) {
    await nodes.replace(node, rootDirectory)
    versions[i] = currentVersion()
    await runStage(cluster, versions)
  }

  // One worker aborts its held steps, and the other is killed in them.
  assert.equal(await stopWorker(cluster, 'old1', 'SIGTERM'), 0)
  startWorker(rootDirectory, 'new1')
  await runStage(cluster, versions)
  await stopWorker(cluster, 'old2', 'SIGKILL')
  startWorker(rootDirectory, 'new2')
  await runStage(cluster, versions)

  await releaseHeldPayments(cluster)
  await Promise.all(workers.values().map(({ endLoad }) => endLoad()))
  await audit(cluster)
})

test('the audit reports lost, doubled, unknown and restarted payments', async (t) => {
  const postgres = await startPostgres()
  t.after(() => postgres.stop())
  await withPool(postgres.url, async (pool) => {
    await createPaymentTables(pool)
    await pool.query(`
      INSERT INTO payments VALUES ('lost', 'waiting'), ('doubled', 'dormant'), ('restarted', 'dormant');
      INSERT INTO payment_effects VALUES ('unknown', 'debit', 'a'),
        ('doubled', 'debit', 'a'), ('doubled', 'refund', 'a'), ('doubled', 'refund', 'a'),
        ('restarted', 'debit', 'a'), ('restarted', 'refund', 'b')`)
    assert.deepEqual(await findPaymentViolations(pool), [
      'not each effect of a payment once: doubled debit refund refund',
      'not each effect of a payment once: lost',
      'not each effect of a payment once: unknown debit',
      'a recorded step that ran again: restarted',
    ])
  })
})
