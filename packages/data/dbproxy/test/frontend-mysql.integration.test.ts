import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, test, type TestContext } from 'node:test'
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import { until } from '@settee/test-support/until'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import { createTx, type Tx } from '@settee/tx'
import { xa } from '@settee/xa/mysql'
import mysql from 'mysql2'
import type { Pool, PoolOptions, ResultSetHeader, RowDataPacket } from 'mysql2/promise'
import { sharded, shardedDriver } from '../src/mysql.ts'
import { askEach, names, resetItems, rules, untouched } from './support/frontend.ts'
import { startTestCluster, type TestCluster } from './support/cluster.ts'

let cluster: TestCluster
before(async () => {
  cluster = await startTestCluster('mysql', { shardCount: 2, startMysql: startMysqlFamily })
  await askEach(
    cluster,
    `CREATE TABLE item (id bigint AUTO_INCREMENT PRIMARY KEY, owner int NOT NULL, name varchar(20),
       made date DEFAULT '2026-01-02');
     CREATE TABLE visit (day datetime); ${mysqlUndoLogDdl()}`,
  )
})
after(() => cluster[Symbol.asyncDispose]())

function poolsOf(config: PoolOptions = {}): Record<string, Pool> {
  const entries = Object.entries(cluster.urls)
  return Object.fromEntries(
    entries.map(([name, uri]) => [name, mysql.createPool({ uri, ...config }).promise()]),
  )
}

async function open(t: TestContext, config: PoolOptions = {}): Promise<Pool> {
  await resetItems(cluster)
  const pool = sharded({ rules, pools: poolsOf(config), tx: cluster.tx })
  t.after(() => pool.end())
  return pool
}

async function countOf(on: Pick<Pool, 'query'>): Promise<number> {
  return (await on.query<RowDataPacket[]>(names))[0].length
}

const moreItems = `INSERT INTO item (id, owner)
  WITH RECURSIVE n (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM n WHERE seq < 300)
  SELECT id + seq * 10, owner FROM item, n`
const ofOne = 'SELECT name, made FROM item WHERE owner = :key'
const ofAll = 'SELECT name, made FROM item WHERE owner >= :key ORDER BY id DESC LIMIT 1'

test('the sharded pool has the API of its pools and the size of the smallest, and ends all of them', async () => {
  await resetItems(cluster)
  const [s0, s1] = [5, 2].map((connectionLimit, index) =>
    mysql.createPool({ uri: cluster.urls[`s${index}`]!, connectionLimit }),
  ) as [mysql.Pool, mysql.Pool]
  const pool = sharded({ rules, pools: { s0, s1 }, tx: cluster.tx })
  let connectionCount = 0
  pool.on('connection', (connection) => {
    connectionCount++
    connection.query("SET time_zone = '+03:00'")
  })
  const zones = 'SELECT @@time_zone AS zone FROM item'
  const runQuery = (): Promise<unknown> =>
    new Promise((resolve) => pool.query(zones, (error, rows) => resolve(error ?? rows)))
  for (const rows of await Promise.all(Array.from({ length: 20 }, runQuery))) {
    assert.deepEqual(
      rows,
      Array.from({ length: 4 }, () => ({ zone: '+03:00' })),
    )
  }
  assert.equal(connectionCount, 2)
  assert.equal(pool.format('?', ["'"]), "'\\''")
  await pool.promise().end()
  await assert.rejects(s1.promise().query('SELECT 1'), /closed/)
  assert.throws(() => sharded({ rules, pools: { s0, s1: {} as never } }), {
    code: 'SETTEE_DBPROXY_BAD_OPTION',
  })
})

