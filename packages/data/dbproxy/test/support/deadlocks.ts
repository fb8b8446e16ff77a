/** Deadlocks across shards, between clients of two proxies and of a sharded pool. */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import { startPooler } from '@settee/test-support/pooler'
import { until } from '@settee/test-support/until'
import { defineRules } from '../../src/core/layout.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { startTestCluster, withNewShards, type TestCluster } from './cluster.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { startProxy } from './joins.ts'

const range = [{ below: 100, shard: 's0' }, { below: 200, shard: 's1' }, { shard: 's2' }] as const
const rules = defineRules({
  name: 'deadlocks',
  shards: ['s0', 's1', 's2'],
  tables: { account: { key: 'id', type: 'integer', range } },
})

/** `a` and `b` are proxies. `pool` is a sharded pool of its own. */
type Route = 'a' | 'b' | 'pool'
/** The transaction writes `holds`, and then `wants`. */
type Party = readonly [route: Route, holds: string, wants: string]

/** Each scene has its own accounts, so that all can run at the same time. */
const scenes: Readonly<Record<string, readonly Party[]>> = {
  'two clients of one proxy': [
    ['a', '1', '101'],
    ['a', '101', '1'],
  ],
  'clients of two proxies': [
    ['a', '2', '102'],
    ['b', '102', '2'],
  ],
  'two pools, away from the first shard': [
    ['pool', '103', '203'],
    ['pool', '203', '103'],
  ],
  'three transactions': [
    ['a', '4', '104'],
    ['b', '104', '204'],
    ['pool', '204', '4'],
  ],
  'a cycle through a transaction on one shard': [
    ['a', '5', '105'],
    ['pool', '105', '106'],
    ['b', '106', '5'],
  ],
}

const add = (ids: string): string => `UPDATE account SET money = money + 1 WHERE id IN (${ids})`

let cluster: TestCluster
let stack: AsyncDisposableStack
let proxyUrls: Record<'a' | 'b', string>
let deadlockCode: string

async function connect(route: Route, on = cluster, lockWaitMs = 120_000): Promise<SqlClient> {
  // A process may use one name for only one set of addresses.
  const named = on === cluster ? rules : { ...rules, name: 'pooled' }
  const options = route === 'pool' ? { rules: named, tx: cluster.tx, lockWaitMs } : undefined
  return stack.use(await openSqlClient(on, options, route === 'pool' ? '' : proxyUrls[route]))
}

async function run(client: SqlClient, ...texts: string[]): Promise<void> {
  for (const text of texts) assert.equal((await client.runQuery(text)).message, undefined, text)
}

async function sumOf(ids: string): Promise<number> {
  const sql = `SELECT sum(money) FROM account WHERE id IN (${ids})`
  return Number((await (await connect('a')).runQuery(sql)).rows![0]![0])
}

/** The victim sends no ROLLBACK until the others have committed, as one database allows. */
async function play(parties: readonly Party[], on = cluster): Promise<void> {
  const clients = await Promise.all(parties.map(([route]) => connect(route, on)))
  for (const [at, [, holds]] of parties.entries()) await run(clients[at]!, 'BEGIN', add(holds))
  const errors = await Promise.all(
    clients.map(async (client, at) => {
      const { error } = await client.runQuery(add(parties[at]![2]))
      if (error === undefined) await run(client, 'COMMIT')
      return error
    }),
  )
  assert.deepEqual(errors.filter(Boolean), [deadlockCode])
  // Not even a COMMIT keeps a part of the victim's work.
  await run(clients[errors.indexOf(deadlockCode)]!, 'COMMIT')
  assert.equal(await sumOf(parties.map(([, holds]) => holds).join()), 2 * (parties.length - 1))
}

export function testDeadlocks(kind: DialectName): void {
  deadlockCode = kind === 'postgres' ? '40P01' : 'ER_LOCK_DEADLOCK'
  suite(`${kind}: deadlocks across shards`, { concurrency: true, timeout: 100_000 }, () => {
    before(async () => {
      stack = new AsyncDisposableStack()
      // MySQL's default, which the test servers turn off. MariaDB does not need it.
      const args = mysqlFlavour() === 'mysql' ? ['--performance-schema=ON'] : []
      const options = { shardCount: 3, startMysql: () => startMysqlFamily({ args }) }
      cluster = stack.use(await startTestCluster(kind, options))
      const start = async (): Promise<string> => stack.use(await startProxy(cluster, [], rules)).url
      proxyUrls = { a: await start(), b: await start() }
      const rows = Array.from({ length: 300 }, (_, id) => `(${id}, 0)`)
      await run(
        await connect('a'),
        'CREATE TABLE account (id int PRIMARY KEY, money int)',
        `INSERT INTO account VALUES ${rows.join()}`,
      )
    })
    after(() => stack.disposeAsync())

    for (const [name, parties] of Object.entries(scenes))
      test(`one victim gets the database's error: ${name}`, () => play(parties))
    testSingleStatement()
    testLongWait(kind)
    testSchemaChange(kind)
    if (kind === 'postgres') testPooler()
    else testHiddenWaits()
  })
}

