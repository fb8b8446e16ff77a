/** What migration tools and outdated processes can do to the shards, for both databases. */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { processLogger } from '@settee/kit'
import { until } from '@settee/test-support/until'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { Rules } from '../../src/core/rules.ts'
import { createEngine } from '../../src/engine/engine.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { sequenceDdl } from '../../src/ids/counters.ts'
import { listenMysql } from '../../src/mysql/wire/server.ts'
import { listenPostgres } from '../../src/postgres/wire/server.ts'
import { loadDialect } from '../../src/server/databases.ts'
import { startTestCluster, withNewShards, type TestCluster } from './cluster.ts'
import { openSqlClient } from './differential.ts'
import { MoveFixture } from './move-fixture.ts'
import { encode, RawClient } from './postgres-wire.ts'

type Tables = Rules['tables']

interface Client extends AsyncDisposable {
  /** Returns the rows of the last text. */
  run(...texts: string[]): Promise<string>
  fails(text: string, code: string, words?: RegExp): Promise<string>
}

const range = [{ below: 100, shard: 's0' }, { shard: 's1' }] as const
const byUser = { key: 'user_id', type: 'integer', range } as const
const orders: Tables = { orders: { ...byUser, uniquePerShard: true } }
const [refused, differs, badRules] = ['REFUSED', 'SCHEMA_DIFFERS', 'BAD_RULES'].map(
  (name) => `SETTEE_DBPROXY_${name}`,
) as [string, string, string]

let servers: TestCluster
let isPostgres: boolean

/** @param hasBarrier whether the table exists beforehand, as release 0.4.0 needs it. */
async function createShards(hasBarrier = false): Promise<TestCluster> {
  const cluster = await withNewShards(servers, 2)
  for (const url of hasBarrier ? [] : Object.values(cluster.urls))
    await cluster.runQuery(url, 'DROP TABLE settee_barrier')
  return cluster
}

function rulesOf({ urls, shards }: TestCluster, tables: Tables): Rules {
  return { name: `of_${new URL(urls['s0']!).pathname.slice(1)}`, shards, tables }
}

async function connect(cluster: TestCluster, tables: Tables, options = {}): Promise<Client> {
  const rules = rulesOf(cluster, tables)
  const client = await openSqlClient(cluster, { rules, tx: cluster.tx, ...options })
  return {
    async run(...texts) {
      let result = ''
      for (const text of texts) {
        const { rows = [], message } = await client.runQuery(text)
        assert.equal(message, undefined, text)
        result = rows.join(' ')
      }
      return result
    },
    async fails(text, code, words = /./) {
      const { error, message = '' } = await client.runQuery(text)
      assert.equal(error, code, `${text}: ${message}`)
      assert.match(message, words)
      return message
    },
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  }
}

async function direct(cluster: TestCluster, shard: string, sql: string): Promise<string> {
  return (await cluster.runQuery(cluster.urls[shard]!, sql)).map(Object.values).join(' ')
}

async function startProxy(cluster: TestCluster, tables: Tables) {
  const entries = Object.entries(cluster.urls).map(([name, url]) => [
    name,
    isPostgres ? new pg.Pool({ connectionString: url }) : mysql.createPool(url).pool,
  ])
  const options = { rules: rulesOf(cluster, tables), pools: Object.fromEntries(entries) }
  const engine = createEngine(await loadDialect(cluster.kind), { ...options, tx: cluster.tx })
  const listen = isPostgres ? listenPostgres : listenMysql
  const port = await listen({ engine, port: 0, users: { app: 'app' }, log: processLogger })
  return {
    login: { host: '127.0.0.1', port: port.port, user: 'app', password: 'app' },
    [Symbol.asyncDispose]: () => port.stop().then(() => engine.close()),
  }
}

