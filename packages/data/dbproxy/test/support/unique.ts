/** Unique keys without the shard key, compared with one database and under concurrency. */
import assert from 'node:assert/strict'
import { after, before, beforeEach, suite, test } from 'node:test'
import { at as atMysql, mysqlUndoLogDdl } from '@settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { parseConfig, Secret } from '@settee/kit/internal'
import { until } from '@settee/test-support/until'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { defineRules } from '../../src/core/layout.ts'
import { sharded as shardedMysql } from '../../src/mysql.ts'
import { sharded as shardedPostgres } from '../../src/postgres.ts'
import { proxySettings, runCheck } from '../../src/proxy.ts'
import { startTestCluster, type TestCluster, type TestClusterOptions } from './cluster.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { connect, startProxy } from './joins.ts'
import { begin, scenariosOf, type Server } from './unique-scenarios.ts'
import type { Step } from './write-scenarios.ts'

const byUser = {
  key: 'user_id',
  type: 'integer',
  range: [{ below: 100, shard: 's0' }, { shard: 's1' }],
} as const
const withIds = { ...byUser, ids: { id: 'sequence' } } as const
const rules = defineRules({
  name: 'unique',
  shards: ['s0', 's1'],
  tables: { t: byUser, u: byUser, numbered: withIds, counted: withIds },
})

interface Fixture {
  readonly server: Server
  readonly duplicate: string
  cluster: TestCluster
  one: SqlClient
  many: SqlClient
}

export function testUniqueKeys(
  server: Server,
  startMysql?: TestClusterOptions['startMysql'],
): void {
  const fixture = { server, duplicate: server === 'postgres' ? '23505' : 'ER_DUP_ENTRY' } as Fixture
  suite(`unique keys across shards of ${server}`, () => {
    before(async () => {
      const kind = server === 'postgres' ? server : 'mysql'
      const cluster = await startTestCluster(kind, {
        shardCount: 2,
        ...(startMysql && { startMysql }),
      })
      fixture.cluster = cluster
      const undoLog = kind === 'postgres' ? postgresUndoLogDdl() : mysqlUndoLogDdl()
      for (const url of Object.values(cluster.urls)) await cluster.runQuery(url, undoLog)
      fixture.one = await openSqlClient(cluster, undefined, await cluster.createDatabase())
      fixture.many = await openSqlClient(cluster, { rules, tx: cluster.tx })
    })
    beforeEach(async () => {
      for (const client of [fixture.one, fixture.many])
        await run(client, 'ROLLBACK', 'DROP TABLE IF EXISTS t')
    })
    after(async () => {
      await fixture.one?.[Symbol.asyncDispose]()
      await fixture.many?.[Symbol.asyncDispose]()
      await fixture.cluster?.[Symbol.asyncDispose]()
    })

    for (const [name, steps] of Object.entries(scenariosOf(server))) {
      test(name, async () => {
        for (const step of steps) await compare(fixture, step)
      })
    }
    testRaces(fixture)
    testLevels(fixture)
    testOpenTransactions(fixture)
    testOtherWork(fixture)
    testExistingData(fixture)
    testProxy(fixture)
    testWrappedPools(fixture)
    testIndex(fixture)
  })
}

async function compare({ one, many }: Fixture, step: Step): Promise<void> {
  const { text, values, refused, fails } = typeof step === 'string' ? { text: step } : step
  const { message, ...actual } = await many.runQuery(text, values)
  if (refused !== undefined) {
    assert.equal(actual.error, 'SETTEE_DBPROXY_REFUSED', `${text}: ${message}`)
    return assert.match(message!, refused, text)
  }
  const { message: output, ...expected } = await one.runQuery(text, values)
  assert.equal(output !== undefined, fails === true, `${text}: ${output}`)
  // The count of a schema change is that of one shard.
  const isSchema = /^(?:CREATE|ALTER)/.test(text)
  assert.deepEqual(
    isSchema ? actual.error : actual,
    isSchema ? expected.error : expected,
    `${text}: ${message}`,
  )
}

/** Returns the cells of the last statement. */
async function run(client: SqlClient, ...texts: string[]): Promise<string[]> {
  let cells: string[] = []
  for (const text of texts) {
    const { message, rows = [] } = await client.runQuery(text)
    assert.equal(message, undefined, text)
    cells = rows.flat().map(String)
  }
  return cells
}