for (const [way, sql, key] of [
  ['one shard', ofOne, 102],
  ['several shards', ofAll, 0],
] as const) {
  for (const method of ['query', 'execute'] as const) {
    test(`${method} reads rows by the settings of pool and call, from ${way}`, async (t) => {
      const pool = await open(t, { namedPlaceholders: true, dateStrings: true })
      const runQuery = async (options: object): Promise<unknown> => {
        const [rows, fields] = await pool[method as 'query']<RowDataPacket[]>(
          { sql, ...options },
          { key },
        )
        assert.deepEqual(
          fields.map(({ name }) => name),
          ['name', 'made'],
        )
        return rows
      }
      const row = { name: 'd', made: '2026-01-02' }
      assert.deepEqual(await runQuery({}), [row])
      assert.deepEqual(await runQuery({ rowsAsArray: true }), [['d', '2026-01-02']])
      assert.deepEqual(await runQuery({ nestTables: true }), [{ item: row }])
      const typeCast = (field: { type: string }, next: () => string): string =>
        `${field.type} ${next()}`
      assert.deepEqual(await runQuery({ typeCast }), [
        { name: 'VAR_STRING d', made: 'DATE 2026-01-02' },
      ])
    })
  }
}

test('an error from typeCast fails only its statement', async (t) => {
  const pool = await open(t, { connectionLimit: 1 })
  await assert.rejects(pool.query({ sql: names, typeCast: () => assert.fail('no') }), /no/)
  assert.equal(await countOf(pool), 4)
})

test('an id of 63 bits is exact, and counts add up', async (t) => {
  const pool = await open(t)
  const insert = 'INSERT INTO item (owner, name) VALUES (?, ?), (?, ?)'
  const [inserted] = await pool.execute<ResultSetHeader>(insert, [3, 'e', 103, 'f'])
  const [ids] = await askEach(cluster, "SELECT CAST(id AS CHAR) FROM item WHERE name = 'e'")
  assert.deepEqual([inserted.affectedRows, inserted.insertId], [2, ids![0]])
  const [{ affectedRows, changedRows, info }] = await pool.query<ResultSetHeader>(
    "UPDATE item SET name = 'e' WHERE owner IN (3, 103)",
  )
  assert.deepEqual(
    [affectedRows, changedRows, info],
    [2, 1, 'Rows matched: 2  Changed: 1  Warnings: 0'],
  )
})

test('parameters of execute are unchanged under any sql_mode, and dates work as shard keys', async (t) => {
  await using connection = await (await open(t)).getConnection()
  const odd = "\\'?ä"
  for (const mode of ['', 'NO_BACKSLASH_ESCAPES']) {
    await connection.query('SET sql_mode = ?', [mode])
    await connection.execute('INSERT INTO item (owner, name) VALUES (3, ?), (103, ?)', [odd, odd])
  }
  const stored = await askEach(cluster, 'SELECT name FROM item WHERE id > 4')
  assert.deepEqual(stored.flat(), [odd, odd, odd, odd])
  await connection.execute('INSERT INTO visit (day) VALUES (?)', [new Date(2026, 0, 1)])
  assert.deepEqual(await askEach(cluster, 'SELECT count(*) FROM visit'), [[0], [1]])
})

test('a connection has transactions, ping, prepare and reset, in the order of the calls', async (t) => {
  await using connection = await (await open(t)).getConnection()
  const empty = (): Promise<unknown> => connection.query('DELETE FROM item')
  await Promise.all([
    connection.beginTransaction(),
    empty(),
    connection.ping(),
    connection.rollback(),
  ])
  await Promise.all([connection.beginTransaction(), empty(), connection.reset()])
  const statement = await connection.prepare('SELECT name FROM item WHERE owner = ?')
  assert.deepEqual((await statement.execute([1]))[0], [{ name: 'a' }])
  assert.deepEqual((await statement.execute([101]))[0], [{ name: 'b' }])
  await statement.close()
  await assert.rejects(connection.execute('SELECT no FROM item WHERE owner = ?', [1]), {
    errno: 1054,
  })
  await assert.rejects(connection.changeUser({}), { code: 'SETTEE_DBPROXY_REFUSED' })
  await Promise.all([connection.beginTransaction(), empty(), connection.commit()])
  assert.deepEqual(await askEach(cluster, names), [[], []])
})

