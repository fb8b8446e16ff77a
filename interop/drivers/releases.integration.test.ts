/**
 * Both ends of each driver's range on real databases, and the refusal of the releases beyond them.
 * Each release is another copy than the one that resolves from Settee, as an application's may be.
 */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import * as atMysql from '@settee/at/mysql'
import * as atPostgres from '@settee/at/postgres'
import { defineRules } from '@settee/dbproxy'
import * as shardedMysql from '@settee/dbproxy/mysql'
import * as shardedPostgres from '@settee/dbproxy/postgres'
import { createMemoryJournal } from '@settee/journal/internal'
import { checkMysql2Tls } from '@settee/drivers/internal/versions'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import * as xaMysql from '@settee/xa/mysql'
import * as xaPostgres from '@settee/xa/postgres'
import { until } from '@settee/test-support/until'
import type * as Mariadb from 'mariadb'
import type Mysql2 from 'mysql2'
import type Pg from 'pg'
import type Postgres from 'postgres'
import { createDatabase, startDatabases, type TestDatabase } from '../src/harness-databases.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const servers = stack.adopt(await startDatabases(), (both) => both.stop())
const coordinator = stack.adopt(
  createTxServer({ port: 0, journal: createMemoryJournal(), onFailed: assert.ifError }),
  (server) => server.stop(),
)
await coordinator.start()
const tx: Tx = stack.adopt(
  createTx({ applicationId: 'releases', address: coordinator.address }),
  (client) => client.close(),
)
const rules = defineRules({
  name: 'bank',
  shards: ['a'],
  tables: { account: { key: 'id', type: 'integer', hash: ['a'] } },
})

function loadDrivers(folder: string) {
  const require = createRequire(new URL(`${folder}/package.json`, import.meta.url))
  // Without the folder's own installation, `require` would find the drivers of the repository.
  assert.ok(require.resolve('pg').includes(folder), 'run npm run setup:integration')
  return {
    require,
    pg: require('pg') as typeof Pg,
    postgres: require('postgres') as typeof Postgres,
    mysql2: require('mysql2') as typeof Mysql2,
    mariadb: require('mariadb') as typeof Mariadb,
  }
}

type Run = (sql: string) => Promise<unknown>
type Options = Pick<TestDatabase, 'host' | 'port' | 'user' | 'password'> & { database: string }
/** Puts a new pool under a mode; `keep` ends that pool after the test. */
type Open = (options: Options, keep: <One extends { end(): unknown }>(one: One) => One) => Run

function waysOf(folder: string): Record<TestDatabase['kind'], Record<string, Open>> {
  const { pg, postgres, mysql2, mariadb } = loadDrivers(folder)
  const byQuery = (pool: { query: Run }): Run => pool.query.bind(pool)
  return {
    postgres: {
      'AT on pg': (options, keep) => byQuery(atPostgres.at(tx, keep(new pg.Pool(options)))),
      'XA on pg': (options, keep) => byQuery(xaPostgres.xa(tx, keep(new pg.Pool(options)))),
      'sharding on pg'(options, keep) {
        const pools = { a: atPostgres.at(tx, new pg.Pool(options)) }
        return byQuery(keep(shardedPostgres.sharded({ rules, pools, tx })))
      },
      'AT on postgres'(options, keep) {
        const sql = atPostgres.at(tx, keep(postgres(options)))
        return async (text) => sql.unsafe(text)
      },
    },
    mariadb: {
      'AT on mysql2': (options, keep) =>
        byQuery(atMysql.at(tx, keep(mysql2.createPool(options).promise()))),
      'XA on mysql2': (options, keep) =>
        byQuery(xaMysql.xa(tx, keep(mysql2.createPool(options).promise()))),
      'sharding on mysql2'(options, keep) {
        const pools = { a: atMysql.at(tx, mysql2.createPool(options).promise()) }
        return byQuery(keep(shardedMysql.sharded({ rules, pools, tx })))
      },
      'AT on mariadb'(options, keep) {
        const { host, port, database } = options
        const resourceId = `jdbc:mysql://${host}:${port}/${database}`
        const pool = atMysql.at(tx, keep(mariadb.createPool(options)), { resourceId })
        return (text) => pool.execute(text)
      },
    },
  }
}

