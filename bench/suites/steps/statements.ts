/** The workloads of `steps` in AT mode: a transaction with an INSERT, an UPDATE and a DELETE. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type * as AtMysql from '@settee/at/mysql'
import type * as AtPostgres from '@settee/at/postgres'
import { startProcess, type Workload } from '@settee/bench'
import { familyCpuUsOf } from '@settee/bench/usage'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres } from '@settee/databases/postgres'
import { until } from '@settee/test-support/until'
import type * as Tx from '@settee/tx'
import mysql from 'mysql2/promise'
import pg from 'pg'

export interface Load extends Required<Pick<Workload, 'processes' | 'ownCpu' | 'settled'>> {
  /** V8 optimises a function after thousands of calls, however long these take. */
  readonly warmUpCount: number
  readonly operate: () => Promise<unknown>
}

/** Resolves a path in the measured checkout. */
type UrlOf = (path: string) => URL

interface Database {
  readonly pid: number
  readonly query: (text: string, values?: number[]) => Promise<unknown[]>
}

/** @param workload `postgres` or `mysql`; with `-keys`, the table has a unique and a foreign key. */
export async function startStatements(
  stack: AsyncDisposableStack,
  urlOf: UrlOf,
  workload: string,
): Promise<Load> {
  const { createTx } = (await import(
    urlOf('packages/transactions/tx/src/index.ts').href
  )) as typeof Tx
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-steps-')))
  const coordinator = await startProcess(urlOf('bench/suites/tx/coordinator-process.ts'), [path])
  stack.defer(() => coordinator.stop())
  const tx = createTx({ applicationId: 'bench', address: String(coordinator.ready) })
  const isPostgres = workload.startsWith('postgres')
  const { pid, query } = await (isPostgres ? openPostgres : openMysql)(stack, urlOf, tx)
  stack.defer(() => tx.close())
  const keys = workload.endsWith('-keys')
    ? ', UNIQUE (code), FOREIGN KEY (owner) REFERENCES owner (id)'
    : ''
  await query('CREATE TABLE owner (id int PRIMARY KEY)')
  await query('INSERT INTO owner VALUES (1)')
  await query(`CREATE TABLE account (id int PRIMARY KEY, code int, owner int, money int${keys})`)
  const [first, second] = isPostgres ? ['$1', '$2'] : ['?', '?']
  const insert = `INSERT INTO account VALUES (${first}, ${second}, 1, 100)`
  const update = `UPDATE account SET money = money - 1 WHERE id = ${first}`
  const remove = `DELETE FROM account WHERE id = ${first}`
  let count = 0
  return {
    warmUpCount: 3000,
    operate: () =>
      tx.run({ name: 'bench' }, async () => {
        const id = ++count
        await query(insert, [id, id])
        await query(update, [id])
        await query(remove, [id])
      }),
    settled: async () =>
      void (await until(async () => (await query('SELECT 1 FROM undo_log LIMIT 1')).length === 0)),
    processes: [coordinator, { cpuUs: async () => familyCpuUsOf(pid) }],
    ownCpu: true,
  }
}

async function openPostgres(
  stack: AsyncDisposableStack,
  urlOf: UrlOf,
  tx: Tx.Tx,
): Promise<Database> {
  const url = urlOf('packages/transactions/at/src/postgres.ts').href
  const { at, postgresUndoLogDdl } = (await import(url)) as typeof AtPostgres
  const server = stack.adopt(await startPostgres(), (one) => one.stop())
  const pool = at(tx, new pg.Pool({ connectionString: server.url, idleTimeoutMillis: 0 }))
  stack.defer(() => pool.end())
  await pool.query(postgresUndoLogDdl())
  return { pid: server.pid, query: async (text, values) => (await pool.query(text, values)).rows }
}

async function openMysql(stack: AsyncDisposableStack, urlOf: UrlOf, tx: Tx.Tx): Promise<Database> {
  const url = urlOf('packages/transactions/at/src/mysql.ts').href
  const { at, mysqlUndoLogDdl } = (await import(url)) as typeof AtMysql
  const server = stack.adopt(await startMysql(), (one) => one.stop())
  const { host, port, user, password } = server
  const admin = await mysql.createConnection({ host, port, user, password })
  await admin.query('CREATE DATABASE bench').finally(() => admin.end())
  const pool = at(tx, mysql.createPool({ host, port, user, password, database: 'bench' }))
  stack.defer(() => pool.end())
  await pool.query(mysqlUndoLogDdl())
  return {
    pid: server.pid,
    query: async (text, values) => (await pool.query(text, values))[0] as unknown[],
  }
}
