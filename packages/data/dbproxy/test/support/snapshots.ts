/** Reads across shards while a transaction has committed on only one of its two shards. */
import assert from 'node:assert/strict'
import { after, afterEach, before, suite, test } from 'node:test'
import { at as atMysql, mysqlUndoLogDdl } from '@settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { freePort } from '@settee/databases/free-port'
import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { until } from '@settee/test-support/until'
import { createTx, type Tx } from '@settee/tx'
import { xa as xaMysql } from '@settee/xa/mysql'
import { xa as xaPostgres } from '@settee/xa/postgres'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { defineRules } from '../../src/core/layout.ts'
import type { EngineOptions } from '../../src/engine/options.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { sharded as shardedMysql } from '../../src/mysql.ts'
import { sharded as shardedPostgres } from '../../src/postgres.ts'
import { openSqlClient, type QueryResult, type SqlClient } from './differential.ts'
import { startWatchedProxy, type WatchedProxy } from './watched-proxy.ts'

const range = [{ below: 100, shard: 's0' }, { below: 200, shard: 's1' }, { shard: 's2' }] as const
const rules = defineRules({
  name: 'snapshots',
  shards: ['s0', 's1', 's2', 's3'],
  tables: {
    account: { key: 'id', type: 'integer', range },
    ticket: { key: 'id', with: 'account' },
  },
})
const sum = 'SELECT sum(money) FROM account'
const moneyOf = (id: number): string => `SELECT money FROM account WHERE id = ${id}`
const add = (id: number, amount: number): string =>
  `UPDATE account SET money = money + ${amount} WHERE id = ${id}`
const setNext = (level: string): string => `SET TRANSACTION ISOLATION LEVEL ${level}`
const setSession = (level: string): string => `SET SESSION TRANSACTION ISOLATION LEVEL ${level}`
const transfer = ['BEGIN', add(1, -5), add(101, 5)]

/** Each gives the total of 100 in the first column of its rows. */
const reads = {
  gather: sum,
  stream: 'SELECT money FROM account ORDER BY id',
  general: 'SELECT a.money FROM account a JOIN account b ON a.id + 0 = b.id + 0',
  'general, with a table of the host': `SELECT money FROM fees UNION ALL ${sum}`,
}

type Route = 'proxy' | 'pool'

let kind: DialectName
let servers: AsyncDisposableStack
/** The clients of the running test. */
let stack = new AsyncDisposableStack()
let watched: WatchedProxy
let proxyUrl: string

async function connect(route: Route, options?: Partial<EngineOptions<object>>): Promise<SqlClient> {
  const { relayed, cluster } = watched
  const poolOptions = route === 'pool' ? { rules, tx: cluster.tx, ...options } : undefined
  return stack.use(await openSqlClient(relayed, poolOptions as never, proxyUrl))
}

/** Returns the total of the last result's first column. */
async function run(client: SqlClient, ...texts: string[]): Promise<number> {
  let result: QueryResult = {}
  for (const text of texts) {
    result = await client.runQuery(text)
    assert.equal(result.message, undefined, text)
  }
  return (result.rows ?? []).reduce((total, [cell]) => total + Number(cell), 0)
}

function begin(level: string): string[] {
  return kind === 'postgres'
    ? [`BEGIN ISOLATION LEVEL ${level}`]
    : [`SET TRANSACTION ISOLATION LEVEL ${level}`, 'BEGIN']
}

/** Holds back the `nth` request that matches, until the returned function is called. */
function holdBack(pattern: RegExp, nth: number): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<() => void>()
  let count = 0
  watched.filters.request = (bytes, { target }) => {
    if (!pattern.test(bytes.toString('latin1')) || ++count !== nth) return bytes
    resolve(() => void target.write(bytes))
    return undefined
  }
  return promise
}

async function readPerShard(client: SqlClient): Promise<number> {
  return run(client, `/* settee:per-shard */ ${sum}`)
}