export function testTools(kind: DialectName): void {
  isPostgres = kind === 'postgres'
  suite(`${kind}: tools`, () => {
    before(async () => {
      servers = await startTestCluster(kind, { shardCount: 1, startMysql: startMysqlFamily })
    })
    after(() => servers?.[Symbol.asyncDispose]())
    test('a login gets the sharded database, or fails', testLogin)
    for (const hasBarrier of [false, true]) {
      const origin = hasBarrier ? 'that release 0.4.0 left' : 'that Settee creates'
      test(`a tool that drops everything keeps the tables ${origin}`, () => testReset(hasBarrier))
    }
    test('a failed schema change is completed by the same statement, or abandoned', testResume)
    test('a schema change whose connection is lost takes effect once', testLostChange)
    test('concurrent changes of a table have the same order on all shards', testOrder)
    test('no schema change strands rows', testKeyChanges)
    test('a process notices the schema change of another before its next write', testCatalog)
    test('a changed rule is accepted only if the rows fit it, and outdates the old one', testRules)
    test('after a move, a process with the old rules does not answer', testMove)
    if (isPostgres) test('a login with ordinary grants gets the GRANT that it lacks', testGrant)
    if (isPostgres) test("a dump's statements for Settee's tables restore", testRestore)
  })
}

async function testGrant(): Promise<void> {
  const cluster = await createShards()
  await using owner = await connect(cluster, { orders: byUser })
  await owner.run(
    'CREATE TABLE orders (user_id int, reference int UNIQUE)',
    'INSERT INTO orders VALUES (1, 1), (101, 2)',
  )
  await direct(cluster, 's0', "CREATE USER the_user PASSWORD 'pw'")
  const grant = async (sql: string): Promise<void> => {
    for (const shard of cluster.shards) await direct(cluster, shard, sql)
  }
  await grant('GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO the_user')
  const login = { username: 'the_user', password: 'pw' }
  const entries = Object.entries(cluster.urls).map(([name, url]) => [
    name,
    Object.assign(new URL(url), login).href,
  ])
  await using user = await connect(
    { ...cluster, urls: Object.fromEntries(entries) },
    { orders: byUser },
  )
  const insert = 'INSERT INTO orders VALUES (2, 3), (102, 4)'
  await grant((await user.fails(insert, 'SETTEE_DBPROXY_BAD_OPTION')).split('each shard: ')[1]!)
  await user.run(insert)
}

async function testLogin(): Promise<void> {
  const cluster = await createShards()
  await using proxy = await startProxy(cluster, orders)
  const [first, second] = Object.values(cluster.urls).map((url) => new URL(url).pathname.slice(1))
  const logIn = async (database: string): Promise<void> => {
    if (!isPostgres) return (await mysql.createConnection({ ...proxy.login, database })).end()
    const client = new pg.Client({ ...proxy.login, database }).on('error', () => {})
    await client.connect().finally(() => client.end())
  }
  const code = isPostgres ? '3D000' : 'ER_BAD_DB_ERROR'
  await logIn(first!)
  for (const name of ['test_shop', 'postgres', second!]) await assert.rejects(logIn(name), { code })
  await using client = await connect(cluster, orders)
  for (const text of ['CREATE DATABASE test_shop', `DROP DATABASE ${second}`])
    await client.fails(text, refused)
  if (isPostgres) {
    await logIn(rulesOf(cluster, orders).name)
    return
  }
  await client.fails(`USE ${second}`, code)
  await client.run(`CREATE DATABASE IF NOT EXISTS ${first}`, `USE ${first}`)
  const connection = await mysql.createConnection({ ...proxy.login, database: first! })
  await assert.rejects(connection.changeUser({ database: second! }), { code })
  connection.destroy()
}