let databaseCount = 0

/** Six transactions at once, since old releases of pg failed only when rollbacks overlapped. */
async function commitAndRollBack(kind: TestDatabase['kind'], open: Open): Promise<void> {
  await using pools = new AsyncDisposableStack()
  const database = await createDatabase(servers, kind, `releases_${++databaseCount}`)
  await database.query(kind === 'postgres' ? postgresBarrierDdl() : mysqlBarrierDdl())
  await database.query('CREATE TABLE account (id int PRIMARY KEY, money int)')
  const ids = [1, 2, 3, 4, 5, 6]
  await database.query(`INSERT INTO account VALUES ${ids.map((id) => `(${id}, 0)`).join()}`)
  const { host, port, user, password, name } = database
  const run = open({ host, port, user, password, database: name }, (pool) =>
    pools.adopt(pool, async () => {
      await pool.end()
    }),
  )
  const refusal = new Error('refused')
  const purchase = (id: number): Promise<void> =>
    tx.run({ name: 'purchase' }, async () => {
      await run(`UPDATE account SET money = 5 WHERE id = ${id}`)
      if (id > 2) throw refusal
    })
  await Promise.all(
    ids.map((id) => (id > 2 ? assert.rejects(purchase(id), refusal) : purchase(id))),
  )
  const changed = async (): Promise<string> =>
    (await database.query('SELECT id FROM account WHERE money = 5 ORDER BY id'))
      .map(({ id }) => Number(id))
      .join()
  await until(async () => (await changed()) === '1,2')
  await until(async () => (await database.query('SELECT xid FROM undo_log')).length === 0)
}

for (const folder of ['lowest', 'newest']) {
  describe(`the ${folder} release commits and rolls back`, () => {
    for (const kind of ['postgres', 'mariadb'] as const) {
      for (const [name, open] of Object.entries(waysOf(folder)[kind])) {
        test(name, () => commitAndRollBack(kind, open))
      }
    }
  })
}