/** Begins a transfer whose commit stops after one shard. */
async function commitHalf(): Promise<{ hasReturned(): boolean; finish(): Promise<void> }> {
  const writer = await connect('proxy')
  await run(writer, ...transfer)
  const holding = holdBack(/COMMIT PREPARED|XA COMMIT(?!.*ONE PHASE)/s, 1)
  let hasReturned = false
  const committing = run(writer, 'COMMIT').finally(() => (hasReturned = true))
  const release = await holding
  // The first commit is held back, so only a concurrent one can change the sum.
  const probe = await connect('proxy')
  await until(async () => (await readPerShard(probe)) !== 100)
  return {
    hasReturned: () => hasReturned,
    async finish() {
      release()
      await committing
    },
  }
}

export function testSnapshots(dialect: DialectName): void {
  kind = dialect
  suite(`${kind}: common snapshots`, { timeout: 300_000 }, () => {
    before(async () => {
      servers = new AsyncDisposableStack()
      watched = await startWatchedProxy(servers, kind, rules)
      proxyUrl = await watched.listen()
      await run(
        await connect('proxy'),
        'CREATE TABLE account (id int PRIMARY KEY, money int, note int)',
        'CREATE TABLE fees (money int PRIMARY KEY)',
        'INSERT INTO account VALUES (1, 50, 0), (101, 50, 0), (201, 0, 0), (202, 0, 0)',
      )
    })
    afterEach(() =>
      stack
        .move()
        .disposeAsync()
        .finally(() => (stack = new AsyncDisposableStack())),
    )
    after(() => servers.disposeAsync())
    for (const route of ['proxy', 'pool'] as const) {
      testHalfCommit(route)
      testRepeatableRead(route)
      testSavepoints(route)
      if (kind === 'mysql') testLevelChanges(route)
    }
    testReadCommitted()
    if (kind === 'mysql') {
      testHiddenReads()
      testSnapshotAfterLock()
    }
    testRewrite()
    testOneShard()
    testSerializable()
    testWithoutCoordinator()
    testWrappedPools()
  })
}

function testHalfCommit(route: Route): void {
  const forms = {
    alone: [],
    'READ COMMITTED': [...begin('READ COMMITTED'), moneyOf(1)],
    'READ COMMITTED after a write': [
      ...begin('READ COMMITTED'),
      'INSERT INTO account VALUES (@, 0, 0)',
    ],
    'REPEATABLE READ': begin('REPEATABLE READ'),
  }
  for (const [form, texts] of Object.entries(forms)) {
    test(`${route}, ${form}: reads and COMMIT wait for the last shard`, async () => {
      const readers = await Promise.all(Object.values(reads).map(() => connect(route)))
      for (const [at, reader] of readers.entries())
        await run(reader, ...texts.map((text) => text.replace('@', String(50 + at))))
      const half = await commitHalf()
      const totals = Object.values(reads).map((text, at) => run(readers[at]!, text))
      // Neither a read nor a commit on other shards waits.
      const other = await connect(route)
      await run(other, 'BEGIN', add(201, 1), add(202, -1), 'COMMIT')
      assert.equal(half.hasReturned(), false)
      await half.finish()
      assert.deepEqual(await Promise.all(totals), [100, 100, 100, 100])
      for (const reader of readers) await run(reader, 'ROLLBACK')
    })
  }
}

