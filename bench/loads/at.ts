/** The load of `at --against`: a global transaction with an INSERT, an UPDATE and a DELETE. */
import { setTimeout as sleep } from 'node:timers/promises'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { createApp, transactions, type Tx } from 'settee'
import { at as atMysql, mysqlUndoLogDdl } from 'settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from 'settee/at/postgres'
import type { Load, Setup, Workload } from '../src/against/load.ts'
import { startApp } from './support/application.ts'

type Query = (text: string, values?: number[]) => Promise<unknown[]>

const dialects = {
  postgres: { title: 'PostgreSQL', open: openPostgres, placeholders: ['$1', '$2'] },
  mysql: { title: 'MySQL', open: openMysql, placeholders: ['?', '?'] },
}

export const load: Load = {
  workloads: {
    postgres: defineStatements('postgres', false),
    'postgres-keys': defineStatements('postgres', true),
    mysql: defineStatements('mysql', false),
    'mysql-keys': defineStatements('mysql', true),
  },
  usual: ['postgres'],
}

/** @param hasKeys adds a unique key and a foreign key to the table. */
function defineStatements(database: keyof typeof dialects, hasKeys: boolean): Workload {
  const { title, open, placeholders } = dialects[database]
  const [first, second] = placeholders
  const keys = hasKeys ? ', UNIQUE (code), FOREIGN KEY (owner) REFERENCES owner (id)' : ''
  return {
    title: `3 statements${hasKeys ? ' with keys' : ''} on ${title}`,
    database,
    cases: [
      { inFlight: 64, warmUpCount: 3000 },
      { inFlight: 1, warmUpCount: 200 },
    ],
    async start(setup) {
      const tx = transactions(await startApp(setup, createApp({ name: 'bench' })))
      const query = await open(setup, tx)
      await query('CREATE TABLE owner (id int PRIMARY KEY)')
      await query('INSERT INTO owner VALUES (1)')
      await query(
        `CREATE TABLE account (id int PRIMARY KEY, code int, owner int, money int${keys})`,
      )
      return {
        operate: (id) =>
          tx.run({ name: 'bench' }, async () => {
            await query(`INSERT INTO account VALUES (${first}, ${second}, 1, 100)`, [id, id])
            await query(`UPDATE account SET money = money - 1 WHERE id = ${first}`, [id])
            await query(`DELETE FROM account WHERE id = ${first}`, [id])
          }),
        async settle() {
          while ((await query('SELECT 1 FROM undo_log LIMIT 1')).length > 0) await sleep(100)
        },
      }
    },
  }
}

async function openPostgres({ stack, databaseUrl }: Setup, tx: Tx): Promise<Query> {
  const pool = atPostgres(tx, new pg.Pool({ connectionString: databaseUrl, idleTimeoutMillis: 0 }))
  stack.defer(() => pool.end())
  await pool.query(postgresUndoLogDdl())
  return async (text, values) => (await pool.query(text, values)).rows
}

async function openMysql({ stack, databaseUrl }: Setup, tx: Tx): Promise<Query> {
  const admin = await mysql.createConnection(databaseUrl)
  await admin.query('CREATE DATABASE bench').finally(() => admin.end())
  const pool = atMysql(tx, mysql.createPool(new URL('/bench', databaseUrl).href))
  stack.defer(() => pool.end())
  await pool.query(mysqlUndoLogDdl())
  return async (text, values) => (await pool.query(text, values))[0] as unknown[]
}
