/** The ways to write of each driver, without an ORM. */
import { DatabaseSync } from 'node:sqlite'
import type * as mariadb from 'mariadb'
import mariadbCallback from 'mariadb/callback'
import type mysql from 'mysql2/promise'
import type pg from 'pg'
import postgres from 'postgres'
import { atDriver } from '@settee/at/mysql'
import { at as atPostgres } from '@settee/at/postgres'
import { at as atSqlite, type SqliteQueries } from '@settee/at/sqlite'
import { barrier } from '@settee/tx'
import {
  describeLibrary,
  finish,
  inSavepoint,
  insertText,
  twice,
  type Library,
  type OpenLibrary,
} from './library.ts'
import {
  atOptions,
  entryDdl,
  loginOf,
  mariadbOptionsOf,
  openMariadbPool,
  openMysqlPool,
  openPgPool,
  poolSize,
  type Setup,
} from './setup.ts'

interface Queries {
  query(text: string): unknown
}

interface CallbackQueries {
  query(text: string, done: (error: unknown) => void): unknown
}

function nest<Db extends Queries>(local: Db, run: (inner: Db) => Promise<void>): Promise<void> {
  return inSavepoint(
    (text) => local.query(text),
    () => run(local),
  )
}

async function runBetweenStatements<Db extends { release(): unknown }>(
  connection: Db,
  run: (local: Db) => Promise<void>,
  send = (text: string) => (connection as Db & Queries).query(text),
): Promise<void> {
  const work = Promise.resolve(send('BEGIN')).then(() => run(connection))
  const local = { commit: () => send('COMMIT'), rollback: () => send('ROLLBACK') }
  await finish(work, local).finally(() => connection.release())
}

async function runBetweenCalls<Db extends mysql.PoolConnection | mariadb.PoolConnection>(
  connection: Db,
  run: (local: Db) => Promise<void>,
): Promise<void> {
  const work = connection.beginTransaction().then(() => run(connection))
  await finish(work, connection).finally(() => connection.release())
}

/** The second statement has only the context that the driver gives the callback of the first. */
function insertWithCallbacks(db: CallbackQueries, id: number): Promise<void> {
  return new Promise((resolve, reject) => {
    db.query(insertText(id), (error) => {
      if (error) reject(error)
      else db.query(insertText(id + 1), (second) => (second ? reject(second) : resolve()))
    })
  })
}

function openPg(setup: Setup): OpenLibrary {
  const pool = openPgPool(setup)
  return describeLibrary<Pick<pg.Pool, 'query'>>({
    db: pool,
    writes: {
      query: twice((db, id) => db.query(insertText('$1'), [id])),
      'a named statement': twice((db, id) =>
        db.query({ name: 'insert', text: insertText('$1'), values: [id] }),
      ),
      'a batch': (db, id) => db.query(`${insertText(id)}; ${insertText(id + 1)}`),
      callbacks: insertWithCallbacks,
    },
    transactions: {
      'pool.transaction': (run) => pool.transaction(run),
      'BEGIN and COMMIT': async (run) => runBetweenStatements(await pool.connect(), run),
      'the callback of connect': (run) =>
        new Promise((resolve, reject) => {
          pool.connect((error, client) =>
            error ? reject(error) : resolve(runBetweenStatements(client!, run)),
          )
        }),
    },
    nest,
    rowsOf: async (local, text) => (await local.query(text)).rows,
    once: barrier(pool),
  })
}

function openPostgresJs(setup: Setup): OpenLibrary {
  const root = atPostgres(setup.tx, postgres({ ...loginOf(setup), max: poolSize }), atOptions)
  setup.stack.defer(() => root.end())
  const insert = (sql: postgres.Sql, id: number) => sql`INSERT INTO entry (id) VALUES (${id})`
  return describeLibrary<postgres.Sql>({
    db: root,
    writes: {
      'a template': twice(insert),
      'a batch': (sql, id) => sql`INSERT INTO entry ${sql([{ id }, { id: id + 1 }])}`,
      'a pipeline': (sql, id) => Promise.all([insert(sql, id), insert(sql, id + 1)]),
    },
    standaloneWrites: {
      'sql.begin with an array': (sql, id) =>
        sql.begin((local) => [insert(local as never, id), insert(local as never, id + 1)]),
    },
    transactions: {
      'sql.begin': (run) => root.begin((local) => run(local as never)),
      async 'a reserved connection'(run) {
        const sql = await root.reserve()
        await runBetweenStatements(sql, run, (text) => sql.unsafe(text))
      },
    },
    nest: (sql, run) =>
      'savepoint' in sql
        ? (sql as never as postgres.TransactionSql).savepoint((inner) => run(inner as never))
        : inSavepoint(
            (text) => sql.unsafe(text),
            () => run(sql),
          ),
    rowsOf: (sql, text) => sql.unsafe(text),
  })
}