async function countOn({ cluster }: Fixture, shard: string, from: string): Promise<number> {
  const [row] = await cluster.runQuery(cluster.urls[shard]!, `SELECT count(*) AS n FROM ${from}`)
  return Number(row!['n'])
}

function untilWaiting(fixture: Fixture): Promise<unknown> {
  const waits =
    fixture.server === 'postgres'
      ? 'pg_locks WHERE NOT granted'
      : "information_schema.PROCESSLIST WHERE INFO LIKE '%SHARE MODE'"
  return until(async () => (await countOn(fixture, 's0', waits)) > 0)
}

function open({ cluster }: Fixture): Promise<SqlClient> {
  return openSqlClient(cluster, { rules, tx: cluster.tx })
}

function testRaces(fixture: Fixture): void {
  const { duplicate } = fixture

  test('of two processes without a coordinator, exactly one stores each value', async () => {
    await run(fixture.many, 'CREATE TABLE t (user_id int, v varchar(9) UNIQUE)')
    await using first = await openSqlClient(fixture.cluster, { rules })
    await using second = await openSqlClient(fixture.cluster, { rules })
    for (let round = 0; round < 30; round++) {
      const insert = (client: SqlClient, user: number): ReturnType<SqlClient['runQuery']> =>
        client.runQuery(`INSERT INTO t VALUES (${user}, 'a${round}'), (${user}, 'b${round}')`)
      const results = await Promise.all([insert(first, 1), insert(second, 101)])
      assert.deepEqual(
        results.flatMap(({ error }) => error ?? []),
        [duplicate],
      )
    }
    assert.deepEqual(await run(fixture.many, 'SELECT count(*), count(DISTINCT v) FROM t'), [
      '60',
      '60',
    ])
  })

  test('of nine writers of one value, eight get the duplicate error', async () => {
    await run(fixture.many, 'CREATE TABLE t (user_id int, v int UNIQUE)')
    await using stack = new AsyncDisposableStack()
    const clients: SqlClient[] = []
    while (clients.length < 9) clients.push(stack.use(await open(fixture)))
    for (let round = 100; round < 106; round++) {
      const results = await Promise.all(
        clients.map((client, at) => client.runQuery(`INSERT INTO t VALUES (${at * 25}, ${round})`)),
      )
      assert.deepEqual(
        results.flatMap(({ error }) => error ?? []),
        Array(8).fill(duplicate),
      )
    }
  })
}

function testLevels(fixture: Fixture): void {
  const { server, duplicate } = fixture

  for (const level of ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE']) {
    test(`in ${level}, a second writer waits for the outcome of the first`, async () => {
      const { many } = fixture
      await run(many, 'CREATE TABLE t (user_id int, v int UNIQUE)')
      await using other = await open(fixture)
      for (const [value, ending] of ['COMMIT', 'ROLLBACK'].entries()) {
        await run(other, ...begin(server, level), 'SELECT * FROM t WHERE user_id = 101')
        await run(many, 'BEGIN', `INSERT INTO t VALUES (1, ${value})`)
        const inserting = other.runQuery(`INSERT INTO t VALUES (101, ${value})`)
        await untilWaiting(fixture)
        await run(many, ending)
        assert.equal((await inserting).error, ending === 'COMMIT' ? duplicate : undefined)
        await run(other, 'COMMIT')
      }
      assert.deepEqual(await run(many, 'SELECT * FROM t ORDER BY v'), ['1', '0', '101', '1'])
    })
  }
}