function testRepeatableRead(route: Route): void {
  const begins = {
    postgres: [
      [
        'BEGIN',
        'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY',
        'LOCK account IN ACCESS SHARE MODE',
      ],
      [...begin('REPEATABLE READ'), "SELECT set_config('app.user', 'ada', true)"],
      ['SET default_transaction_isolation = "repeatable read"', 'BEGIN'],
      ['BEGIN', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'COMMIT AND CHAIN'],
      ['BEGIN', ...begin('REPEATABLE READ')],
      ['BEGIN -- not read committed\nISOLATION LEVEL REPEATABLE READ'],
    ],
    mysql: [
      ['BEGIN'],
      ['BEGIN', add(201, 0), 'SAVEPOINT one'],
      ['BEGIN', 'SAVEPOINT one', moneyOf(101), 'ROLLBACK TO SAVEPOINT one'],
      ['SET autocommit = 0'],
      ['SET autocommit = 0', 'SHOW TABLES'],
      // MySQL has no temporary tables in an XA transaction.
      ...(mysqlFlavour() === 'mariadb'
        ? [['SET autocommit = 0', 'CREATE TEMPORARY TABLE scratch (id int)']]
        : []),
      ['BEGIN', add(201, 0), setSession('READ COMMITTED')],
      [setSession('READ COMMITTED'), setNext('REPEATABLE READ'), 'SELECT @@autocommit', 'BEGIN'],
      [setNext('READ COMMITTED'), 'COMMIT', 'BEGIN'],
      ['START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT'],
    ],
  }
  for (const texts of begins[kind]) {
    test(`${route}: a transfer between two reads is not seen after ${texts.join('; ')}`, async () => {
      const [reader, writer] = [await connect(route), await connect(route)]
      const first = await run(reader, ...texts, moneyOf(1))
      await run(writer, ...transfer, 'COMMIT')
      assert.equal(first + (await run(reader, moneyOf(101))), 100)
      assert.equal(await run(reader, sum), 100)
      await run(reader, 'COMMIT')
      assert.equal(await run(reader, moneyOf(1)), first - 5)
      await run(reader, 'ROLLBACK')
    })
  }
}

function testSavepoints(route: Route): void {
  const back = 'ROLLBACK TO SAVEPOINT one'
  const forms = [
    [add(201, 0), 'SAVEPOINT one', moneyOf(1), back],
    [add(201, 0), 'SAVEPOINT one', sum, back],
    [moneyOf(1), 'SAVEPOINT one', moneyOf(101), back],
  ]
  for (const texts of forms) {
    test(`${route}: the snapshot outlasts ${texts.join('; ')}`, async () => {
      const [reader, writer] = [await connect(route), await connect(route)]
      const first = await run(writer, moneyOf(1))
      await run(reader, ...begin('REPEATABLE READ'), ...texts)
      await run(writer, ...transfer, 'COMMIT')
      assert.equal(await run(reader, moneyOf(101)), 100 - first)
      assert.equal(await run(reader, moneyOf(1)), first)
      await run(reader, 'ROLLBACK')
    })
  }
}

function testLevelChanges(route: Route): void {
  const forms = [
    ['SET autocommit = 0', 'SELECT @@sql_auto_is_null', setSession('READ COMMITTED')],
    ['SET autocommit = 0', 'SHOW VARIABLES', setNext('READ COMMITTED')],
    [setNext('READ COMMITTED'), 'SELECT 1', 'BEGIN'],
    [setSession('READ COMMITTED'), 'BEGIN', add(201, 0), setSession('REPEATABLE READ')],
    ['BEGIN', add(201, 0), 'SAVEPOINT one'],
  ]
  for (const texts of forms) {
    const hasSnapshot = !texts.some((text) => text.includes('READ COMMITTED'))
    test(`${route}: a later transfer is seen after ${texts.join('; ')}`, async () => {
      const [reader, writer] = [await connect(route), await connect(route)]
      const first = await run(writer, moneyOf(1))
      await run(reader, ...texts, ...(hasSnapshot ? [] : [moneyOf(1), moneyOf(101)]))
      await run(writer, ...transfer, 'COMMIT')
      assert.equal(await run(reader, moneyOf(1)), first - 5)
      assert.equal(await run(reader, moneyOf(101)), 105 - first)
      await run(reader, 'ROLLBACK')
    })
  }
}

