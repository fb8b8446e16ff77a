/** Tests of transactions, settings, ids and refusals over four shards, for both databases. */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import { defineRules } from '../../src/core/layout.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'
import { testWrites } from './writes.ts'

const shards = ['s0', 's1', 's2', 's3'] as const
/** The key is the index of the shard. */
const byKey = { type: 'integer', list: { s0: [0], s1: [1], s2: [2], s3: [3] } } as const
const rules = defineRules({
  name: 'sessions',
  shards,
  tables: {
    account: { key: 'id', ...byKey },
    entry: { key: 'account', with: 'account', ids: { id: 'sequence' } },
    counted: { key: 'account', with: 'account' },
    many: { key: 'account', with: 'account' },
    word: { key: 'k', type: 'text', hash: shards },
    country: { everywhere: true },
  },
})

/** The statement, the text at the position of the refusal, and a part of the message. */
const refusals = [
  ['SELECT * FROM account a JOIN entry e ON e.id = a.money FOR UPDATE', 'account', 'a lock'],
  [
    'DELETE FROM account WHERE money = (SELECT max(money) FROM entry)',
    'entry',
    'must combine rows',
  ],
  ['UPDATE account SET id = 2 WHERE id = 1', 'id = 2', 'move a row'],
  ['INSERT INTO account VALUES ((SELECT 1), 5)', '(SELECT', 'cannot be determined in advance'],
  ['INSERT INTO account VALUES (9, 5)', '9', 'assigns no shard'],
  ['INSERT INTO account (money) VALUES (5)', 'account', 'cannot be routed'],
  ['INSERT INTO counted (account) VALUES (1)', 'counted', "ids: { id: 'sequence' }"],
  ['INSERT INTO account SELECT max(id), 1 FROM entry', 'account', 'belong on a different shard'],
  ['UPDATE country SET name = version()', 'version', 'copies'],
  ['ALTER TABLE account RENAME TO old', 'account', 'expects the rows on different shards'],
  ['DELETE FROM rich', 'rich', 'uses "account"'],
  ['CREATE TABLE kept AS SELECT * FROM account', 'account', 'on one shard only'],
] as const

let cluster: TestCluster
let client: SqlClient
let isPostgres: boolean
const run = async (text: string, on = client): Promise<string[]> => {
  const { rows = [], message } = await on.runQuery(text)
  assert.equal(message, undefined, text)
  return rows.map((row) => row.join(' '))
}
const fails = async (text: string, words: RegExp, on = client): Promise<void> =>
  assert.match((await on.runQuery(text)).message ?? 'it has succeeded', words)
/** Reads directly from the shards. */
const money = (): Promise<number[]> =>
  Promise.all(
    shards.map(async (name) => {
      const [row] = await cluster.runQuery(cluster.urls[name]!, 'SELECT money FROM account')
      return Number(row!['money'])
    }),
  )
const reset = (): Promise<unknown> => run('UPDATE account SET money = 100')

export function testSessions(kind: DialectName): void {
  isPostgres = kind === 'postgres'
  suite(`${kind}: a session over four shards`, () => {
    before(async () => {
      cluster = await startTestCluster(kind, { shardCount: 4, startMysql: startMysqlFamily })
      client = await openSqlClient(cluster, { rules, tx: cluster.tx, lockWaitMs: 1000 })
      const counts = isPostgres ? 'bigint GENERATED ALWAYS AS IDENTITY' : 'bigint AUTO_INCREMENT'
      for (const text of [
        'CREATE TABLE account (id int PRIMARY KEY, money int CHECK (money >= 0))',
        `CREATE TABLE entry (id ${counts} PRIMARY KEY, account int, money int)`,
        `CREATE TABLE counted (id ${counts} PRIMARY KEY, account int)`,
        'CREATE TABLE many (account int, n int, word varchar(20))',
        'CREATE TABLE country (name varchar(9), since timestamp DEFAULT CURRENT_TIMESTAMP)',
        'CREATE TABLE note (id int)',
        'CREATE VIEW rich AS SELECT * FROM account WHERE money > 100',
        'INSERT INTO account VALUES (0, 100), (1, 100), (2, 100), (3, 100)',
      ]) {
        await run(text)
      }
    })
    after(async () => {
      await client?.[Symbol.asyncDispose]()
      await cluster?.[Symbol.asyncDispose]()
    })

    testStatements()
    testCommits()
    testState()
    testEdges()
    testWrites(kind, () => cluster)
  })
}