function testOpenTransactions(fixture: Fixture): void {
  const { server, duplicate } = fixture

  test('a snapshot does not hide a newer row, and does not keep an own deletion', async () => {
    const { many } = fixture
    await run(many, 'CREATE TABLE t (user_id int, v int UNIQUE)', 'INSERT INTO t VALUES (1, 1)')
    await using other = await open(fixture)
    await run(other, ...begin(server, 'REPEATABLE READ'), 'SELECT * FROM t')
    await run(
      other,
      'DELETE FROM t WHERE user_id = 1 AND v = 1',
      'INSERT INTO t VALUES (101, 1)',
      'COMMIT',
    )
    await run(
      other,
      ...begin(server, 'REPEATABLE READ'),
      'SELECT * FROM t',
      'INSERT INTO t VALUES (2, 2)',
    )
    await run(many, 'INSERT INTO t VALUES (3, 3)')
    assert.equal((await other.runQuery('INSERT INTO t VALUES (103, 3)')).error, duplicate)
    await run(other, 'ROLLBACK')
  })

  if (server !== 'postgres') {
    test('an own row conflicts while a locking read waits for it', async () => {
      const { many } = fixture
      await run(many, 'CREATE TABLE t (user_id int, v varchar(9), UNIQUE (v(2)))')
      await using other = await open(fixture)
      await run(many, 'BEGIN', "INSERT INTO t VALUES (1, 'ann')")
      const waiting = run(other, 'SELECT * FROM t WHERE user_id = 1 LOCK IN SHARE MODE')
      await untilWaiting(fixture)
      const { error } = await many.runQuery("INSERT INTO t VALUES (101, 'ann'), (102, 'bo')")
      await run(many, 'ROLLBACK')
      await waiting
      assert.equal(error, duplicate)
    })
  }

  test('a supplied id conflicts with one that the same transaction has generated', async () => {
    const { many } = fixture
    await run(many, 'CREATE TABLE counted (id bigint PRIMARY KEY, user_id int)')
    await run(many, 'BEGIN', 'INSERT INTO counted (user_id) VALUES (1)')
    const [id] = await run(many, 'SELECT id FROM counted WHERE user_id = 1')
    assert.equal((await many.runQuery(`INSERT INTO counted VALUES (${id}, 101)`)).error, duplicate)
    await run(many, 'ROLLBACK')
  })

  test('a prepared branch of a global transaction keeps its value', async () => {
    const { many, cluster } = fixture
    await run(many, 'CREATE TABLE t (user_id int, v int UNIQUE)')
    await using other = await open(fixture)
    const go = Promise.withResolvers<void>()
    const inserting = go.promise.then(() => other.runQuery('INSERT INTO t VALUES (101, 1)'))
    await cluster.tx.run({ name: 'claim' }, async () => {
      await run(many, 'INSERT INTO t VALUES (1, 1)')
      go.resolve()
      await untilWaiting(fixture)
    })
    assert.equal((await inserting).error, duplicate)
  })
}

function testOtherWork(fixture: Fixture): void {
  const { server, duplicate } = fixture

  test('a key that is added while others write holds at once, and fails no write', async () => {
    const { many } = fixture
    await run(many, 'CREATE TABLE t (user_id int, late int)')
    await using first = await open(fixture)
    await using second = await open(fixture)
    let [value, isWriting] = [0, true]
    const write = async (client: SqlClient, user: number): Promise<void> => {
      const { error } = await client.runQuery(`INSERT INTO t VALUES (${user}, ${++value})`)
      assert.equal(error, undefined)
      if (isWriting) await write(client, user)
    }
    const writing = Promise.all([write(first, 1), write(second, 101)])
    await until(() => value > 10)
    await run(many, 'ALTER TABLE t ADD UNIQUE (late)').finally(() => (isWriting = false))
    await writing
    assert.equal((await second.runQuery('INSERT INTO t VALUES (101, 1)')).error, duplicate)
    if (server !== 'postgres') return
    await run(many, 'DROP TABLE t', 'CREATE TABLE t (user_id int, late int)')
    await run(first, 'INSERT INTO t VALUES (1, 1)')
    await run(many, 'BEGIN', 'ALTER TABLE t ADD UNIQUE (late)')
    const inserting = second.runQuery('INSERT INTO t VALUES (101, 1)')
    await untilWaiting(fixture)
    await run(many, 'COMMIT')
    assert.equal((await inserting).error, duplicate)
  })
}