async function testReset(hasBarrier: boolean): Promise<void> {
  const cluster = await createShards(hasBarrier)
  const stored = "INSERT INTO settee_sequence VALUES ('kept', 7)"
  if (hasBarrier) await direct(cluster, 's0', `${sequenceDdl(cluster.kind)}; ${stored}`)
  const tables = { orders: { ...byUser, ids: { id: 'sequence' } } } as const
  await using client = await connect(cluster, tables)
  const create = 'CREATE TABLE orders (id bigint, user_id int)'
  const insert = 'INSERT INTO orders (user_id) VALUES (1), (101)'
  await client.run(create, insert)
  // Release 0.4.0 uses the unqualified names.
  if (!hasBarrier) await direct(cluster, 's0', stored)
  const schema = isPostgres ? "'public'" : 'DATABASE()'
  const listed = await client.run(`SELECT t.table_name FROM information_schema.tables t
    WHERE table_type = 'BASE TABLE' AND table_schema = ${schema} OR FALSE ORDER BY 1`)
  assert.equal(
    listed,
    isPostgres && hasBarrier ? 'orders settee_barrier settee_sequence' : 'orders',
  )
  if (!isPostgres) assert.equal(await client.run('SHOW FULL TABLES'), 'orders,BASE TABLE')
  const resets = [
    ['DROP TABLE settee_barrier, orders, settee_sequence'],
    [
      'CREATE TABLE plain (id int)',
      `TRUNCATE ${isPostgres ? 'plain, ' : ''}settee_sequence`,
      'DELETE FROM settee_sequence',
      'DROP TABLE orders',
    ],
    ['DROP VIEW settee_barrier', 'DROP TABLE IF EXISTS settee_shard_state', 'DROP TABLE orders'],
    isPostgres
      ? ['DROP SCHEMA settee_shard CASCADE', 'DROP SCHEMA public CASCADE', 'CREATE SCHEMA public']
      : ['ALTER TABLE settee_barrier DROP name', 'DROP TABLE orders'],
    isPostgres
      ? ['BEGIN', 'DROP SCHEMA public, settee_shard CASCADE', 'CREATE SCHEMA public', 'COMMIT']
      : ['DROP TABLE `orders`, `settee_barrier`'],
  ]
  let proofCount = 0
  for (const reset of resets) {
    await client.run(...reset, create, insert)
    const kept = "SELECT next_value FROM settee_sequence WHERE name = 'kept'"
    assert.equal(await direct(cluster, 's0', kept), '7', reset[0])
    const count = Number(await direct(cluster, 's1', 'SELECT count(*) FROM settee_barrier'))
    assert.ok(count > proofCount, reset[0])
    proofCount = count
  }
}

async function testResume(): Promise<void> {
  const cluster = await createShards()
  await using client = await connect(cluster, orders)
  await using other = await connect(cluster, orders)
  await client.run(
    'CREATE TABLE orders (user_id int, city varchar(9))',
    "INSERT INTO orders VALUES (1, 'Oslo'), (101, 'Rome'), (102, 'Rome')",
  )
  const change = isPostgres
    ? 'CREATE UNIQUE INDEX CONCURRENTLY ON orders (city)'
    : 'ALTER TABLE orders ADD note int FIRST, ADD UNIQUE (city)'
  const message = await client.fails(change, differs, /succeeded on "s0"/)
  await other.fails('ALTER TABLE orders ADD more int', differs, new RegExp(RegExp.escape(change)))
  if (!isPostgres) await other.fails("INSERT INTO orders VALUES (3, 103, 'x')", differs)
  await other.fails(change, differs)
  await other.run("UPDATE orders SET city = 'Bern' WHERE user_id = 102", change)
  const indexes = isPostgres
    ? "SELECT count(*) FROM pg_index WHERE indrelid = 'orders'::regclass"
    : "SELECT count(*) FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'orders'"
  for (const shard of cluster.shards) assert.equal(await direct(cluster, shard, indexes), '1')

  // A pool without a coordinator changes PostgreSQL shard by shard too.
  await using plain = await connect(cluster, orders, { tx: undefined })
  const check = 'ALTER TABLE orders ADD CONSTRAINT small CHECK (user_id < 102)'
  const deletion = /DELETE FROM .*/.exec(await plain.fails(check, differs))![0]
  assert.notEqual(deletion, /DELETE FROM .*/.exec(message)![0])
  await direct(cluster, 's0', deletion)
  await plain.run('ALTER TABLE orders ADD more int')
  await plain.fails(check.replace('small', 'tiny'), differs)
  await direct(cluster, 's0', 'ALTER TABLE orders DROP CONSTRAINT tiny')
  await plain.run('ALTER TABLE orders DROP more')
}