function testStatements(): void {
  for (const [text, at, words] of refusals) {
    test(`refuses ${text}`, async () => {
      const { error, message = '' } = await client.runQuery(text)
      assert.equal(error, 'SETTEE_DBPROXY_REFUSED', message)
      assert.ok(message.startsWith(`at character ${text.indexOf(at) + 1}: `), message)
      assert.ok(message.includes(words), message)
    })
  }

  test('a transfer is invisible before its COMMIT, and visible on all shards after it', async () => {
    await reset()
    await run('BEGIN')
    await run('UPDATE account SET money = money - 30 WHERE id = 1')
    await run('UPDATE account SET money = money + 30 WHERE id = 3')
    assert.deepEqual(await run('SELECT max(money) FROM account'), ['130'])
    assert.deepEqual(await money(), [100, 100, 100, 100])
    await run('COMMIT')
    assert.deepEqual(await money(), [100, 70, 100, 130])
  })

  test('a statement that fails on its last shard has changed none, also in a transaction', async () => {
    await reset()
    const failing = 'UPDATE account SET money = money - 40 * id - 1'
    await fails(failing, /constraint/i)
    await run('BEGIN')
    await run('UPDATE account SET money = 5 WHERE id = 0')
    await fails(failing, /constraint/i)
    if (isPostgres) await fails('SELECT 1', /transaction is aborted/)
    await run('COMMIT')
    assert.deepEqual(await money(), [isPostgres ? 100 : 5, 100, 100, 100])
  })

  test('a shard that joins after a savepoint also rolls back to it', async () => {
    await reset()
    await run('BEGIN')
    await run('UPDATE account SET money = 1 WHERE id = 1')
    await run('SAVEPOINT first')
    await run('UPDATE account SET money = 2 WHERE id = 2')
    await fails('UPDATE account SET money = -3 WHERE id = 3', /constraint/i)
    await run('ROLLBACK TO SAVEPOINT first')
    await run('RELEASE SAVEPOINT first')
    await run('UPDATE account SET money = 7 WHERE id = 0')
    await run('COMMIT')
    assert.deepEqual(await money(), [7, 1, 100, 100])
  })
}

function testCommits(): void {
  test('without a coordinator one shard is written, and a second is refused before it runs', async () => {
    await reset()
    await using alone = await openSqlClient(cluster, { rules })
    await fails('UPDATE account SET money = 1', /requires a coordinator/, alone)
    await run('BEGIN', alone)
    await run('/* settee:per-shard */ SELECT count(*) FROM account', alone)
    await run('UPDATE account SET money = 1 WHERE id = 1', alone)
    await run('COMMIT', alone)
    await run('BEGIN', alone)
    await run('UPDATE account SET money = 2 WHERE id = 2', alone)
    await fails('UPDATE account SET money = 3 WHERE id = 3', /s2|s3/, alone)
    await run('ROLLBACK', alone)
    assert.deepEqual(await money(), [100, 1, 100, 100])
  })

  test("inside of the application's tx.run, writes end with it", async () => {
    await reset()
    const write = (): Promise<unknown> => run('UPDATE account SET money = 8 WHERE id = 2')
    const failing = cluster.tx.run({ name: 'fails' }, () =>
      write().then(() => assert.fail('wanted')),
    )
    await assert.rejects(failing, /wanted/)
    assert.deepEqual(await money(), [100, 100, 100, 100])
    await cluster.tx.run({ name: 'succeeds' }, write)
    assert.deepEqual(await money(), [100, 100, 8, 100])
  })
}