function openMysql2(setup: Setup): OpenLibrary {
  const callbackPool = openMysqlPool(setup)
  const pool = callbackPool.promise()
  return describeLibrary<Pick<mysql.Pool, 'query' | 'execute'>>({
    db: pool,
    writes: {
      query: twice((db, id) => db.query(insertText('?'), [id])),
      execute: twice((db, id) => db.execute(insertText('?'), [id])),
      'a batch': (db, id) => db.query('INSERT INTO entry (id) VALUES ?', [[[id], [id + 1]]]),
    },
    standaloneWrites: { callbacks: (_, id) => insertWithCallbacks(callbackPool, id) },
    transactions: {
      beginTransaction: async (run) => runBetweenCalls(await pool.getConnection(), run),
      'BEGIN and COMMIT': async (run) => runBetweenStatements(await pool.getConnection(), run),
      'the callback of getConnection': (run) =>
        new Promise((resolve, reject) => {
          callbackPool.getConnection((error, connection) =>
            error ? reject(error) : resolve(runBetweenCalls(connection.promise() as never, run)),
          )
        }),
    },
    nest,
    rowsOf: async (local, text) => (await local.query(text))[0],
    once: barrier(pool),
  })
}

function openMariadb(setup: Setup): OpenLibrary {
  const pool = openMariadbPool(setup)
  const driver = atDriver(setup.tx, mariadbCallback, atOptions)
  const callbackPool = driver.createPool(mariadbOptionsOf(setup))
  setup.stack.defer(() => new Promise((resolve) => callbackPool.end(() => resolve())))
  return describeLibrary<Pick<mariadb.Pool, 'query' | 'execute' | 'batch'>>({
    db: pool,
    writes: {
      query: twice((db, id) => db.query(insertText('?'), [id])),
      execute: twice((db, id) => db.execute(insertText('?'), [id])),
      batch: (db, id) => db.batch(insertText('?'), [[id], [id + 1]]),
    },
    standaloneWrites: { callbacks: (_, id) => insertWithCallbacks(callbackPool, id) },
    transactions: {
      beginTransaction: async (run) => runBetweenCalls(await pool.getConnection(), run),
      'BEGIN and COMMIT': async (run) => runBetweenStatements(await pool.getConnection(), run),
    },
    nest,
    rowsOf: (local, text) => local.query(text),
    once: barrier(pool),
  })
}

function openSqlite({ tx, stack }: Setup): OpenLibrary {
  const database = stack.use(new DatabaseSync(':memory:'))
  database.exec(entryDdl)
  const pool = atSqlite(tx, database, { ...atOptions, resourceId: 'entries' })
  return describeLibrary<SqliteQueries>({
    db: pool,
    writes: {
      query: twice((db, id) => db.query(insertText('$1'), [id])),
      'a batch': (db, id) => db.query(`${insertText('$1')}, ($2)`, [id, id + 1]),
    },
    transactions: {
      'pool.transaction': (run) => pool.transaction(run),
      'BEGIN and COMMIT': async (run) => runBetweenStatements(await pool.connect(), run),
    },
    nest,
    rowsOf: async (local, text) => (await local.query(text)).rows,
    once: barrier(pool),
  })
}

export const drivers: readonly Library[] = [
  { name: 'pg', modes: { postgres: ['AT', 'XA'] }, open: openPg },
  { name: 'postgres', modes: { postgres: ['AT'] }, open: openPostgresJs },
  { name: 'mysql2', modes: { mysql: ['AT', 'XA'] }, open: openMysql2 },
  { name: 'mariadb', modes: { mysql: ['AT'] }, open: openMariadb },
  { name: 'node:sqlite', modes: { sqlite: ['AT'] }, open: openSqlite },
]