async function testLostChange(): Promise<void> {
  const cluster = await createShards()
  await using client = await connect(cluster, orders, { tx: undefined })
  await using other = await connect(cluster, orders, { tx: undefined })
  await using holder = await openSqlClient(cluster, undefined, cluster.urls['s1'])
  await client.run('CREATE TABLE orders (user_id int, city varchar(9))')
  for (const [count, tookEffect] of [false, true].entries()) {
    // Each run of this statement adds one more constraint.
    const change = `ALTER TABLE orders ADD CHECK (user_id > ${count})`
    for (const text of ['BEGIN', 'SELECT * FROM orders']) await holder.runQuery(text)
    const failing = client.fails(change, differs)
    const waiting = isPostgres
      ? "SELECT pid FROM pg_stat_activity WHERE query LIKE 'ALTER%' AND wait_event_type = 'Lock'"
      : "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%' AND DB = DATABASE()"
    await until(async () => (await direct(cluster, 's1', waiting)) !== '')
    const id = await direct(cluster, 's1', waiting)
    await direct(cluster, 's1', isPostgres ? `SELECT pg_terminate_backend(${id})` : `KILL ${id}`)
    await failing
    await holder.runQuery('COMMIT')
    if (tookEffect) await direct(cluster, 's1', change)
    await other.run(change)
    const checks = isPostgres
      ? "SELECT count(*) FROM pg_constraint WHERE conrelid = 'orders'::regclass"
      : 'SELECT count(*) FROM information_schema.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = DATABASE()'
    for (const shard of cluster.shards)
      assert.equal(await direct(cluster, shard, checks), String(count + 1))
  }
}

async function testOrder(): Promise<void> {
  const cluster = await createShards()
  await using one = await connect(cluster, orders, { tx: undefined })
  await using other = await connect(cluster, orders, { tx: undefined })
  await one.run('CREATE TABLE orders (user_id int)')
  const changes = (prefix: string): string[] =>
    [1, 2, 3, 4].map((number) => `ALTER TABLE orders ADD ${prefix}${number} int`)
  await Promise.all([one.run(...changes('a')), other.run(...changes('b'))])
  const columns = `SELECT column_name FROM information_schema.columns WHERE table_name = 'orders'
    AND table_schema = ${isPostgres ? "'public'" : 'DATABASE()'} ORDER BY ordinal_position`
  const first = await direct(cluster, 's0', columns)
  assert.equal(first.split(' ').length, 9)
  assert.equal(await direct(cluster, 's1', columns), first)
}

const keyChanges = {
  both: [
    'DROP user_id',
    'ADD x int, DROP COLUMN /* old */ USER_ID',
    'RENAME COLUMN user_id TO old_id',
    'RENAME TO reversed',
    'RENAME TO plain',
  ],
  postgres: [
    'DROP COLUMN IF EXISTS "user_id" CASCADE',
    'ALTER user_id TYPE text',
    'ALTER COLUMN user_id SET DATA TYPE numeric(2)',
    'ATTACH PARTITION reversed DEFAULT',
    'DETACH PARTITION plain',
    'INHERIT reversed',
  ],
  mysql: [
    'CHANGE `user_id` old_id int',
    'MODIFY user_id varchar(9)',
    'CHANGE COLUMN user_id user_id tinyint',
    'EXCHANGE PARTITION p0 WITH TABLE reversed',
  ],
}

async function testKeyChanges(): Promise<void> {
  const cluster = await createShards()
  const reversed = { ...byUser, range: [{ below: 100, shard: 's1' }, { shard: 's0' }] }
  await using client = await connect(cluster, { ...orders, reversed })
  await client.run('CREATE TABLE orders (user_id int, user_id2 int)')
  await client.run('ALTER TABLE orders DROP user_id', 'ALTER TABLE orders ADD user_id int')
  await client.run('INSERT INTO orders (user_id) VALUES (1), (1000)')
  for (const action of [...keyChanges.both, ...keyChanges[cluster.kind]])
    await client.fails(`ALTER TABLE orders ${action}`, refused)
  const allowed = isPostgres
    ? ['ALTER user_id TYPE bigint USING user_id::bigint', 'ALTER user_id DROP DEFAULT']
    : ['MODIFY user_id bigint NOT NULL', 'CHANGE `user_id` `user_id` smallint unsigned']
  for (const action of [...allowed, 'DROP user_id2'])
    await client.run(`ALTER TABLE orders ${action}`)
  assert.equal(await client.run('SELECT * FROM orders WHERE user_id = 1000'), '1000')
}