function testState(): void {
  test('a setting holds on shards that were used before it, and after it', async () => {
    await using fresh = await openSqlClient(cluster, { rules, tx: cluster.tx })
    const zone = isPostgres ? "current_setting('TimeZone')" : '@@time_zone'
    const name = isPostgres ? 'Asia/Tokyo' : '+09:00'
    const runQuery = (): Promise<string[]> => run(`SELECT ${zone} FROM account`, fresh)
    await run('SELECT money FROM account WHERE id = 2', fresh)
    await run(isPostgres ? `SET TIME ZONE '${name}'` : `SET time_zone = '${name}'`, fresh)
    assert.deepEqual(await runQuery(), [name, name, name, name])
    if (!isPostgres) return
    await run('BEGIN', fresh)
    await run("SELECT set_config('TimeZone', 'UTC', true)", fresh)
    assert.deepEqual(await runQuery(), ['UTC', 'UTC', 'UTC', 'UTC'])
    await run("SET TIME ZONE 'Europe/Rome'", fresh)
    await run('ROLLBACK', fresh)
    assert.deepEqual(await runQuery(), [name, name, name, name])
  })

  test('ids are filled in, and come back in the order of the rows', async () => {
    const insert = 'INSERT INTO entry (account) VALUES (3), (0), (3)'
    const hasReturning = isPostgres || mysqlFlavour() === 'mariadb'
    if (!hasReturning) await run(insert)
    const rows = await run(
      hasReturning
        ? `${insert} RETURNING id, account`
        : 'SELECT id, account FROM entry ORDER BY id',
    )
    const first = Number.parseInt(rows[0]!)
    assert.deepEqual(rows, [`${first} 3`, `${first + 1} 0`, `${first + 2} 3`])
    const { insertId } = await client.runQuery('INSERT INTO entry VALUES (DEFAULT, 2, 0)')
    assert.deepEqual(await run('SELECT id FROM entry WHERE account = 2'), [`${first + 3}`])
    if (isPostgres) return
    assert.equal(insertId, first + 3)
    assert.deepEqual(await run('SELECT LAST_INSERT_ID()'), [`${first + 3}`])
  })

  test('groups that exceed the memory limit are merged in batches', async () => {
    const rows = Array.from({ length: 12_000 }, (_, at) => `(${at % 4}, ${at}, 'w${at % 5999}')`)
    await run(`INSERT INTO many VALUES ${rows.join()}`)
    await using small = await openSqlClient(cluster, {
      rules,
      tx: cluster.tx,
      maxMergeBytes: 400_000,
    })
    const grouped = 'SELECT word, count(*), max(n) FROM many GROUP BY word'
    const all = await run(`${grouped} ORDER BY word DESC`, small)
    assert.deepEqual([all.length, new Set(all.map((row) => row.split(' ')[0])).size], [5999, 5999])
    assert.deepEqual([all[0], all.at(-1)], ['w999 2 6998', 'w0 3 11998'])
    const top = await run(`${grouped} ORDER BY max(n) DESC LIMIT 2 OFFSET 1`, small)
    assert.deepEqual(top, ['w0 3 11998', 'w5998 2 11997'])
    await fails(`${grouped} ORDER BY max(n)`, /maxMergeBytes/, small)
    assert.deepEqual(await run('SELECT n FROM many ORDER BY n LIMIT 1 OFFSET 11000', small), [
      '11000',
    ])
  })

  test('tables that differ between shards are reported', async () => {
    await cluster.runQuery(cluster.urls['s2']!, 'ALTER TABLE counted ADD more int')
    await fails('SELECT * FROM counted', /s0 .* and s2 .* different columns/)
  })
}

