/** What `settee_join` must do in both dialects. */
import assert from 'node:assert/strict'
import { after, before, beforeEach, afterEach, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { until } from '@settee/test-support/until'
import { runWithXid } from '@settee/tx'
import type mysql from 'mysql2/promise'
import type pg from 'pg'
import type { DialectName } from '../../src/engine/ports.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'
import { connect, createTables, readBalances, startProxy, untouched } from './joins.ts'
import type { SqlClient } from './joins.ts'

let cluster: TestCluster
let proxy: Awaited<ReturnType<typeof startProxy>>
let client: SqlClient

type Work = (xid: string) => Promise<unknown>

const pay = 'UPDATE account SET money = money + ? WHERE id = ?'
const commit = (work: Work): Promise<unknown> =>
  runWithXid(undefined, () =>
    cluster.tx.run({ name: 'test', timeoutMs: 600_000 }, () => work(cluster.tx.currentXid()!)),
  )
const expectBalances = (expected: string): Promise<unknown> =>
  until(async () => (await readBalances(cluster)) === expected, {
    what: `the balances are ${expected}`,
  })

async function rollBack(work: Work): Promise<void> {
  const reason = new Error('the test rolls back')
  const failing = commit((xid) => work(xid).then(() => Promise.reject(reason)))
  await failing.catch((error: unknown) => assert.equal(error, reason))
}

async function join(xid: string, mode: string, one: SqlClient = client): Promise<void> {
  await one.query('BEGIN')
  assert.deepEqual(await one.query('SELECT settee_join(?, ?)', xid, mode), [{ settee_join: xid }])
}

async function refuses(work: Promise<unknown>, state: string, message = /./): Promise<void> {
  await assert.rejects(work, (error: Error & { code: string; sqlState?: string }) => {
    assert.equal(error.sqlState ?? error.code, state, error.message)
    assert.match(error.message, message)
    return true
  })
}

export function testJoins(kind: DialectName): void {
  before(async () => {
    cluster = await startTestCluster(kind, { shardCount: 2, startMysql: startMysqlFamily })
    await createTables(cluster)
    proxy = await startProxy(cluster, ['at', 'xa'])
  })
  after(async () => {
    await using _ = cluster
    await proxy[Symbol.asyncDispose]()
  })
  beforeEach(async () => {
    client = await connect(proxy.url)
    await client.query('UPDATE account SET money = 100')
  })
  afterEach(() => client[Symbol.asyncDispose]())
  for (const mode of ['at', 'xa']) testMode(mode)
  testRefusals()
  testAt()
  if (kind === 'postgres') testPostgres()
  else testMysql()
}

function testMode(mode: string): void {
  const transfer: Work = async (xid) => {
    await join(xid, mode)
    await client.query(pay, -7, 1)
    await client.query('DELETE FROM account WHERE id = 102')
    await client.query('INSERT INTO account (id, money) VALUES (102, 100)')
    await client.query(pay, 7, 101)
    await client.query('COMMIT')
  }
  test(`${mode}: in tx.run, an unwrapped client writes only while it has joined`, async () => {
    await client[Symbol.asyncDispose]()
    client = await connect(proxy.url, (driver) => driver)
    const isRefused = () => assert.rejects(client.query(pay, 1, 1), /unwrapped/)
    await cluster.tx.run({ name: 'transfer' }, async () => {
      await isRefused()
      await transfer(cluster.tx.currentXid()!)
      await isRefused()
    })
    await expectBalances('1=93 2=100 101=107 102=100')
  })

  test(`${mode}: a global commit keeps the writes to two shards`, async () => {
    await commit(transfer)
    await expectBalances('1=93 2=100 101=107 102=100')
  })

  test(`${mode}: a global rollback undoes them, but not the connection's next writes`, async () => {
    await rollBack(async (xid) => {
      await transfer(xid)
      await client.query(`BEGIN; UPDATE account SET money = 5 WHERE id = 2; COMMIT`)
      const seen = mode === 'at' ? '1=93 2=5 101=107 102=100' : '1=100 2=5 101=100 102=100'
      assert.equal(await readBalances(cluster), seen)
    })
    await expectBalances('1=100 2=5 101=100 102=100')
  })

  test(`${mode}: reads before the join, savepoints and one text with several statements`, async () => {
    await rollBack((xid) =>
      client.query(`BEGIN; SELECT * FROM account WHERE id = 101;
        /* a comment */ SELECT settee_join('${xid}', '${mode}');
        UPDATE account SET money = 1 WHERE id = 101; SAVEPOINT a;
        UPDATE account SET money = 2; ROLLBACK TO SAVEPOINT a;
        UPDATE account SET money = 3 WHERE id = 2; COMMIT`),
    )
    await expectBalances(untouched)
  })

  test(`${mode}: COMMIT fails if the global transaction has ended since the join`, async () => {
    await rollBack((xid) => join(xid, mode))
    await client.query(pay, 1, 1)
    await refuses(client.query('COMMIT'), '25000')
    assert.equal(await readBalances(cluster), untouched)
  })

  test(`${mode}: a single database needs no table rules`, async () => {
    await using single = await startProxy(cluster, ['xa', 'at'], {
      name: `single-${mode}`,
      shards: ['s0'],
      tables: {},
    })
    await using other = await connect(single.url)
    await rollBack(async (xid) => {
      await join(xid, mode, other)
      await other.query('UPDATE account SET money = (SELECT 1) WHERE money > ?', 0)
      assert.deepEqual(await other.query('SELECT sum(money) AS n FROM account'), [{ n: '2' }])
      await other.query('COMMIT')
    })
    await expectBalances(untouched)
  })
}

function testRefusals(): void {
  test('after a refused join, the transaction cannot write', async () => {
    const endedXid = (await commit(async (xid) => xid)) as string
    await commit(async (xid) => {
      const cases: [first: string, sql: string, message: RegExp][] = [
        ['BEGIN', "SELECT settee_join('')", /is not an xid/],
        ['BEGIN', 'SELECT settee_join(NULL)', /is not an xid/],
        ['BEGIN', "SELECT settee_join('order-7')", /"order-7" is not an xid/],
        ['BEGIN', `SELECT settee_join('${endedXid}')`, /has ended/],
        ['BEGIN', `SELECT settee_join('${xid}', 'tcc')`, /"tcc" is not in --branch-modes/],
        ['BEGIN; UPDATE account SET money = 0', `SELECT settee_join('${xid}')`, /has a write/],
        ['BEGIN; SAVEPOINT a', `SELECT settee_join('${xid}')`, /savepoint/],
        [`BEGIN; SELECT settee_join('${xid}')`, "SELECT settee_join('a:1:1')", /has joined/],
        cluster.kind === 'mysql'
          ? ['BEGIN', `SET @settee_xid = '${xid}'`, /send SELECT settee_join/]
          : ['BEGIN', `SET LOCAL settee.xid = '${xid}'`, /send SELECT settee_join/],
      ]
      for (const [first, sql, message] of cases) {
        await client.query(first)
        await refuses(client.query(sql), '25000', message)
        await assert.rejects(client.query(pay, 1, 1))
        await client.query('ROLLBACK')
      }
      await refuses(client.query('SELECT settee_join(?)', xid), '25000', /send BEGIN/)
      await refuses(client.query(`SELECT settee_join('${xid}'); SELECT 1`), '25000', /send BEGIN/)
    })
    assert.equal(await readBalances(cluster), untouched)
  })

  test('a join fails on a proxy without modes, and on a database', async () => {
    await using plain = await startProxy(cluster, [])
    for (const url of [plain.url, cluster.urls['s0']!]) {
      await using other = await connect(url)
      await commit((xid) => assert.rejects(join(xid, 'at', other), /--branch-modes|settee_join/))
    }
  })
}

function testAt(): void {
  test('at: a statement that cannot be undone is refused', async () => {
    await commit(async (xid) => {
      const statements = [
        'INSERT INTO keyless VALUES (1)',
        'TRUNCATE account',
        'TRUNCATE keyless',
        'DROP TABLE keyless',
        'COMMIT AND CHAIN',
      ]
      for (const sql of statements) {
        await join(xid, 'at')
        await refuses(client.query(sql), '0A000')
        await client.query('ROLLBACK')
      }
    })
    assert.deepEqual(await client.query('SELECT * FROM keyless'), [])
    assert.equal(await readBalances(cluster), untouched)
  })

  test('at: a rollback restores large numbers, text and bytes', async () => {
    const sql = "INSERT INTO account (id, money, name, mood, photo) VALUES (?, ?, ?, 'calm', ?)"
    const id = '9007199254740993'
    await client.query(sql, id, '1'.repeat(30), 'a\\"ü😀\'', Buffer.of(0, 255, 39))
    const select = 'SELECT * FROM account WHERE id > 102'
    const rows = await client.query(select)
    await rollBack(async (xid) => {
      await join(xid, 'at')
      const locked = await client.query('SELECT * FROM account ORDER BY id DESC FOR UPDATE')
      assert.deepEqual([locked.length, locked[0]], [5, rows[0]])
      await client.query(
        'UPDATE account SET name = ?, photo = ? WHERE id > 102',
        null,
        Buffer.of(1),
      )
      await client.query('DELETE FROM account WHERE id > ?', 102)
      await client.query('COMMIT')
    })
    assert.deepEqual(await client.query(select), rows)
    await client.query('DELETE FROM account WHERE id > 102')
  })

  test('at: a global lock fails a COMMIT, and a partial commit prevents the global commit', async () => {
    await rollBack(async (holder) => {
      await join(holder, 'at')
      await client.query('UPDATE account SET money = 0 WHERE id = 101; COMMIT')
      await commit(async (xid) => {
        await join(xid, 'at')
        await refuses(client.query('SELECT 1 FROM account WHERE id = 101 FOR UPDATE'), '40001')
        await client.query('ROLLBACK')
        await join(xid, 'at')
        for (const id of [101, 1]) await client.query(pay, 1, id)
        await refuses(client.query('COMMIT'), '40001', /Run the local transaction again/)
      })
      const partial = commit(async (xid) => {
        await join(xid, 'at')
        await client.query(pay, 1, 1)
        await client.query(pay, 1, 101)
        await assert.rejects(client.query('COMMIT'), /roll back the global transaction/)
      })
      await assert.rejects(partial, { code: 'SETTEE_TX_ROLLED_BACK' })
    })
    await expectBalances(untouched)
  })
}

function testPostgres(): void {
  test('at: a named statement returns its rows as text or binary', async () => {
    const driver = client.driver as pg.Client
    await rollBack(async (xid) => {
      const text = `UPDATE account SET money = 1, mood = 'calm' WHERE id = $1
        RETURNING 7::int AS n, name, mood`
      for (const binary of [false, true]) {
        await driver.query('BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
        await driver.query({ name: 'join', text: 'SELECT settee_join($1)', values: [xid] })
        const query = { name: 'pay', text, values: [101], binary }
        const { rows, rowCount, fields } = await driver.query(query)
        assert.deepEqual([rows, rowCount], [[{ n: 7, name: null, mood: 'calm' }], 1])
        assert.equal(fields[0]!.format, binary ? 'binary' : 'text')
        await driver.query('COMMIT')
      }
      await join(xid, 'at')
      await refuses(client.query('COPY keyless FROM STDIN'), '0A000')
      await client.query('ROLLBACK')
    })
    await expectBalances(untouched)
  })
}

function testMysql(): void {
  test('without autocommit, only COMMIT, ROLLBACK or a reset ends a joined transaction', async () => {
    await rollBack(async (xid) => {
      await client.query('SET autocommit = 0')
      await client.query('SELECT settee_join(?, ?)', xid, 'xa')
      await client.query(pay, 1, 1)
      for (const sql of [
        'BEGIN',
        'SET autocommit = 1',
        'DROP TABLE keyless',
        'LOCK TABLES keyless READ',
      ])
        await refuses(client.query(sql), '0A000', /has joined/)
      await (client.driver as mysql.Connection).reset()
      await client.query(pay, 1, 2)
    })
    await expectBalances('1=100 2=101 101=100 102=100')
  })

  test('after a deadlock, a joined transaction refuses statements until ROLLBACK', async () => {
    await using other = await connect(proxy.url)
    await rollBack(async (xid) => {
      const clients = [client, other]
      for (const [at, one] of clients.entries()) {
        await join(xid, 'xa', one)
        await one.query(pay, 1, 1 + at)
      }
      const results = await Promise.allSettled(clients.map((one, at) => one.query(pay, 1, 2 - at)))
      const victim = clients[results.findIndex(({ status }) => status === 'rejected')]!
      await refuses(victim.query(pay, 1, 101), '40001', /send ROLLBACK/)
      for (const one of clients) await one.query('ROLLBACK')
    })
    assert.equal(await readBalances(cluster), untouched)
  })
}