test('repeating prepare() leaves no further statements on a shard', async (t) => {
  await using connection = await (await open(t, { connectionLimit: 1 })).getConnection()
  const [shard] = Object.values(poolsOf())
  t.after(() => shard!.end())
  const countAfterPrepare = async (): Promise<unknown> => {
    await (await connection.prepare('SELECT made FROM item WHERE owner = ?')).close()
    return (await shard!.query("SHOW GLOBAL STATUS LIKE 'Com_stmt_prepare'"))[0]
  }
  assert.deepEqual(await countAfterPrepare(), await countAfterPrepare())
})

test('session state from an unparsed statement does not leak to the next user', async (t) => {
  const pool = await open(t, { connectionLimit: 1 })
  const first = await pool.getConnection()
  const setting = "'SET div_precision_increment = 1'"
  if (mysqlFlavour() === 'mariadb') await first.query(`EXECUTE IMMEDIATE ${setting}`)
  else for (const sql of [`PREPARE s FROM ${setting}`, 'EXECUTE s']) await first.query(sql)
  first.destroy()
  assert.deepEqual((await pool.query('SELECT 1 / 3 AS n'))[0], [{ n: '0.3333' }])
})

test('several statements in a text need multipleStatements', async (t) => {
  const sql = `DELETE FROM item WHERE owner = 101; SELECT name FROM item WHERE owner = 1; ${names}`
  await assert.rejects((await open(t)).query(sql), { code: 'SETTEE_DBPROXY_REFUSED' })
  assert.deepEqual(await askEach(cluster, names), untouched)
  const pool = await open(t, { multipleStatements: true, rowsAsArray: true })
  const [[header, ...sets]] = await pool.query<ResultSetHeader[]>(sql)
  assert.deepEqual([header!.affectedRows, ...sets], [1, [['a']], [['a'], ['c'], ['d']]])
})

test('an unread stream applies backpressure to the servers, and can be abandoned or fail', async (t) => {
  const { pool } = await open(t, { connectionLimit: 1 })
  await askEach(cluster, moreItems)
  const waiting = `SELECT 1 FROM information_schema.processlist WHERE state IN ('Writing to net', 'Sending to client') AND info LIKE '%''x''%'`
  for (const [where, serverCount, rowCount] of [
    ['', 2, 1204],
    ['WHERE owner > 100', 1, 602],
  ] as const) {
    const sql = `SELECT REPEAT('x', 50000) FROM item ${where} ORDER BY id`
    const stream = pool.query(sql).stream()
    await once(stream, 'readable')
    await until(
      async () => (await cluster.runQuery(cluster.urls['s0']!, waiting)).length === serverCount,
    )
    assert.equal(await stream.reduce((count: number) => count + 1, 0), rowCount)
    assert.equal((await pool.query(sql).stream().take(1).toArray()).length, 1)
    await assert.rejects(pool.query(`SELECT no FROM item ${where}`).stream().toArray(), {
      errno: 1054,
    })
  }
})

test('groups that are merged in batches need no second connection from a full pool', async (t) => {
  await resetItems(cluster)
  await askEach(cluster, moreItems)
  const pool = sharded({
    rules,
    pools: poolsOf({ connectionLimit: 1 }),
    tx: cluster.tx,
    maxMergeBytes: 200_000,
  })
  t.after(() => pool.end())
  const [rows] = await pool.query<RowDataPacket[]>('SELECT id, count(*) FROM item GROUP BY id')
  assert.equal(rows.length, 1204)
})