function testEdges(): void {
  test('an error after the rows of a LIMIT prevents the commit', async () => {
    await reset()
    await run('BEGIN')
    await run('UPDATE account SET money = 7 WHERE id = 2')
    // Shard 0 fills the LIMIT, and shard 2 fails when it has sent some rows.
    const fault = '(SELECT id FROM (SELECT 1 id UNION ALL SELECT 2) two WHERE id = 1 OR n = 3602)'
    const { message } = await client.runQuery(
      `SELECT repeat('x', 3000), ${fault} FROM many LIMIT 1000`,
    )
    const { error } = await client.runQuery('COMMIT')
    const isKept = message === undefined ? error === undefined : !isPostgres
    assert.deepEqual(await money(), [100, 100, isKept ? 7 : 100, 100])
  })

  test('swapped shard addresses are detected before a row is missed', async () => {
    const { s1, s2 } = cluster.urls
    await using mixed = await openSqlClient(
      { ...cluster, urls: { ...cluster.urls, s1: s2!, s2: s1! } },
      { rules },
    )
    await fails('SELECT * FROM account WHERE id = 1', /check the addresses/, mixed)
  })

  test('a subquery that aggregates outer columns is not evaluated shard by shard', async () => {
    await reset()
    assert.deepEqual(await run('SELECT (SELECT sum(a.money)) FROM account a'), ['400'])
  })

  test('locks on a broadcast table conflict, whichever shard the sessions used before', async () => {
    await run("INSERT INTO country VALUES ('de', '2026-01-01')")
    await using other = await openSqlClient(cluster, { rules, tx: cluster.tx })
    for (const [at, one] of [client, other].entries()) {
      await run('BEGIN', one)
      await run(`SELECT 1 FROM account WHERE id = ${at + 1}`, one)
    }
    await run('SELECT * FROM country FOR UPDATE')
    await fails('SELECT * FROM country FOR UPDATE NOWAIT', /lock/i, other)
    for (const one of [client, other]) await run('ROLLBACK', one)
  })

  if (isPostgres) testPostgres()
  else testMysql()
}

function testPostgres(): void {
  test('a migration sees its own tables and functions, and waits for none of its own locks', async () => {
    await run('BEGIN')
    await run('ALTER TABLE account ADD added int')
    await run('UPDATE account SET added = 1')
    await run(
      'CREATE FUNCTION fill() RETURNS void LANGUAGE sql AS $$ UPDATE account SET added = 2 $$',
    )
    await fails('SELECT fill()', /"fill" runs on one shard only, but uses "account"/)
    await run('ROLLBACK')
  })

  test('an INSERT without columns is refused when schemas order them differently', async () => {
    await run('CREATE SCHEMA other')
    await run('CREATE TABLE other.account (money int, id int)')
    await fails('INSERT INTO other.account VALUES (1, 2)', /list the columns/)
  })

  test('settings that would affect only one shard, or break a merge, are refused', async () => {
    await fails("SELECT set_config('app.n', id::text, false) FROM account", /a different value/)
    await fails("SET datestyle = 'SQL, DMY'", /do not change this setting/)
    await fails("UPDATE country SET since = 'now'", /copies/)
    await fails('UPDATE country SET since = DEFAULT', /copies/)
  })
}

function testMysql(): void {
  test('the last insert id survives an INSERT without an id, and an upsert reports the existing row', async () => {
    const id = String((await client.runQuery('INSERT INTO entry (account) VALUES (1)')).insertId)
    await run('INSERT INTO note VALUES (1)')
    await run('SET @id = LAST_INSERT_ID()')
    assert.deepEqual(await run('SELECT @id, @@last_insert_id'), [`${id} ${id}`])
    await fails('UPDATE account SET money = @id WHERE id = 2', /only the first shard/)
    await run('UPDATE account SET money = LAST_INSERT_ID(101) WHERE id = 2')
    assert.deepEqual(await run('SELECT LAST_INSERT_ID()'), ['101'])
    await run('DELETE FROM entry')
    await run('ALTER TABLE entry ADD UNIQUE (account)')
    const upsert =
      'INSERT INTO entry (account) VALUES (1) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id)'
    const { insertId } = await client.runQuery(upsert)
    assert.equal((await client.runQuery(upsert)).insertId, insertId)
  })

  test('a key that the server would truncate, and a per-shard row limit, are refused', async () => {
    await run('CREATE TABLE word (k varchar(3))')
    await fails("INSERT IGNORE INTO word VALUES ('abcd')", /does not fit/)
    await fails('DELETE FROM many WHERE ROWNUM() <= 1', /apply the LIMIT separately/)
  })
}
