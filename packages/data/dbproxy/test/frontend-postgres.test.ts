import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { after, before, test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { until } from '@settee/test-support/until'
import { createTx, type Tx } from '@settee/tx'
import { xa } from '@settee/xa/postgres'
import pg from 'pg'
import Cursor from 'pg-cursor'
import { sharded, shardedDriver, type ShardedPool } from '../src/postgres.ts'
import { askEach, names, resetItems, rules, untouched } from './support/frontend.ts'
import { startTestCluster, type TestCluster } from './support/cluster.ts'

let cluster: TestCluster
before(async () => {
  cluster = await startTestCluster('postgres', { shardCount: 2 })
  await askEach(
    cluster,
    `CREATE TABLE item (id bigint PRIMARY KEY, owner int NOT NULL, name text, tags int[] DEFAULT '{1,2}');
     CREATE TABLE visit (day timestamp); ${postgresUndoLogDdl()}`,
  )
})
after(() => cluster[Symbol.asyncDispose]())

function poolsOf(config: pg.PoolConfig = {}): Record<string, pg.Pool> {
  const entries = Object.entries(cluster.urls)
  return Object.fromEntries(
    entries.map(([name, connectionString]) => [name, new pg.Pool({ connectionString, ...config })]),
  )
}

async function open(t: TestContext, pools = poolsOf()): Promise<ShardedPool<pg.Pool>> {
  await resetItems(cluster)
  const pool = sharded({ rules, pools, tx: cluster.tx })
  t.after(() => pool.ending || pool.end())
  return pool
}

async function connect(pool: pg.Pool): Promise<pg.PoolClient & Disposable> {
  const client = await pool.connect()
  return Object.assign(client, { [Symbol.dispose]: () => client.release() })
}

const moreItems = `INSERT INTO item (id, owner) SELECT id + n * 10, owner FROM item, generate_series(1, 300) n`
const ofOne = 'SELECT name, tags FROM item WHERE owner = $1'
const ofAll = 'SELECT name, tags FROM item WHERE owner >= $1 ORDER BY id DESC LIMIT 1'

test('the sharded Pool has the size of the smallest pool, and ends all pools', async (t) => {
  const pools = { s0: poolsOf({ max: 5 })['s0']!, s1: poolsOf({ max: 2 })['s1']! }
  const pool = await open(t, pools)
  assert.ok(pool instanceof pg.Pool)
  const answers = await Promise.all(Array.from({ length: 20 }, () => pool.query(names)))
  assert.deepEqual(new Set(answers.map(({ rowCount }) => rowCount)), new Set([4]))
  assert.equal(pool.totalCount, 2)
  await new Promise<void>((resolve) => pool.end(resolve))
  assert.deepEqual([pools.s0.ended, pools.s1.ended], [true, true])
  assert.throws(() => sharded({ rules, pools: { ...pools, s1: {} as never } }), {
    code: 'SETTEE_DBPROXY_BAD_OPTION',
  })
})

for (const [way, text, key] of [
  ['one shard', ofOne, 102],
  ['several shards', ofAll, 0],
] as const) {
  test(`each form of a call returns the same result as the driver, from ${way}`, async (t) => {
    using client = await connect(await open(t))
    const values = [key]
    const rows = [{ name: 'd', tags: [1, 2] }]
    const plain = await client.query(text, values)
    assert.deepEqual([plain.command, plain.rowCount, plain.rows], ['SELECT', 1, rows])
    assert.deepEqual(
      plain.fields.map(({ name }) => name),
      ['name', 'tags'],
    )
    const called = await promisify(client.query.bind(client) as never as Called)(text, values)
    assert.deepEqual(called.rows, rows)
    const asArray = await client.query({ text, values, rowMode: 'array' })
    assert.deepEqual(asArray.rows, [['d', [1, 2]]])
    const types = { getTypeParser: (oid: number) => (cell: string) => `${oid}:${cell}` } as never
    const typed = await client.query({ text, values, types })
    assert.deepEqual(typed.rows, [{ name: '25:d', tags: '1007:{1,2}' }])
    const [row] = await once(client.query(new pg.Query(text, values)), 'row')
    assert.deepEqual(row, rows[0])
    client.setTypeParser(25, (cell) => cell.toUpperCase())
    assert.equal((await client.query(text, values)).rows[0].name, 'D')
  })
}

type Called = (text: string, values: unknown[], done: (e: Error, r: pg.QueryResult) => void) => void

test('a named statement reaches a shard that has not seen its text', async (t) => {
  using client = await connect(await open(t))
  await client.query({ name: 'one', text: ofOne, values: [1] })
  const { rows } = await client.query({ name: 'one', values: [101] } as never as pg.QueryConfig)
  assert.equal(rows[0].name, 'b')
})

test('dates, lists and toPostgres are routed by what the driver sends', async (t) => {
  const pool = await open(t)
  await pool.query('INSERT INTO visit (day) VALUES ($1)', [new Date(2026, 0, 1)])
  assert.deepEqual(await askEach(cluster, 'SELECT count(*) FROM visit'), [['0'], ['1']])
  await pool.query('INSERT INTO item (owner, name) VALUES ($1, $2)', [
    { toPostgres: () => 103 },
    'e',
  ])
  const found = await pool.query('SELECT name FROM item WHERE owner = ANY($1) ORDER BY 1', [
    [1, 103n],
  ])
  assert.deepEqual(found.rows, [{ name: 'a' }, { name: 'e' }])
})

test('calls that are not awaited run in order, even after an error', async (t) => {
  using client = await connect(await open(t))
  const texts = [
    'BEGIN',
    "UPDATE item SET name = 'x' WHERE owner = 101",
    'SELECT 1 / 0 FROM item WHERE owner = 1',
    "UPDATE item SET name = 'y' WHERE owner = 102",
    'COMMIT',
  ]
  // The driver warns about a second queued call, so each call is made when the previous call
  // begins.
  const answers: Promise<unknown>[] = []
  for (const text of texts) {
    answers.push(
      client.query(text).then(
        ({ command }) => command,
        ({ code }) => code,
      ),
    )
    await answers.at(-2)
  }
  assert.deepEqual(await Promise.all(answers), ['BEGIN', 'UPDATE', '22012', '25P02', 'ROLLBACK'])
  assert.deepEqual(await askEach(cluster, names), untouched)
})

test('several statements in a text are one transaction with a result each', async (t) => {
  const pool = await open(t)
  const change = "UPDATE item SET name = 'x' WHERE owner = 1; DELETE FROM item WHERE owner = 101"
  await assert.rejects(pool.query(`${change}; SELECT 1 / 0`), { code: '22012' })
  assert.deepEqual(await askEach(cluster, names), untouched)
  const results = (await pool.query(`${change}; ${names}`)) as unknown as pg.QueryResult[]
  assert.deepEqual(
    results.map(({ command, rowCount }) => `${command} ${rowCount}`),
    ['UPDATE 1', 'DELETE 1', 'SELECT 3'],
  )
})

test('a cursor reads one or several shards in batches, and can be abandoned or fail', async (t) => {
  using client = await connect(await open(t))
  const merged = client.query(new Cursor(names, [], { rowMode: 'array' }))
  assert.deepEqual(await merged.read(3), [['a'], ['b'], ['c']])
  assert.deepEqual([await merged.read(3), await merged.read(3)], [[['d']], []])
  for (const cursor of [new Cursor(names), new Cursor(ofOne, [1])]) {
    assert.equal((await client.query(cursor).read(1))[0].name, 'a')
    await cursor.close()
  }
  const failing = client.query(new Cursor('SELECT 1 / (owner - 102) FROM item'))
  await assert.rejects(failing.read(9), { code: '22012' })
  assert.equal((await client.query(names)).rowCount, 4)
})

test('the servers wait while a cursor over several shards is not read', async (t) => {
  using client = await connect(await open(t))
  await askEach(cluster, moreItems)
  const cursor = client.query(new Cursor("SELECT repeat('x', 50000) FROM item ORDER BY id"))
  await cursor.read(1)
  const waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'ClientWrite'"
  await until(async () => (await cluster.runQuery(cluster.urls['s0']!, waiting)).length === 2)
  let count = 1
  for (let rows; (rows = await cursor.read(100)).length > 0;) count += rows.length
  assert.equal(count, 1204)
})

test('groups that are merged in batches need no second connection from a full pool', async (t) => {
  await resetItems(cluster)
  await askEach(cluster, moreItems)
  const pool = sharded({
    rules,
    pools: poolsOf({ max: 1 }),
    tx: cluster.tx,
    maxMergeBytes: 200_000,
  })
  t.after(() => pool.end())
  assert.equal((await pool.query('SELECT id, count(*) FROM item GROUP BY id')).rowCount, 1204)
})

test('query_timeout ends the wait, and the pool remains usable', async (t) => {
  const pool = await open(t, poolsOf({ max: 1 }))
  for (const text of ['SELECT pg_sleep(60)', 'SELECT pg_sleep(60) FROM item']) {
    await assert.rejects(pool.query({ text, query_timeout: 50 } as pg.QueryConfig), /timeout/)
    assert.equal((await pool.query(names)).rowCount, 4)
  }
})

test('notices, notifications and the loss of a listening connection are forwarded', async (t) => {
  using client = await connect(await open(t))
  const notice = once(client, 'notice')
  await client.query('DROP TABLE IF EXISTS nothing')
  assert.match((await notice)[0].message, /nothing/)
  const notification = once(client, 'notification')
  await client.query('LISTEN news')
  await cluster.runQuery(cluster.urls['s0']!, "NOTIFY news, 'hello'")
  assert.equal((await notification)[0].payload, 'hello')
  const lost = assert.rejects(once(client, 'notification'), { code: '57P01' })
  await terminate()
  await lost
})

function terminate(): Promise<unknown> {
  const others = 'pid <> pg_backend_pid() AND datname = current_database()'
  return askEach(cluster, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE ${others}`)
}

test('lost idle connections are replaced, and a transaction that loses a connection fails', async (t) => {
  const pools = poolsOf()
  using client = await connect(await open(t, pools))
  const lose = async (): Promise<void> => {
    await terminate()
    await until(() => Object.values(pools).every(({ totalCount }) => totalCount === 0))
  }
  await client.query(names)
  await lose()
  await client.query('BEGIN')
  await client.query('DELETE FROM item WHERE owner = 101')
  await lose()
  await assert.rejects(client.query('COMMIT'))
  assert.equal((await client.query(names)).rowCount, 4)
})

test('with allowExitOnIdle, a process exits without ending its pool', async () => {
  await resetItems(cluster)
  const program = `import pg from 'pg'
    import { sharded } from ${JSON.stringify(import.meta.resolve('../src/postgres.ts'))}
    const { rules, urls } = JSON.parse(process.argv[1])
    const open = (connectionString) => new pg.Pool({ connectionString, allowExitOnIdle: true, idleTimeoutMillis: 0 })
    const pool = sharded({ rules, pools: { s0: open(urls.s0), s1: open(urls.s1) }, snapshot: 'per-shard' })
    for (const _ of [1, 2]) process.stdout.write(String((await pool.query(${JSON.stringify(names)})).rowCount))`
  const args = ['--input-type=module', '-e', program, JSON.stringify({ rules, urls: cluster.urls })]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  assert.equal(stdout, '44')
})

test('the clients and pools of shardedDriver go to the shards, regardless of their address', async (t) => {
  await resetItems(cluster)
  const driver = shardedDriver(pg, { rules, pools: poolsOf(), tx: cluster.tx })
  t.after(() => driver.end())
  const client = new driver.Client({ port: 1 })
  await client.connect()
  for (const one of [client, new driver.Pool({ port: 1 })]) {
    assert.equal((await one.query(names)).rowCount, 4)
    await one.end()
  }
  await assert.rejects(client.query(names), /closed/)
})

for (const [mode, govern] of Object.entries({ at, xa }) as [
  string,
  (tx: Tx, pool: pg.Pool) => unknown,
][]) {
  test(`under ${mode}() two shards commit and roll back with the transaction of each call`, async (t) => {
    await resetItems(cluster)
    const tx = createTx({ applicationId: mode, address: cluster.coordinatorAddress })
    const pools = poolsOf({ max: 1 })
    for (const one of Object.values(pools)) govern(tx, one)
    const pool = sharded({ rules, pools, tx })
    t.after(() => tx.close().finally(() => pool.end()))
    const fail = (work: () => Promise<unknown>): Promise<void> =>
      assert.rejects(
        tx.run({ name: 'fails' }, () => work().then(() => assert.fail('on purpose'))),
        /on purpose/,
      )
    const rename = (name: string, ...owners: number[]): Promise<unknown> =>
      pool.query('UPDATE item SET name = $1 WHERE owner = ANY($2) RETURNING id', [name, owners])

    // The calls queue for the single client, and each receives it in the context of the previous
    // call.
    await Promise.all([
      fail(() => rename('x', 1, 101)),
      tx.run({ name: 'succeeds' }, () => rename('y', 2, 102)),
      fail(() =>
        pool.transaction((client) =>
          client.query("INSERT INTO item (owner, name) VALUES (3, 'e'), (103, 'f')"),
        ),
      ),
    ])
    await until(() => cluster.coordinator.state.transactions.size === 0)
    assert.deepEqual(await askEach(cluster, names), [
      ['a', 'y'],
      ['b', 'y'],
    ])
  })
}
