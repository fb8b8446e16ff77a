/** Three nodes go from the last release to the working tree, one at a time and under load. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import pg from 'pg'
import { checkOut } from '../src/checkout.ts'
import { createDatabase, findCheckpoint } from '../src/data/postgres.ts'
import { eventually } from '../src/processes.ts'
import { readLastRelease } from '../src/published.ts'
import { createTemporaryFolder, currentVersion, rootDirectory } from '../src/releases.ts'
import { forkApplication } from '../src/rolling/application.ts'
import {
  countEffects,
  createTables,
  describeOutcomes,
  findViolations,
} from '../src/rolling/audit.ts'
import { createRaftUrl, Nodes } from '../src/rolling/nodes.ts'

/** Effects of each kind that every stage must see. */
const effectsPerStage = 50
const stageLimitMs = 300_000

const lastRelease = readLastRelease()

for (const engine of ['PostgreSQL', 'Raft']) {
  test(`three nodes on ${engine} go from ${lastRelease.name} to the working tree, and lose or double nothing`, () =>
    upgrade(engine === 'Raft'))
}

async function upgrade(isRaft: boolean): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut(lastRelease.commit)).path
  const old = lastRelease.name
  const now = currentVersion()
  assert.notEqual(old, now)
  const folder = stack.use(createTemporaryFolder()).path
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const journalUrl = await (isRaft
    ? createRaftUrl()
    : createDatabase(postgres.url, 'rolling_journal'))
  const bankUrl = await createDatabase(postgres.url, 'rolling_bank')
  const bank = stack.adopt(new pg.Pool({ connectionString: bankUrl }), (pool) => pool.end())
  await createTables(bank)
  const nodes = stack.use(new Nodes())
  await nodes.start(previous, folder, journalUrl)

  /** Starts the load with the packages of `root`, and returns the function that ends the load. */
  function startApplication(root: string, name: string): () => Promise<void> {
    const args = [name, nodes.urls, bankUrl]
    return stack.use(forkApplication(root, 'application-process.ts', args, folder)).endLoad
  }

  /** Lets the load run while the leader and the two followers have these versions. */
  async function runStage(leader: string, followers: string[], idPattern = '%'): Promise<void> {
    const expected = [leader, ...followers.toSorted()]
    assert.deepEqual((await nodes.waitUntilHealthy()).versions, expected)
    const kinds = ['transfer', 'message', 'job']
    const count = () => Promise.all(kinds.map((kind) => countEffects(bank, kind, idPattern)))
    const before = await count()
    await eventually(async () => {
      const gains = (await count()).map((total, i) => total - before[i]!)
      assert.ok(Math.min(...gains) >= effectsPerStage, `the load has stalled at ${gains.join()}`)
    }, stageLimitMs)
    assert.deepEqual((await nodes.waitUntilHealthy()).versions, expected)
    console.log(
      `leader ${leader}, followers ${followers.join(' ')}: ${await describeOutcomes(bank)}`,
    )
  }

  const endOldLoad = startApplication(previous, 'old')
  await runStage(old, [old, old])
  // An application may be upgraded before the control plane.
  const endEarlyLoad = startApplication(rootDirectory, 'early')
  await runStage(old, [old, old], '%-early-%')
  await endEarlyLoad()
  const { leader } = await nodes.waitUntilHealthy()
  const first = nodes.all.find((node) => node !== leader)!
  await nodes.replace(first, rootDirectory)
  await runStage(old, [old, now])

  // A failover can make a new node the leader early. Old nodes must then follow it, start from its
  // checkpoint, and lead again.
  await nodes.moveLeadTo(first, previous)
  // Only a database shows its checkpoints.
  const checkpoint = isRaft ? undefined : await findCheckpoint(journalUrl)
  await runStage(now, [old, old])
  if (checkpoint !== undefined) {
    await eventually(
      async () => assert.ok((await findCheckpoint(journalUrl)) > checkpoint),
      stageLimitMs,
    )
  }
  await nodes.replace(leader, previous)

  // The second follower comes back from this handover with the new release.
  await nodes.moveLeadTo(leader, rootDirectory)
  await runStage(old, [now, now])
  await nodes.replace(leader, rootDirectory)
  await runStage(now, [now, now])

  const endNewLoad = startApplication(rootDirectory, 'new')
  await endOldLoad()
  await runStage(now, [now, now], '%-new-%')
  await endNewLoad()

  await eventually(async () => {
    const { counts } = await nodes.api<{ counts: Record<string, number> }>('GET /tx/overview')
    const { activeCount, retryingCount, failedCount, lockCount } = counts
    assert.deepEqual([activeCount, retryingCount, failedCount, lockCount], [0, 0, 0, 0])
    assert.deepEqual(await findViolations(bank), [])
    // The barrier would hide a message that the queue has stored twice.
    const { messageTotal } = await nodes.api<{ messageTotal: number }>('GET /mq/topics/transfers')
    assert.equal(messageTotal, await countEffects(bank, 'message'))
  })
}
