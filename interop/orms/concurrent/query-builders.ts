/** The ways to write of Drizzle, Kysely and Knex, which have no nested writes. */
import { sql as drizzleSql } from 'drizzle-orm'
import { int, mysqlTable } from 'drizzle-orm/mysql-core'
import { drizzle as drizzleMysql } from 'drizzle-orm/mysql2'
import { drizzle as drizzlePostgres, type NodePgDatabase } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import knex, { type Knex } from 'knex'
import KnexMysql from 'knex/lib/dialects/mysql2/index.js'
import KnexPostgres from 'knex/lib/dialects/postgres/index.js'
import { Kysely, MysqlDialect, PostgresDialect, sql, type Dialect } from 'kysely'
import {
  allModes,
  describeLibrary,
  finish,
  inSavepoint,
  insertText,
  twice,
  type Library,
  type OpenLibrary,
} from './library.ts'
import { driverOf, loginOf, openMysqlPool, openPgPool, poolSize, type Setup } from './setup.ts'

const pgEntry = pgTable('entry', { id: integer().primaryKey() })
const mysqlEntry = mysqlTable('entry', { id: int().primaryKey() })

function openDrizzle(setup: Setup): OpenLibrary {
  type Db = Pick<NodePgDatabase, 'insert' | 'execute' | 'transaction'>
  const isPostgres = setup.dialect === 'postgres'
  const entry = isPostgres ? pgEntry : (mysqlEntry as never)
  const root: Db = isPostgres
    ? drizzlePostgres({ client: openPgPool(setup) })
    : (drizzleMysql({ client: openMysqlPool(setup).promise() }) as never)
  const prepared = root
    .insert(entry)
    .values({ id: drizzleSql.placeholder('id') })
    .prepare('insert')
  return describeLibrary<Db>({
    db: root,
    writes: {
      insert: twice((db, id) => db.insert(entry).values({ id })),
      'a batch': (db, id) => db.insert(entry).values([{ id }, { id: id + 1 }]),
    },
    standaloneWrites: { 'a prepared statement': twice((_, id) => prepared.execute({ id })) },
    transactions: {
      'a transaction': (run) => root.transaction(run),
      'a transaction with an isolation level': (run) =>
        root.transaction(run, { isolationLevel: 'repeatable read' }),
    },
    nest: (local, run) => local.transaction(run),
    rowsOf: async (local, text) =>
      Reflect.get(await local.execute(drizzleSql.raw(text)), isPostgres ? 'rows' : 0),
  })
}

export function kyselyDialectOf(setup: Setup): Dialect {
  return setup.dialect === 'postgres'
    ? new PostgresDialect({ pool: openPgPool(setup) })
    : new MysqlDialect({ pool: openMysqlPool(setup) })
}

function openKysely(setup: Setup): OpenLibrary {
  const root = new Kysely<{ entry: { id: number } }>({ dialect: kyselyDialectOf(setup) })
  return describeLibrary<typeof root>({
    db: root,
    writes: {
      insert: twice((db, id) => db.insertInto('entry').values({ id }).execute()),
      'a batch': (db, id) =>
        db
          .insertInto('entry')
          .values([{ id }, { id: id + 1 }])
          .execute(),
    },
    transactions: {
      'a transaction': (run) => root.transaction().execute(run),
      async 'a controlled transaction'(run) {
        const local = await root.startTransaction().setIsolationLevel('repeatable read').execute()
        await finish(run(local), {
          commit: () => local.commit().execute(),
          rollback: () => local.rollback().execute(),
        })
      },
    },
    nest: (local, run) =>
      inSavepoint(
        (text) => sql.raw(text).execute(local),
        () => run(local),
      ),
    rowsOf: async (local, text) => (await sql.raw(text).execute(local)).rows,
  })
}

function createKnex(setup: Setup): Knex {
  const isPostgres = setup.dialect === 'postgres'
  if (setup.mode === 'XA') {
    const connectionPool = isPostgres ? openPgPool(setup) : openMysqlPool(setup)
    return knex({ client: isPostgres ? 'pg' : 'mysql2', connectionPool })
  }
  const driver = driverOf(setup)
  class Client extends (isPostgres ? KnexPostgres : KnexMysql) {
    _driver(): unknown {
      return driver
    }
  }
  return knex({ client: Client as never, connection: loginOf(setup), pool: { max: poolSize } })
}

function openKnex(setup: Setup): OpenLibrary {
  const root = createKnex(setup)
  setup.stack.defer(() => root.destroy())
  return describeLibrary<Knex>({
    db: root,
    writes: {
      insert: twice((db, id) => db('entry').insert({ id })),
      'raw statements': twice((db, id) => db.raw(insertText('?'), [id])),
      batchInsert: (db, id) => db.batchInsert('entry', [{ id }, { id: id + 1 }], 1),
    },
    transactions: {
      'a transaction': (run) => root.transaction(run),
      async 'a transaction of a provider'(run) {
        const local = await root.transactionProvider({ isolationLevel: 'repeatable read' })()
        await finish(run(local), local)
        await local.executionPromise
      },
    },
    nest: (local, run) => local.transaction(run),
    rowsOf: async (local, text) => (await local.raw(text))[setup.dialect === 'mysql' ? 0 : 'rows'],
  })
}

export const queryBuilders: readonly Library[] = [
  { name: 'Drizzle', modes: allModes, open: openDrizzle },
  { name: 'Kysely', modes: allModes, open: openKysely },
  { name: 'Knex', modes: allModes, open: openKnex },
]
