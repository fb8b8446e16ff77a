/** How far nodes without a folder detect lost commits: the table in docs/reference/deployment/options.md. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { createApp, defineModule } from '@settee/boot'
import { sharePostgres } from '@settee/databases/shared'
import { until } from '@settee/test-support/until'
import { cluster } from '../src/module.ts'
import type { Node } from '../src/server/node.ts'
import { TestCluster } from './support/test-cluster.ts'
import { JournalFixture } from './support/fixture.ts'

const database = await sharePostgres()
after(() => database.stop())

const lost = { code: 'SETTEE_CLUSTER_COMMITS_LOST' }
const otherJournal = { code: 'SETTEE_CLUSTER_OTHER_JOURNAL' }

/** Starts a leader, and commits three batches. */
async function arrange(t: TestContext) {
  let whileAway: (() => Promise<unknown>) | undefined
  // Modules stop in reverse order, so this one stops when the node has left the journal.
  const create = () => ({
    stop: async () => {
      await whileAway?.()
    },
  })
  const app = createApp({ name: 'node' }).use([
    defineModule({ name: 'first', summary: '', create }),
    cluster,
  ])
  const fixture = new JournalFixture(database.url)
  t.after(() => fixture.disposeAsync())
  const sql = await fixture.sql()
  const nodes = fixture.use(new TestCluster(database.url, app))
  const own = `cluster = '${nodes.name}'`
  /** Replaces the process of a node. */
  const start = async (index: number, settings = {}) =>
    (await nodes.start(index, { data: '', ...settings })).context.cluster as Node
  const leader = await start(0)
  const commit = (node = leader) => new Promise((resolve) => node.journals.confirm(resolve))
  for (let i = 0; i < 3; i++) await commit()
  return {
    leader,
    start,
    commit,
    /** Runs `fault` whenever a node has stopped. */
    whenAway: (fault: typeof whileAway) => void (whileAway = fault),
    loseCommits: () =>
      sql(`UPDATE settee_lease SET acknowledged = 1 WHERE ${own};
        DELETE FROM settee_batch WHERE ${own} AND number > 1`),
    empty: () =>
      sql(`DELETE FROM settee_lease WHERE ${own}; DELETE FROM settee_batch WHERE ${own}`),
    async assertExit(this: void, expected: { code: string }) {
      const { code } = (await until(() => nodes.failures.shift())) as { code?: string }
      assert.equal(code, expected.code)
    },
  }
}

test('a running leader records the loss, so that its replacement refuses to start too', async (t) => {
  const { start, commit, loseCommits, assertExit } = await arrange(t)
  await loseCommits()
  assert.ok((await commit()) instanceof Error)
  await assertExit(lost)
  await assert.rejects(start(0), lost)
  assert.equal(await commit(await start(0, { 'cluster.accept-loss': '1' })), undefined)
})

test('only the node that accepts a loss tells its streams of it', async (t) => {
  const { leader, start, commit, loseCommits, assertExit } = await arrange(t)
  const followsLoss = (node) => node.journals.journal('tx').followsLoss
  assert.equal(followsLoss(leader), false)
  await loseCommits()
  await commit()
  await assertExit(lost)
  assert.equal(followsLoss(await start(0, { 'cluster.accept-loss': '1' })), true)
  assert.equal(followsLoss(await start(0)), false)
})

test('a follower detects the loss if the leader has died with the database', async (t) => {
  const { leader, start, loseCommits, assertExit } = await arrange(t)
  const follower = await start(1)
  await until(() => follower.journals.batch > 1)
  leader.journals.end(Object.assign(new Error('killed'), { code: 'KILLED' }))
  await assertExit({ code: 'KILLED' })
  await loseCommits()
  await assertExit(lost)
  await assert.rejects(start(0), lost)
})

for (const [fault, expected] of [
  ['loseCommits', lost],
  ['empty', otherJournal],
] as const) {
  test(`a node that starts over in its process remembers the journal: ${expected.code}`, async (t) => {
    const scenario = await arrange(t)
    scenario.whenAway(scenario[fault])
    scenario.leader.stepDown()
    await scenario.assertExit(expected)
  })
}

test('a loss is not detected if no process outlives it', async (t) => {
  const { start, whenAway, loseCommits } = await arrange(t)
  whenAway(loseCommits)
  const { journals } = await start(0, { 'cluster.require-journal': 'true' })
  assert.deepEqual([journals.batch, journals.isCurrent], [1, true])
})

test('an emptied database stops a running node, and with --cluster.require-journal every later one', async (t) => {
  const { start, commit, empty, assertExit } = await arrange(t)
  await empty()
  assert.ok((await commit()) instanceof Error)
  await assertExit({ code: 'SETTEE_CLUSTER_CORRUPT' })
  for (const index of [0, 1])
    await assert.rejects(start(index, { 'cluster.require-journal': 'true' }), otherJournal)
  assert.equal((await start(0)).journals.batch, 0)
})