test('an old mariadb refuses values under NO_BACKSLASH_ESCAPES, and a new one keeps them', async () => {
  const { host, port, user, password, name } = await createDatabase(servers, 'mariadb', 'escapes')
  const echo = async (folder: string): Promise<unknown> => {
    const options = { host, port, user, password, database: name }
    const single = await loadDrivers(folder).mariadb.createConnection(options)
    stack.defer(() => single.end())
    await atMysql.at(tx, single).query("SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
    return (await single.query('SELECT ? AS echo', ['a\\b']))[0].echo
  }
  await assert.rejects(echo('lowest'), { code: 'SETTEE_DRIVER_UNSUPPORTED' })
  assert.equal(await echo('newest'), 'a\\b')
})

test('the unwrapped pools of each release refuse a write in a transaction', async () => {
  const [postgresAt, mariadbAt] = await Promise.all(
    (['postgres', 'mariadb'] as const).map(async (kind) => {
      const { host, port, user, password, name } = await createDatabase(servers, kind, 'unwrapped')
      return { host, port, user, password, database: name }
    }),
  )
  for (const { pg, postgres, mysql2, mariadb } of ['lowest', 'newest'].map(loadDrivers)) {
    const sql = postgres(postgresAt)
    const pools: { query(text: string): Promise<unknown>; end(): Promise<void> }[] = [
      new pg.Pool(postgresAt),
      { query: async (text) => sql.unsafe(text), end: () => sql.end() },
      mysql2.createPool(mariadbAt!).promise(),
      mariadb.createPool(mariadbAt!),
    ]
    for (const pool of pools) {
      const write = () => pool.query('SELECT 1').then(() => pool.query('DELETE FROM account'))
      await assert.rejects(tx.run({ name: 'unwrapped' }, write), /unwrapped pool/)
      await pool.end()
    }
  }
})

describe('a release outside of the range is refused by name', () => {
  const { require, pg, postgres, mysql2, mariadb } = loadDrivers('too-old')
  const code = 'SETTEE_DRIVER_UNSUPPORTED'
  const refusals = {
    pg: 'Settee needs "pg" 8.7.0 or later, but was given "pg" 8.6.0; run npm install pg@8',
    postgres: /needs "postgres" 3\.4\.5 or later, below 4\.0\.0, but was given "postgres" 3\.4\.4;/,
    mysql2: /needs "mysql2" 2\.3\.3 or later, but was given "mysql2" 2\.3\.2;/,
    mariadb: /needs "mariadb" 3\.1\.0 or later, but was given "mariadb" 3\.0\.2;/,
  }

  for (const [kind, ways] of Object.entries(waysOf('too-old'))) {
    for (const [name, open] of Object.entries(ways)) {
      const message = refusals[name.split(' ').at(-1) as keyof typeof refusals]
      test(name, () => assert.rejects(commitAndRollBack(kind as never, open), { code, message }))
    }
  }

  test('as a module, a single connection, or the plain pool of a shard', async () => {
    const [pgPools, mysqlPools] = [{ a: new pg.Pool() }, { a: mysql2.createPool({}) }]
    const { port, user, password } = servers.mariadb
    const login = { host: '127.0.0.1', port, user, password }
    const single = stack.adopt(mysql2.createConnection(login).promise(), (one) => one.end())
    const other = stack.adopt(await mariadb.createConnection(login), (one) => one.end())
    for (const [message, call] of [
      [refusals.pg, () => atPostgres.atDriver(tx, pg)],
      [refusals.pg, () => atPostgres.at(tx, new pg.Client())],
      [refusals.pg, () => shardedPostgres.sharded({ rules, pools: pgPools })],
      [refusals.pg, () => shardedPostgres.shardedDriver(pg, { rules, pools: pgPools })],
      [refusals.mysql2, () => atMysql.atDriver(tx, mysql2)],
      [refusals.mysql2, () => atMysql.atDriver(tx, require('mysql2/promise') as typeof Mysql2)],
      [refusals.mysql2, () => atMysql.at(tx, single)],
      [refusals.mysql2, () => shardedMysql.sharded({ rules, pools: mysqlPools })],
      [refusals.mysql2, () => shardedMysql.shardedDriver(mysql2, { rules, pools: mysqlPools })],
      [refusals.mariadb, () => atMysql.atDriver(tx, mariadb)],
      [refusals.mariadb, () => atMysql.at(tx, other)],
    ] as const) {
      assert.throws(call, { code, message }, String(call))
    }
  })

  test('mysql2 for TLS, which needs a later release than the rest', () => {
    const message = /needs "mysql2" 3\.15\.0 or later for TLS, but was given "mysql2" 2\.3\.3;/
    assert.throws(() => checkMysql2Tls(loadDrivers('lowest').mysql2), { code, message })
    checkMysql2Tls(loadDrivers('newest').mysql2)
  })

  test('postgres as an ES module, and postgres 4', async () => {
    const file = new URL('../../src/index.js', pathToFileURL(require.resolve('postgres')))
    const imported = ((await import(file.href)) as { default: typeof postgres }).default
    assert.throws(() => atPostgres.at(tx, imported()), { code, message: refusals.postgres })
    const newer = require('postgres-4') as typeof postgres & { default?: typeof postgres }
    const message = /below 4\.0\.0, but was given "postgres" 4\.3\.0; run npm install postgres@3$/
    assert.throws(() => atPostgres.at(tx, (newer.default ?? newer)()), { code, message })
  })
})
