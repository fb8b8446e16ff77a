/**
 * One database server and a coordinator, with plain databases and with proxies over three shards
 * each.
 */
import assert from 'node:assert/strict'
import { startMysql } from '@settee/databases/mysql'
import { startPostgres } from '@settee/databases/postgres'
import { createMemoryJournal } from '@settee/journal/internal'
import { processLogger } from '@settee/kit'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { Rules } from '../../../packages/data/dbproxy/src/core/rules.ts'
import { createEngine } from '../../../packages/data/dbproxy/src/engine/engine.ts'
import type { DialectName } from '../../../packages/data/dbproxy/src/engine/ports.ts'
import { listenMysql } from '../../../packages/data/dbproxy/src/mysql/wire/server.ts'
import { listenPostgres } from '../../../packages/data/dbproxy/src/postgres/wire/server.ts'
import { loadDialect } from '../../../packages/data/dbproxy/src/server/databases.ts'
import { openJoins } from '../../../packages/data/dbproxy/src/server/joins.ts'

export interface Cluster extends AsyncDisposable {
  readonly tx: Tx
  /** The URL of a new, empty database. */
  createDatabase(): Promise<string>
  /** Starts a new proxy over three new databases. */
  createProxy(): Promise<{ readonly url: string; readonly shardUrls: readonly string[] }>
  /** Runs a statement on a separate connection, and returns its rows. */
  readonly runQuery: (url: string, sql: string) => Promise<unknown[]>
}

const shards = ['s0', 's1', 's2'] as const
const byUser = { key: 'user_id', type: 'integer', hash: shards } as const

/** Each client has tables of its own, so that all can share the shards. */
const tables: Rules['tables'] = {
  jdbc_item: { ...byUser, ids: { id: 'sequence' } },
  psycopg_item: byUser,
  asyncpg_item: byUser,
  join_item: byUser,
  alchemy_order: { ...byUser, ids: { id: 'sequence' } },
  alchemy_country: { everywhere: true },
  shop_order: { ...byUser, ids: { id: 'sequence' } },
  shop_country: { everywhere: true },
  dump_item: { ...byUser, ids: { id: 'sequence' } },
  dump_country: { everywhere: true },
}

export async function startCluster(dialect: DialectName): Promise<Cluster> {
  await using stack = new AsyncDisposableStack()
  const isPostgres = dialect === 'postgres'
  const server = stack.adopt(await (isPostgres ? startPostgres() : startMysql()), (one) =>
    one.stop(),
  )
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
  })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const tx = createTx({ applicationId: 'interop', address: coordinator.address })
  stack.defer(() => tx.close())
  const opened = stack.move()
  const runQuery = isPostgres ? queryPostgres : queryMysql
  let databaseCount = 0

  async function createDatabase(): Promise<string> {
    const name = `db${databaseCount++}`
    await runQuery(server.url, `CREATE DATABASE ${name}`)
    return new URL(name, server.url).href
  }

  async function createProxy(): ReturnType<Cluster['createProxy']> {
    const shardUrls: string[] = []
    const pools: Record<string, object> = {}
    for (const shard of shards) {
      const url = await createDatabase()
      await runQuery(url, isPostgres ? postgresBarrierDdl() : mysqlBarrierDdl())
      const pool = isPostgres ? new pg.Pool({ connectionString: url }) : mysql.createPool(url)
      opened.defer(() => pool.end())
      pools[shard] = 'pool' in pool ? pool.pool : pool
      shardUrls.push(url)
    }
    const url = new URL(shardUrls[0]!)
    const rules = { name: url.pathname.slice(1), shards, tables }
    const engine = createEngine(await loadDialect(dialect), { rules, pools, tx })
    opened.defer(() => engine.close())
    const joins = await openJoins(engine, tx, { modes: ['at', 'xa'], lockWaitMs: 1000 })
    const options = {
      engine,
      joins,
      port: 0,
      users: { [url.username]: url.password },
      log: processLogger,
    }
    const port = await (isPostgres ? listenPostgres(options) : listenMysql(options))
    opened.defer(() => port.stop())
    url.port = String(port.port)
    return { url: url.href, shardUrls }
  }

  return {
    tx,
    createDatabase,
    createProxy,
    runQuery,
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  }
}

async function queryPostgres(url: string, sql: string): Promise<unknown[]> {
  const client = new pg.Client(url).on('error', () => {})
  await client.connect()
  try {
    return [await client.query(sql)].flat().at(-1)!.rows
  } finally {
    await client.end()
  }
}

async function queryMysql(uri: string, sql: string): Promise<unknown[]> {
  const connection = await mysql.createConnection({
    uri,
    supportBigNumbers: true,
    dateStrings: true,
  })
  try {
    return (await connection.query(sql))[0] as unknown[]
  } finally {
    await connection.end()
  }
}