function testReadCommitted(): void {
  test('READ COMMITTED sees its own writes and later commits, and keeps its savepoints', async () => {
    const [client, writer] = [await connect('proxy'), await connect('proxy')]
    await run(client, ...begin('READ COMMITTED'), moneyOf(101), add(201, 7), 'SAVEPOINT one')
    assert.equal(await run(client, sum), 107)
    await run(writer, add(1, 1))
    assert.equal(await run(client, add(101, 20), sum), 128)
    assert.equal(await run(client, 'ROLLBACK TO SAVEPOINT one', reads.general), 108)
    assert.equal(await run(client, 'ROLLBACK', add(1, -1), sum), 100)
  })

  test('a read that fails on one shard leaves no transaction open', async () => {
    const [client, writer] = [await connect('proxy'), await connect('proxy')]
    const failing = 'SELECT (SELECT 1 UNION SELECT id) FROM account ORDER BY id'
    assert.notEqual((await client.runQuery(failing)).error, undefined)
    await run(writer, add(101, 1))
    assert.equal(
      await run(client, add(101, -1), moneyOf(1)),
      100 - (await run(writer, moneyOf(101))),
    )
  })
}

/** MySQL: these statements take the first shard's snapshot, although they are no plain reads. */
function testHiddenReads(): void {
  const statements = {
    'a subquery of a locking read': `SELECT (${moneyOf(1)}) FROM fees FOR UPDATE`,
    'a function': 'SELECT count_fees()',
    'a procedure': 'CALL read_fees()',
  }
  before(async () => {
    await run(
      await connect('proxy'),
      'INSERT INTO fees VALUES (0)',
      'CREATE FUNCTION count_fees() RETURNS int READS SQL DATA RETURN (SELECT count(*) FROM fees)',
      'CREATE PROCEDURE read_fees() SELECT count(*) INTO @count FROM fees',
    )
  })
  for (const [name, text] of Object.entries(statements)) {
    test(`after ${name}, a sum sees no half transfer, and fails at most once`, async () => {
      const [reader, writer] = [await connect('proxy'), await connect('proxy')]
      const results = []
      for (let round = 0; round < 2; round++) {
        await run(reader, 'BEGIN', text)
        await run(writer, ...transfer, 'COMMIT')
        const { error, rows } = await reader.runQuery(sum)
        results.push(error ?? Number(rows![0]![0]))
        await run(reader, 'ROLLBACK')
      }
      assert.deepEqual(results, [name.includes('subquery') ? 100 : 'ER_LOCK_DEADLOCK', 100])
    })
  }
}

/** The usual way to decide on a sum at REPEATABLE READ: lock first, and only then read. */
function testSnapshotAfterLock(): void {
  test('a write of a unique value leaves the snapshot to the first plain read', async () => {
    await run(
      await connect('proxy'),
      'CREATE TABLE ticket (code varchar(9) PRIMARY KEY, id int, seat int UNIQUE)',
    )
    for (const route of ['proxy', 'pool'] as const) {
      const [client, writer] = [await connect(route), await connect(route)]
      await run(client, 'BEGIN', add(202, 0), `INSERT INTO ticket VALUES ('${route}', 1, 7)`)
      await run(client, `UPDATE ticket SET seat = 8 WHERE id = 1 AND code = '${route}'`)
      await run(client, `INSERT INTO ticket VALUES ('${route} 2', 102, 9)`)
      await run(writer, ...transfer, 'COMMIT')
      const locked = await run(client, `${moneyOf(1)} FOR UPDATE`)
      assert.deepEqual([await run(client, moneyOf(1)), await run(client, sum)], [locked, 100])
      const { error } = await client.runQuery("INSERT INTO ticket VALUES ('other', 101, 8)")
      assert.equal(error, 'ER_DUP_ENTRY')
      await run(client, 'ROLLBACK')
    }
  })
}