function testExistingData(fixture: Fixture): void {
  const { server } = fixture

  test('settee dbproxy check lists old duplicates and constraints that cannot be kept', async () => {
    const { many, cluster } = fixture
    const shards = new Secret(cluster.shards.map((name) => `${name}=${cluster.urls[name]}`).join())
    const settings = { ...parseConfig(proxySettings, { argv: [], env: {} }).config, shards }
    const check = async (): Promise<string> => {
      const problems: string[] = []
      assert.equal(
        await runCheck(rules, settings, (one) => problems.push(one)),
        problems.length === 0,
      )
      return problems.join('\n')
    }
    await run(
      many,
      'CREATE TABLE t (user_id int, name varchar(9) UNIQUE)',
      "INSERT INTO t VALUES (1, 'a')",
    )
    assert.equal(await check(), '')
    await cluster.runQuery(cluster.urls['s1']!, "INSERT INTO t VALUES (101, 'a'), (101, 'b')")
    assert.match(await check(), /^"\w+" of "t" has the value "a" on several shards; [^\n]*$/)
    if (server !== 'postgres') return
    for (const url of Object.values(cluster.urls))
      await cluster.runQuery(url, 'ALTER TABLE t ADD EXCLUDE (name WITH =)')
    assert.match(await check(), /an exclusion constraint.*uniquePerShard: true/)
    await using other = await open(fixture)
    assert.match(
      (await other.runQuery("INSERT INTO t VALUES (1, 'c')")).message!,
      /uniquePerShard: true/,
    )
    await run(other, 'DELETE FROM t')
  })
}

function testProxy(fixture: Fixture): void {
  const { server, duplicate } = fixture

  test('through the proxy, keys hold in joined transactions and in COPY', async () => {
    const { many, cluster } = fixture
    await run(many, 'CREATE TABLE t (user_id int, id int PRIMARY KEY, v varchar(9) UNIQUE)')
    await using proxy = await startProxy(cluster, ['at', 'xa'], rules)
    await using client = await connect(proxy.url)
    const reason = new Error('the test rolls back')
    for (const mode of ['at', 'xa']) {
      await run(many, 'DELETE FROM t', "INSERT INTO t VALUES (1, 1, 'a')")
      const joining = cluster.tx.run({ name: mode }, async () => {
        await client.query('BEGIN')
        await client.query('SELECT settee_join(?, ?)', cluster.tx.currentXid()!, mode)
        await client.query('INSERT INTO t VALUES (?, ?, ?)', 101, 2, 'b')
        const returning = server === 'postgres' ? ' RETURNING v' : ''
        const updated = await client.query(`UPDATE t SET v = ? WHERE id = ?${returning}`, 'c', 2)
        if (server === 'postgres') assert.deepEqual(updated, [{ v: 'c' }])
        await client.query('SAVEPOINT a')
        await assert.rejects(client.query('INSERT INTO t VALUES (?, ?, ?)', 102, 3, 'a'), {
          code: duplicate,
        })
        await client.query('ROLLBACK TO SAVEPOINT a')
        await client.query('COMMIT')
        throw reason
      })
      await assert.rejects(joining, reason)
      await until(async () => (await countOn(fixture, 's1', 't')) === 0)
      await client.query("INSERT INTO t VALUES (2, 2, 'c')")
    }
    if (server !== 'postgres') return
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const copy = Object.assign(new pg.Query('COPY t FROM STDIN', resolve), {
      handleCopyInResponse(connection: {
        sendCopyFromChunk(chunk: Buffer): void
        endCopyFrom(): void
      }) {
        connection.sendCopyFromChunk(Buffer.from('103\t9\ta\n'))
        connection.endCopyFrom()
      },
    })
    ;(client.driver as pg.Client).query(copy)
    assert.partialDeepStrictEqual(
      { ...((await promise) as object) },
      { code: duplicate, constraint: 't_v_key' },
    )
  })
}

function testWrappedPools(fixture: Fixture): void {
  const { server, duplicate } = fixture

  test('in a pool under at(), keys hold, and a rollback frees its values', async () => {
    const { many, cluster } = fixture
    const { tx, urls } = cluster
    await run(
      many,
      'CREATE TABLE t (user_id int, id int PRIMARY KEY, v int UNIQUE)',
      'INSERT INTO t VALUES (1, 1, 1)',
    )
    const poolsOf = <Pool>(openPool: (url: string) => Pool): Record<'s0' | 's1', Pool> => ({
      s0: openPool(urls['s0']!),
      s1: openPool(urls['s1']!),
    })
    const pool: { query(sql: string): Promise<unknown>; end(): Promise<void> } =
      server === 'postgres'
        ? shardedPostgres({
            rules,
            tx,
            pools: poolsOf((connectionString) => atPostgres(tx, new pg.Pool({ connectionString }))),
          })
        : shardedMysql({
            rules,
            tx,
            pools: poolsOf((uri) => atMysql(tx, mysql.createPool({ uri }))),
          })
    await using _ = { [Symbol.asyncDispose]: () => pool.end() }
    const failing = tx.run({ name: 'at' }, async () => {
      await pool.query('INSERT INTO t VALUES (101, 2, 2)')
      await pool.query('UPDATE t SET v = 3 WHERE id = 2')
      await pool.query('INSERT INTO t VALUES (2, 3, 3)')
    })
    await assert.rejects(failing, { code: duplicate })
    await until(async () => (await countOn(fixture, 's1', 't')) === 0)
    await pool.query('INSERT INTO t VALUES (2, 2, 3)')
  })
}