test('a timeout ends the wait, and destroy frees the connections of the shards', async (t) => {
  const pool = await open(t, { connectionLimit: 1 })
  for (const sql of ['SELECT SLEEP(60)', 'SELECT SLEEP(60) FROM item']) {
    const connection = await pool.getConnection()
    await assert.rejects(connection.query({ sql, timeout: 50 }), {
      code: 'PROTOCOL_SEQUENCE_TIMEOUT',
    })
    connection.destroy()
    assert.equal(await countOf(pool), 4)
  }
})

test('lost idle connections are replaced, and a statement that loses its connection fails', async (t) => {
  await resetItems(cluster)
  const pools = poolsOf({ connectionLimit: 1 })
  const opened: mysql.PoolConnection[] = []
  for (const one of Object.values(pools)) one.pool.on('connection', (made) => opened.push(made))
  const pool = sharded({ rules, pools, tx: cluster.tx })
  t.after(() => pool.end())
  async function kill(): Promise<void> {
    for (const one of opened.splice(0)) {
      if (one.state !== 'authenticated') continue
      await cluster.runQuery(cluster.urls['s0']!, `KILL ${one.threadId}`).catch(() => {})
      await until(() => one.state !== 'authenticated')
    }
  }
  await countOf(pool)
  await kill()
  for (const sql of ['SELECT SLEEP(58) FROM item', 'SELECT SLEEP(59) FROM item WHERE owner = 1']) {
    assert.equal(await countOf(pool), 4)
    const failed = assert.rejects(pool.pool.query(sql).stream().toArray())
    const sleeping = `SELECT 1 FROM information_schema.processlist WHERE info LIKE '${sql.slice(0, 16)}%'`
    await until(async () => (await cluster.runQuery(cluster.urls['s0']!, sleeping)).length > 0)
    await kill()
    await failed
  }
  assert.equal(await countOf(pool), 4)
})

test('connections of shardedDriver go to the shards, and read rows with their own settings', async (t) => {
  await resetItems(cluster)
  const driver = shardedDriver(mysql, { rules, pools: poolsOf(), tx: cluster.tx })
  t.after(() => driver.end())
  const settings = { port: 1, dateStrings: true }
  for (const one of [driver.createConnection(settings), driver.createPool(settings)]) {
    for (const where of ['WHERE owner = 1', 'ORDER BY id LIMIT 1']) {
      const [rows] = await one.promise().query(`SELECT made FROM item ${where}`)
      assert.deepEqual(rows, [{ made: '2026-01-02' }])
    }
    await one.promise().end()
  }
})

for (const [mode, govern] of Object.entries({ at, xa }) as [
  string,
  (tx: Tx, pool: Pool) => unknown,
][]) {
  test(`under ${mode}() two shards commit and roll back with the transaction of each call`, async (t) => {
    await resetItems(cluster)
    const tx = createTx({ applicationId: mode, address: cluster.coordinatorAddress })
    const pools = poolsOf({ connectionLimit: 1 })
    for (const one of Object.values(pools)) govern(tx, one)
    const pool = sharded({ rules, pools, tx })
    t.after(() => tx.close().finally(() => pool.end()))
    const fail = (work: () => Promise<unknown>): Promise<void> =>
      assert.rejects(
        tx.run({ name: 'fails' }, () => work().then(() => assert.fail('on purpose'))),
        /on purpose/,
      )
    const rename = (name: string, id: number): Promise<unknown> =>
      pool.execute('UPDATE item SET name = ? WHERE id IN (?, ?)', [name, id, id + 1])

    // The calls queue for the single connection, and each receives it in the context of the
    // previous call.
    await Promise.all([
      fail(() => rename('x', 1)),
      tx.run({ name: 'succeeds' }, () => rename('y', 3)),
      fail(() => pool.query("INSERT INTO item (owner, name) VALUES (3, 'e'), (103, 'f')")),
    ])
    await until(() => cluster.coordinator.state.transactions.size === 0)
    assert.deepEqual(await askEach(cluster, names), [
      ['a', 'y'],
      ['b', 'y'],
    ])
  })
}