function testRewrite(): void {
  test('reads neither miss the rows of a table that is rewritten, nor deadlock with that', async () => {
    const migration = await connect('proxy')
    const state = { isChanging: true }
    const reading = (['proxy', 'pool'] as const).map(async (route) => {
      const reader = await connect(route)
      const totals = new Set<number>()
      while (state.isChanging) totals.add(await run(reader, route === 'pool' ? sum : reads.stream))
      return [...totals]
    })
    try {
      for (const type of ['bigint', 'int', 'bigint', 'int', 'bigint', 'int'])
        await run(
          migration,
          `ALTER TABLE account ${kind === 'mysql' ? 'MODIFY note' : 'ALTER note TYPE'} ${type}`,
        )
    } finally {
      state.isChanging = false
    }
    assert.deepEqual(await Promise.all(reading), [[100], [100]])
  })
}

function testOneShard(): void {
  test('transactions that stay on one shard stop taking snapshots elsewhere, until one needs them', async () => {
    const [client, writer] = [await connect('proxy'), await connect('proxy')]
    const start = [...begin('REPEATABLE READ'), 'SELECT money AS once FROM account WHERE id = 1']
    const countBegins = (): number =>
      watched.sent.filter((text) => /BEGIN|XA START/.test(text)).length
    for (let round = 0; round < 20; round++) await run(client, ...start, 'COMMIT')
    const before = countBegins()
    await run(client, ...start)
    assert.equal(countBegins(), before + 1)

    await run(writer, ...transfer, 'COMMIT')
    const { error } = await client.runQuery(moneyOf(101))
    assert.equal(error, kind === 'postgres' ? '40001' : 'ER_LOCK_DEADLOCK')
    const first = await run(client, 'ROLLBACK', ...start)
    await run(writer, ...transfer, 'COMMIT')
    assert.equal(first + (await run(client, moneyOf(101))), 100)
    await run(client, 'COMMIT')
  })

  test('a rollback to a savepoint does not hide that a transaction has read another shard', async () => {
    const [client, writer] = [await connect('proxy'), await connect('proxy')]
    const start = [...begin('REPEATABLE READ'), 'SELECT money AS saved FROM account WHERE id = 1']
    for (let round = 0; round < 20; round++) await run(client, ...start, 'COMMIT')
    await run(client, ...start, 'SAVEPOINT one', 'ROLLBACK TO SAVEPOINT one')
    await run(writer, ...transfer, 'COMMIT')
    const { error } = await client.runQuery(moneyOf(101))
    assert.equal(error, kind === 'postgres' ? '40001' : 'ER_LOCK_DEADLOCK')
    await run(client, 'ROLLBACK')
  })
}

function testSerializable(): void {
  test('SERIALIZABLE works on one shard, and on several only where locks provide it', async () => {
    const client = await connect('pool')
    await run(client, ...begin('SERIALIZABLE'), 'SELECT 1', add(101, 0), moneyOf(101))
    const { error } = await client.runQuery(moneyOf(1))
    assert.equal(error, kind === 'postgres' ? 'SETTEE_DBPROXY_REFUSED' : undefined)
    await run(client, 'ROLLBACK')
    if (kind === 'mysql') return
    await run(client, 'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE')
    assert.match((await client.runQuery('UPDATE account SET note = 1')).message!, /SERIALIZABLE/)
    assert.equal(await run(client, 'SELECT sum(note) FROM account'), 0)
  })
}

function testWithoutCoordinator(): void {
  test('without a coordinator, only one shard and the explicitly weaker read work', async () => {
    const tx = createTx({
      applicationId: 'away',
      address: `127.0.0.1:${await freePort()}`,
      onWarning: () => {},
    })
    stack.defer(() => tx.close())
    const cases = [
      [{ tx: undefined }, 'SETTEE_DBPROXY_REFUSED'],
      [{ tx, connectTimeoutMs: 2000 }, 'SETTEE_DBPROXY_UNAVAILABLE'],
    ] as const
    for (const [options, code] of cases) {
      const client = await connect('pool', options as never)
      const { error, message } = await client.runQuery(sum)
      assert.equal(error, code)
      assert.match(message!, /settee:per-shard/)
      assert.equal(await readPerShard(client), 100)
      await run(client, ...begin('REPEATABLE READ'), moneyOf(1), add(1, 0), 'COMMIT')
      const weaker = await connect('pool', { ...options, snapshot: 'per-shard' } as never)
      assert.equal(await run(weaker, ...begin('REPEATABLE READ'), moneyOf(1), sum), 100)
      await run(weaker, 'COMMIT')
    }
  })
}

