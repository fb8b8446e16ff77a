/** The coordinator on several nodes over a real PostgreSQL. */
import assert from 'node:assert/strict'
import { after, afterEach, test } from 'node:test'
import { createApp, type App, type RunningApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { systemClock, type Clock } from '@settee/kit'
import { tx } from '../src/module.ts'
import { BranchType } from '../src/protocol/index.ts'
import { cleanUpAll, connectClient, stockResource } from './support/server/clients.ts'
import type { CleanUps, ClientOptions, TestClient } from './support/server/clients.ts'

const database = await sharePostgres()
const cleanUps: CleanUps = []
afterEach(() => cleanUpAll(cleanUps))
after(() => database.stop())

const hourMs = 3_600_000
const stock = { resourceIds: stockResource }
const addressOf = ({ listeners }: RunningApp): string =>
  listeners.find(({ name }) => name === 'tx')!.address

/** @param skewsMs how far the wall clock of each node is ahead, in the order of their starts. */
function createNodes(...skewsMs: number[]): TestCluster {
  const app = createApp({ name: 'nodes' }).use(cluster).use(tx)
  const start: App['start'] = (options) => {
    const skewMs = skewsMs.shift() ?? 0
    const clock: Clock = { ...systemClock, now: () => systemClock.now() + skewMs }
    return app.start({ ...options, clock })
  }
  const nodes = new TestCluster(database.url, { settings: app.settings, start } as App)
  cleanUps.push(() => nodes[Symbol.asyncDispose]())
  return nodes
}

async function connect(node: RunningApp, options?: ClientOptions): Promise<TestClient> {
  const client = await connectClient(addressOf(node), options)
  cleanUps.push(() => client.close())
  return client
}

test('clients of followers keep connection, locks and waits over two changes of leader', async () => {
  const nodes = createNodes()
  const first = await nodes.start(0, { 'tx.history': '0' })
  const others = [await nodes.start(1, { 'tx.advertise': 'one:1' }), await nodes.start(2)]
  const clients = await Promise.all(others.map((node) => connect(node, stock)))
  const [one, two] = clients as [TestClient, TestClient]
  const [holder, waiter] = [await one.begin(hourMs), await two.begin(hourMs)]
  assert.match(holder, /^one:1:\d+$/)
  assert.ok(waiter.startsWith(`${addressOf(others[1]!)}:`))
  const held = await one.branch(holder, 'stock:1')
  const waiting = two.branch(waiter, 'stock:1', { applicationData: '{"lockWaitMs":60000}' })
  assert.equal(await two.isLockable(waiter, 'stock:1'), false)

  await first.stop()
  for (const client of clients) assert.equal(await client.statusOf(holder), 'Begin')
  assert.match(await two.rollback(holder), /^Rollback/)
  const granted = await waiting
  assert.deepEqual([one.orders, two.orders], [[`rollback ${held}`], []])

  const second = await nodes.leader()
  const last = clients[1 - others.indexOf(second)]!
  await second.stop()
  assert.equal(await last.commit(waiter), 'Committed')
  await last.until(() => last.orders.includes(`commit ${granted}`))
  assert.equal(await last.statusOf(holder), 'Rollbacked')
  assert.deepEqual(nodes.failures, [])
})

test('a leader that stops sends the decision to managers that wait for phase two', async () => {
  const leader = await createNodes().start(0)
  const client = await connect(leader, stock)
  client.react = () => 'silence'
  const xid = await client.begin(hourMs)
  await client.branch(xid, '', { branchType: BranchType.TCC })
  const answer = client.commit(xid)
  await client.until(() => client.orders.length > 0)
  await leader.stop()
  assert.match(await answer, /^Commit(?:ting|Retrying)$/)
})

for (const [how, skewMs] of Object.entries({ ahead: hourMs, behind: -hourMs })) {
  test(`timeouts keep their length under leaders whose clocks are an hour ${how}`, async () => {
    const nodes = createNodes(0, skewMs, 2 * skewMs)
    const [first, second] = [await nodes.start(0), await nodes.start(1)]
    const before = await connect(second)
    const [long, short] = [await before.begin(hourMs / 2), await before.begin(700)]
    const [reserved] = await before.reserve(1, hourMs / 2)
    await first.stop()
    assert.equal(await before.statusOf(long), 'Begin')
    await second.stop()
    const client = await connect(await nodes.start(2))
    await until(async () => (await client.statusOf(short)) === 'TimeoutRollbacked')
    assert.equal(await client.commit(long), 'Committed')
    // A leader cannot tell a clock that is ahead from a restore, so an unused xid expires.
    assert.equal(await client.commit(reserved!), skewMs > 0 ? 'Finished' : 'Committed')
    const [old, fresh] = [short, await client.begin()].map((xid) => Number(xid.split(':')[2]))
    assert.ok(fresh! > old!)
  })
}