function testSingleStatement(): void {
  test('a statement without BEGIN can be the victim, and then changes nothing', async () => {
    const [holder, single, probe] = [await connect('a'), await connect('pool'), await connect('b')]
    await run(holder, 'BEGIN', add('110'))
    const writing = single.runQuery(add('10, 110'))
    const probeSql = 'SELECT id FROM account WHERE id = 10 FOR UPDATE SKIP LOCKED'
    while ((await probe.runQuery(probeSql)).rows!.length > 0) continue
    await run(holder, add('10'), 'COMMIT')
    assert.equal((await writing).error, deadlockCode)
    assert.equal(await sumOf('10, 110'), 2)
  })
}

function testSchemaChange(kind: DialectName): void {
  test('a schema change that waits for a transaction neither fails nor blocks it for long', async () => {
    const own = await withNewShards(cluster, 3)
    const options = { rules: { ...rules, name: 'changed' }, tx: cluster.tx }
    const [changer, writer] = [
      stack.use(await openSqlClient(own, options)),
      stack.use(await openSqlClient(own, options)),
    ]
    await run(changer, 'CREATE TABLE account (id int PRIMARY KEY, money int)')
    await run(writer, 'BEGIN', add('101'))
    const changing = run(changer, 'ALTER TABLE account ADD note int')
    const waits =
      kind === 'postgres'
        ? "pg_stat_activity WHERE query LIKE 'ALTER%' AND wait_event_type = 'Lock'"
        : "information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%' AND STATE LIKE 'Waiting%'"
    const countOf = async (from: string): Promise<number> =>
      (await own.runQuery(own.urls['s1']!, `SELECT 1 FROM ${from}`)).length
    await until(async () => (await countOf(waits)) > 0)
    // A new pool reads a sample of the table on each shard.
    await run(
      stack.use(await openSqlClient(own, options)),
      kind === 'postgres' ? 'SELECT 1' : add('2'),
    )
    if (kind === 'mysql') assert.equal(await countOf(waits.replace('ALTER%', '%LIMIT 40')), 0)
    const { error } = await writer.runQuery(add('1'))
    assert.equal(error, kind === 'postgres' ? deadlockCode : undefined)
    await Promise.all([run(writer, 'COMMIT'), changing])
  })
}

function testLongWait(kind: DialectName): void {
  test('a chain of waits has no victim, and lockWaitMs ends it as a timeout', async () => {
    const [first, last] = [await connect('a'), await connect('b')]
    const middle = await connect('pool', cluster, 4000)
    await run(first, 'BEGIN', add('20, 120'))
    await run(middle, 'BEGIN', add('220'))
    await run(last, 'BEGIN', add('21'))
    const waiting = run(last, add('220'), 'COMMIT')
    const { error } = await middle.runQuery(add('120'))
    assert.equal(error, kind === 'postgres' ? '55P03' : 'ER_LOCK_WAIT_TIMEOUT')
    await Promise.all([run(middle, 'ROLLBACK'), run(first, 'COMMIT'), waiting])
  })
}

function testPooler(): void {
  test('a deadlock is found behind a pooler in transaction mode', async (t) => {
    const urls: Record<string, string> = {}
    for (const [name, url] of Object.entries(cluster.urls))
      urls[name] = await startPooler(t, url, 'pool_mode = transaction')
    const parties = [['pool', '30', '130'] as const, ['pool', '130', '30'] as const]
    await play(parties, { ...cluster, urls })
  })
}

function testHiddenWaits(): void {
  test('if the login may not see the waits, lockWaitMs ends the wait as a deadlock', async () => {
    const urls: Record<string, string> = {}
    await cluster.runQuery(cluster.urls['s0']!, "CREATE USER plain@'127.0.0.1' IDENTIFIED BY 'pw'")
    for (const [name, text] of Object.entries(cluster.urls)) {
      const url = Object.assign(new URL(text), { username: 'plain', password: 'pw' })
      await cluster.runQuery(text, `GRANT ALL ON ${url.pathname.slice(1)}.* TO plain@'127.0.0.1'`)
      urls[name] = url.href
    }
    const plain = stack.use(await openSqlClient({ ...cluster, urls }, { rules, lockWaitMs: 1000 }))
    const other = await connect('a')
    await run(plain, 'BEGIN', 'SELECT id FROM account WHERE id = 40 FOR UPDATE')
    await run(other, 'BEGIN', add('140'))
    const waiting = run(other, add('40'), 'COMMIT')
    assert.equal((await plain.runQuery(add('140'))).error, deadlockCode)
    await waiting
  })
}