const wrappers = {
  postgres: { at: atPostgres, xa: xaPostgres },
  mysql: { at: atMysql, xa: xaMysql },
}

async function openWrappedPool(mode: 'at' | 'xa'): Promise<{ tx: Tx; pool: pg.Pool }> {
  const { cluster, relayed } = watched
  const tx = createTx({ applicationId: mode, address: cluster.coordinatorAddress })
  stack.defer(() => tx.close())
  const ddl = kind === 'postgres' ? postgresUndoLogDdl() : mysqlUndoLogDdl()
  for (const url of Object.values(cluster.urls)) await cluster.runQuery(url, ddl)
  const open = (url: string): unknown =>
    kind === 'postgres'
      ? new pg.Pool({ connectionString: url }).on('error', () => {})
      : mysql.createPool(url)
  const wrap = (name: string) => [
    name,
    wrappers[kind][mode](tx, open(relayed.urls[name]!) as never),
  ]
  const sharded = (kind === 'postgres' ? shardedPostgres : shardedMysql) as typeof shardedPostgres
  const pool = sharded({ rules, tx, pools: Object.fromEntries(rules.shards.map(wrap)) })
  stack.defer(() => pool.end())
  return { tx, pool }
}

/** Sums while the `nth` request that matches is held back. */
async function sumDuring(pattern: RegExp, nth: number): Promise<{ total: Promise<number> }> {
  const [reader, probe] = [await connect('proxy'), await connect('proxy')]
  const total = holdBack(pattern, nth).then(async (release) => {
    await until(async () => (await readPerShard(probe)) !== 100)
    const reading = run(reader, sum)
    await readPerShard(probe)
    release()
    return reading
  })
  return { total }
}

function testWrappedPools(): void {
  const both =
    'UPDATE account SET money = money + CASE id WHEN 1 THEN -5 ELSE 5 END WHERE id IN (1, 101)'
  const localCommit = /(?<![A-Z_])COMMIT\b/
  const checkSums = async (pool: pg.Pool): Promise<void> => {
    const client = await (kind === 'mysql'
      ? (pool as never as mysql.Pool).getConnection()
      : pool.connect())
    const query = (text: string) => (client as pg.PoolClient).query(text) as Promise<never>
    for (const texts of [[], begin('READ COMMITTED'), begin('REPEATABLE READ')]) {
      for (const text of texts) await query(text)
      const result = await query(sum)
      assert.match(JSON.stringify(result[kind === 'mysql' ? 0 : 'rows']), /"100"/)
      if (texts.length > 0) await query('COMMIT')
    }
    client.release()
  }

  test('a local transaction in AT mode is seen whole, also while it is rolled back', async () => {
    const { tx, pool } = await openWrappedPool('at')
    let duringRollback: Promise<number> | undefined
    const running = tx.run({ name: 'transfer' }, async () => {
      const { total } = await tx.outside(() => sumDuring(localCommit, 2))
      await pool.query(both)
      assert.equal(await total, 100)
      await checkSums(pool)
      duringRollback = (await tx.outside(() => sumDuring(localCommit, 2))).total
      throw new Error('undo it')
    })
    await assert.rejects(running, /undo it/)
    assert.equal(await duringRollback, 100)
    await checkSums(pool)
  })

  test('so is one on pools that xa() wraps', async () => {
    const { tx, pool } = await openWrappedPool('xa')
    await tx.run({ name: 'read' }, () => checkSums(pool))
    const { total } = await sumDuring(/COMMIT PREPARED|XA COMMIT/, 1)
    await tx.run({ name: 'transfer' }, () => pool.query(both))
    assert.equal(await total, 100)
  })
}