function testIndex(fixture: Fixture): void {
  const { server, duplicate } = fixture
  const directly = (shard: string, sql: string): Promise<unknown> =>
    fixture.cluster.runQuery(fixture.cluster.urls[shard]!, sql)
  const indexTable = `${server === 'postgres' ? 'settee_shard.' : ''}settee_shard_unique`
  const countEntries = async (): Promise<number> =>
    (await countOn(fixture, 's0', indexTable)) + (await countOn(fixture, 's1', indexTable))

  test('a row that was written directly conflicts, and old duplicates can be saved', async () => {
    const { many } = fixture
    await run(many, 'CREATE TABLE t (user_id int, old int UNIQUE, n int)')
    await directly('s0', 'INSERT INTO t VALUES (1, 1, 0), (2, 2, 0)')
    await directly('s1', 'INSERT INTO t VALUES (102, 2, 0)')
    assert.equal((await many.runQuery('INSERT INTO t VALUES (101, 1, 0)')).error, duplicate)
    await run(many, 'UPDATE t SET old = 2, n = 1 WHERE user_id = 2')
    for (let round = 0; round < 3; round++)
      assert.deepEqual(await run(many, 'SELECT n FROM t WHERE old = 2 ORDER BY n'), ['0', '1'])
  })

  test('a lookup reads one shard, and all of them if its entry is missing or wrong', async () => {
    const verdicts: string[] = []
    const onStatement = ({ verdict }: { verdict: string }): number => verdicts.push(verdict)
    await using client = await openSqlClient(fixture.cluster, {
      rules,
      tx: fixture.cluster.tx,
      onStatement,
    })
    await run(
      client,
      'CREATE TABLE numbered (id bigint PRIMARY KEY, user_id int, email varchar(9) UNIQUE)',
    )
    await run(client, "INSERT INTO numbered (user_id, email) VALUES (1, 'ann'), (101, 'bö')")
    const lookUp = async (where: string, ...values: unknown[]): Promise<string> => {
      const { rows } = await client.runQuery(`SELECT user_id FROM numbered WHERE ${where}`, values)
      return `${rows!.join()} ${verdicts.at(-1)}`
    }
    assert.equal(await lookUp("email = 'ann'"), '1 one')
    assert.equal(
      await lookUp(
        ...((server === 'postgres' ? ['email = $1', 'bö'] : ['email = ?', 'BÖ']) as [
          string,
          string,
        ]),
      ),
      '101 one',
    )
    assert.equal(await lookUp("email = 'cy'"), ' scatter')
    assert.equal(await lookUp('id = 2'), '101 scatter')
    await until(async () => (await lookUp('id = 2')) === '101 one')
    await directly('s1', 'DELETE FROM numbered')
    await directly('s0', "INSERT INTO numbered VALUES (2, 2, 'bö')")
    assert.equal(await lookUp('id = 2'), '2 scatter')
    await run(
      client,
      'UPDATE numbered SET id = 3 WHERE id = 1',
      'INSERT INTO numbered (user_id) VALUES (101)',
    )
    assert.deepEqual(await run(client, 'SELECT count(DISTINCT id) FROM numbered'), ['3'])
  })

  test('the entries of deleted rows are removed', async () => {
    const { many } = fixture
    await run(many, 'CREATE TABLE t (user_id int, churn int UNIQUE)', 'INSERT INTO t VALUES (1, 0)')
    const others = await countEntries()
    for (let round = 1; round <= 8; round++) {
      const rows = Array.from({ length: 300 }, (_, at) => `(${at}, ${round * 1000 + at})`)
      await run(many, 'DELETE FROM t', `INSERT INTO t VALUES ${rows.join()}`)
    }
    await until(async () => (await countEntries()) - others <= 900)
    assert.ok((await countEntries()) - others >= 299)
  })
}
