/** Clients of the proxy that join global transactions, with `pg` or `mysql2`. */
import assert from 'node:assert/strict'
import { mysqlUndoLogDdl } from '@settee/at/mysql'
import { postgresUndoLogDdl } from '@settee/at/postgres'
import { processLogger } from '@settee/kit'
import { createTx, outsideTransactions } from '@settee/tx'
import mysqlWithCallbacks from 'mysql2'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { Rules } from '../../src/core/rules.ts'
import { createEngine } from '../../src/engine/engine.ts'
import type { BranchMode } from '../../src/engine/ports.ts'
import { listenMysql } from '../../src/mysql/wire/server.ts'
import { listenPostgres } from '../../src/postgres/wire/server.ts'
import { loadDialect } from '../../src/server/databases.ts'
import { openJoins } from '../../src/server/joins.ts'
import type { Rows, TestCluster } from './cluster.ts'

/** The accounts 1 and 2 are on s0, and 101 and 102 on s1. */
const rules: Rules = {
  name: 'bank',
  shards: ['s0', 's1'],
  tables: {
    account: { key: 'id', type: 'integer', range: [{ below: 100, shard: 's0' }, { shard: 's1' }] },
  },
}
export const untouched = '1=100 2=100 101=100 102=100'

export async function createTables({ kind, urls, runQuery }: TestCluster): Promise<void> {
  const columns = kind === 'postgres' ? 'mood mood, photo bytea' : "mood ENUM('calm'), photo BLOB"
  for (const [index, url] of Object.values(urls).entries()) {
    await runQuery(url, kind === 'postgres' ? postgresUndoLogDdl() : mysqlUndoLogDdl())
    await runQuery(
      url,
      `${kind === 'postgres' ? "CREATE TYPE mood AS ENUM ('calm');" : ''}
       CREATE TABLE account (id BIGINT PRIMARY KEY, money DECIMAL(30), name TEXT, ${columns});
       CREATE TABLE keyless (id INT);
       INSERT INTO account (id, money) VALUES (${index}01, 100), (${index}02, 100)`,
    )
  }
}

/** Reads the shards directly. */
export async function readBalances({ urls, runQuery }: TestCluster): Promise<string> {
  const sql = "SELECT CONCAT(id, '=', money) AS line FROM account ORDER BY id"
  const lists = await Promise.all(Object.values(urls).map((url) => runQuery(url, sql)))
  return lists.flatMap((rows) => rows.map(({ line }) => line)).join(' ')
}

export interface SqlClient extends AsyncDisposable {
  readonly driver: pg.Client | mysql.Connection
  /** Writes `?` for a parameter. With values, the statement is prepared. */
  query(sql: string, ...values: (string | number | Buffer | null)[]): Promise<Rows>
}

/** @param declare by default, the client stands for a program without Settee, whose writes are not checked. */
export async function connect(url: string, declare = outsideTransactions): Promise<SqlClient> {
  if (url.startsWith('postgres')) {
    const driver = declare(new pg.Client(url)).on('error', () => {})
    await driver.connect()
    const query: SqlClient['query'] = async (sql, ...values) => {
      let count = 0
      const text = sql.replaceAll('?', () => `$${++count}`)
      return [await driver.query<Rows[number]>(text, values)].flat().at(-1)!.rows
    }
    return { driver, query, [Symbol.asyncDispose]: () => driver.end() }
  }
  const options = { multipleStatements: true, supportBigNumbers: true, bigNumberStrings: true }
  const driver = declare(await mysql.createConnection({ uri: url, ...options }))
  driver.on('error', () => {})
  const query: SqlClient['query'] = async (sql, ...values) =>
    (await (values.length === 0 ? driver.query(sql) : driver.execute(sql, values)))[0] as Rows
  return { driver, query, [Symbol.asyncDispose]: async () => driver.destroy() }
}

/** Starts a proxy in this process, with its own connection to the coordinator. */
export async function startProxy(
  { kind, urls, coordinatorAddress }: TestCluster,
  modes: readonly BranchMode[],
  proxyRules: Rules = rules,
): Promise<{ readonly url: string } & AsyncDisposable> {
  const stack = new AsyncDisposableStack()
  const tx = createTx({ applicationId: 'dbproxy', address: coordinatorAddress })
  stack.defer(() => tx.close())
  const poolOf = (url: string): object =>
    kind === 'mysql' ? mysqlWithCallbacks.createPool(url) : new pg.Pool({ connectionString: url })
  const pools = Object.fromEntries(proxyRules.shards.map((name) => [name, poolOf(urls[name]!)]))
  const limits = { connectTimeoutMs: 120_000, lockWaitMs: 120_000 }
  const engine = createEngine(await loadDialect(kind), { rules: proxyRules, pools, tx, ...limits })
  stack.defer(() => engine.close())
  const joins = modes.length > 0 ? await openJoins(engine, tx, { modes, lockWaitMs: 0 }) : undefined
  const defects: unknown[] = []
  stack.defer(() => assert.deepEqual(defects, []))
  const log = { ...processLogger, error: (error: unknown) => void defects.push(error) }
  const options = { engine, joins, port: 0, users: { app: 'pw' }, log, loginTimeoutMs: 120_000 }
  const port = await (kind === 'mysql' ? listenMysql(options) : listenPostgres(options))
  stack.defer(() => port.stop())
  const url = `${kind}://app:pw@${port.address}${new URL(urls['s0']!).pathname}`
  return { url, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}
