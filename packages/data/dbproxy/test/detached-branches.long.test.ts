/** Phase two omits its check for a lost branch if the proxy has seen the server detach that branch. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, beforeEach, suite, test } from 'node:test'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import type { RelayedConnection } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import mysql from 'mysql2/promise'
import { askEach } from './support/frontend.ts'
import { startWatchedProxy, type WatchedProxy } from './support/watched-proxy.ts'

const shards = ['s0', 's1', 's2', 's3'] as const
const list = Object.fromEntries(shards.map((shard, id) => [shard, [id]]))
const rules = {
  name: 'detached',
  shards,
  tables: { account: { key: 'id', type: 'integer', list } },
} as const

type HeldRequest = RelayedConnection & { readonly bytes: Buffer }

let proxy: WatchedProxy
let url: string

async function runAll(...texts: string[]): Promise<void> {
  const client = await mysql.createConnection(url)
  try {
    for (const text of texts) await client.query(text)
  } finally {
    client.destroy()
  }
}

function transfer(): Promise<void> {
  return runAll(
    'BEGIN',
    'UPDATE account SET money = money - 1 WHERE id = 0',
    'UPDATE account SET money = money + 1 WHERE id = 1',
    'COMMIT',
  )
}

/** NOWAIT fails on the rows of a lost branch, which XA RECOVER does not list. */
async function assertTransferred(amount: number): Promise<void> {
  const { coordinator, runQuery, urls } = proxy.cluster
  await until(() => coordinator.state.transactions.size === 0)
  assert.deepEqual(await runQuery(urls.s0!, 'XA RECOVER'), [])
  const balances = await askEach(proxy.cluster, 'SELECT money FROM account FOR UPDATE NOWAIT')
  assert.deepEqual(balances.map(Number), [0 - amount, amount, 0, 0])
}

function countChecks(): number {
  return proxy.sent.filter((text) => /settee_barrier.*LOCK IN SHARE MODE/s.test(text)).length
}

/** Holds back `count` requests with `text`, after it has let `skipCount` of them pass. */
async function hold(text: string, count: number, skipCount = 0): Promise<HeldRequest[]> {
  const held: HeldRequest[] = []
  let seenCount = 0
  proxy.filters.request = (bytes, connection) =>
    held.length < count && bytes.includes(text) && seenCount++ >= skipCount
      ? void held.push({ ...connection, bytes })
      : bytes
  await until(() => held.length === count)
  return held
}

async function deliver({ target, bytes }: HeldRequest): Promise<void> {
  target.write(bytes)
  await once(target, 'data')
}

/**
 * Cuts the connections that have prepared a branch at each XA COMMIT. The server would lose an
 * attached branch if it closed the connection during that statement.
 */
function cutPreparersAtCommit(): void {
  const preparers: RelayedConnection[] = []
  proxy.filters.request = (bytes, connection) => {
    if (bytes.includes('XA COMMIT')) for (const { target } of preparers.splice(0)) target.destroy()
    if (bytes.includes('XA PREPARE')) preparers.push(connection)
    return bytes
  }
}

for (const [flavour, start] of Object.entries({ MariaDB: startMariadb, MySQL: startMysql })) {
  suite(`${flavour}: detached branches`, { timeout: 300_000 }, () => {
    const stack = new AsyncDisposableStack()
    before(async () => {
      proxy = await startWatchedProxy(stack, 'mysql', rules, start)
      url = await proxy.listen()
      await runAll(
        'CREATE TABLE account (id int PRIMARY KEY, money int)',
        'INSERT INTO account VALUES (0, 0), (1, 0), (2, 0), (3, 0)',
      )
    })
    beforeEach(async () => {
      delete proxy.filters.request
      delete proxy.filters.response
      await until(() => runAll('UPDATE account SET money = 0').then(() => true), {
        retriesErrors: true,
      })
      await assertTransferred(0)
      proxy.sent.length = 0
    })
    after(() => stack.disposeAsync())
    testConnections()
    if (flavour === 'MariaDB') testAttachedBranches()
    testServerKills()
  })
}

function testConnections(): void {
  test('no branch is lost if its connection ends during XA COMMIT', async () => {
    cutPreparersAtCommit()
    for (let count = 1; count <= 50; count++) {
      await transfer()
      await assertTransferred(count)
    }
    assert.equal(countChecks(), 0)
  })

  test('a branch is checked if the reply to its prepare was lost', async () => {
    const failing = assert.rejects(transfer(), /rolled back/)
    const held = await hold('XA PREPARE', 2)
    let replies = ''
    proxy.filters.response = (bytes, { target }) =>
      target === held[0]!.target ? void (replies += bytes.toString('hex')) : bytes
    await Promise.all(held.map(deliver))
    // The server has run everything when it has answered both COM_SET_OPTION commands.
    await until(() => replies.match(/05000001fe/g)?.length === 2)
    held[0]!.client.destroy()
    await failing
    await assertTransferred(0)
    assert.equal(countChecks(), 1)
  })
}

/** Waits until InnoDB has released both prepared transactions from their sessions. */
async function waitUntilReleased(): Promise<void> {
  await until(async () => {
    const [row] = await proxy.cluster.runQuery(proxy.cluster.urls.s0!, 'SHOW ENGINE INNODB STATUS')
    return String(row!.Status).match(/\(PREPARED\).*recovered trx/g)?.length === 2
  })
}

function testAttachedBranches(): void {
  test('a branch is checked if it has stayed with its connection', async () => {
    const committing = transfer()
    const prepares = await hold('XA PREPARE', 2)
    for (const { bytes } of prepares) bytes.write('mode = 0', bytes.indexOf('mode = 1'))
    const [commits] = await Promise.all([hold('XA COMMIT', 1), ...prepares.map(deliver)])
    for (const { target } of prepares) target.destroy()
    await waitUntilReleased()
    await Promise.all([committing, ...commits.map(deliver)])
    await assertTransferred(1)
    assert.equal(countChecks(), 2)
  })
}

function testServerKills(): void {
  for (const [moment, skipCount, fault, checkCount] of [
    ['before any XA COMMIT', 0, 'lost request', 1],
    ['between the two commits', 1, 'lost request', 1],
    ['before its reply to a commit arrives', 0, 'lost reply', 0],
    ['after both commits', 1, 'none', 0],
  ] as const) {
    test(`a transfer commits once if the server is killed ${moment}`, async () => {
      const committing = transfer()
      const held = (await hold('XA COMMIT', 1, skipCount))[0]!
      proxy.filters.response = (bytes, { target }) =>
        fault === 'lost reply' && target === held.target ? undefined : bytes
      if (fault !== 'lost request') await deliver(held)
      await Promise.all([committing, proxy.cluster.servers[0]!.killAndRestart()])
      await assertTransferred(1)
      // A repeated XA COMMIT is checked. The other branch may have needed a second attempt too.
      assert.ok(countChecks() >= checkCount)
    })
  }
}