async function testCatalog(): Promise<void> {
  const cluster = await createShards()
  await using client = await connect(cluster, orders)
  await using other = await connect(cluster, orders)
  await client.run('CREATE TABLE orders (a int, user_id int)')
  await other.run('INSERT INTO orders VALUES (101, 1)', 'INSERT INTO orders VALUES (101, 2)')
  await client.run('ALTER TABLE orders DROP a, ADD b int')
  await other.run('INSERT INTO orders VALUES (101, 3)')
  assert.equal(await direct(cluster, 's1', 'SELECT * FROM orders'), '101,3')
}

async function testRules(): Promise<void> {
  const cluster = await createShards()
  const open = (s0: number[], s1: number[]): Promise<Client> =>
    connect(cluster, { orders: { key: 'user_id', type: 'integer', list: { s0, s1 } } })
  const read = 'SELECT user_id FROM orders WHERE user_id = 1'
  await using old = await open([1, 2, 3, 4, 5], [9])
  await old.run('CREATE TABLE orders (user_id int)')
  await old.run('INSERT INTO orders VALUES (1), (2), (3), (4), (5), (9)', read)
  await using changed = await open([1, 2, 3, 4], [5, 9])
  await changed.fails(read, badRules, /outdated or changed rule/)
  await using withoutRule = await connect(cluster, {})
  for (const text of [read, 'TRUNCATE orders', 'DROP TABLE orders'])
    await withoutRule.fails(text, badRules)
  assert.equal(await old.run(read), '1')
  await using extended = await open([1, 2, 3, 4, 5], [9, 10])
  assert.equal(await extended.run(read), '1')
  const message = await old.fails(read, badRules)
  await direct(cluster, 's0', /DELETE FROM .*/.exec(message)![0])
  assert.equal(await old.run(read), '1')
}

async function testMove(): Promise<void> {
  const cluster = await createShards()
  const name = rulesOf(cluster, {}).name
  const [from, to] = [{ shard: 's0' }, { shard: 's1' }]
  await using move = new MoveFixture(cluster, name, from, to)
  await move.on([0, 1], `CREATE TABLE ${name} (id int PRIMARY KEY)`)
  const read = `SELECT id FROM ${name}`
  await using old = await connect(cluster, { [name]: from })
  await using moving = await connect(cluster, move.rules.tables)
  await old.run(`INSERT INTO ${name} VALUES (1)`, read, read)
  await move.move('forward')
  await old.fails(read, badRules, /being moved/)
  assert.equal(await moving.run(`UPDATE ${name} SET id = 2`, read), '2')
  await move.finish()
  await old.fails(read, badRules)
  await using late = await connect(cluster, {})
  await late.fails(read, badRules)
  await using current = await connect(cluster, { [name]: to })
  for (const client of [moving, current]) assert.equal(await client.run(read), '2')
}

async function testRestore(): Promise<void> {
  const cluster = await createShards()
  await using proxy = await startProxy(cluster, orders)
  const client = new pg.Client({ ...proxy.login, database: rulesOf(cluster, {}).name })
  await client.on('error', () => {}).connect()
  await client.query(`SELECT pg_catalog.set_config('search_path', '', false);
    CREATE SCHEMA settee_shard; CREATE TABLE settee_shard.settee_barrier (id text);
    CREATE VIEW public.settee_barrier AS SELECT id FROM settee_shard.settee_barrier;
    CREATE TABLE settee_shard.settee_shard_other (name text);
    ALTER TABLE ONLY settee_shard.settee_shard_other ADD PRIMARY KEY (name);
    GRANT USAGE ON SCHEMA settee_shard TO PUBLIC`)
  using raw = RawClient.of(client)
  const record = 'key\tpay\tdone\t2026-01-01\n'
  for (const [table, data] of [
    ['settee_shard_other (name)', 'version\n'],
    ['settee_barrier (id, name, attempt, created_at)', record + record],
  ] as const) {
    await raw.exchange([encode('Q', `COPY settee_shard.${table} FROM stdin`)], 'ZG')
    assert.doesNotMatch(await raw.exchange([encode('d', Buffer.from(data)), encode('c')]), /^E/)
  }
  assert.equal(await direct(cluster, 's0', 'SELECT name FROM settee_barrier'), 'pay')
}
