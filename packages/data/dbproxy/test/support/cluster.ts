/** Real servers with a fresh database for each shard, and a coordinator in memory. */
import assert from 'node:assert/strict'
import { startMariadb } from '@settee/databases/mariadb'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer, type TxServer } from '@settee/tx/internal/server'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { DialectName } from '../../src/engine/ports.ts'

export type Rows = Record<string, unknown>[]

export interface TestClusterOptions {
  readonly shardCount: number
  /** The number of servers to start. Shards are assigned to them round-robin. Default 1. */
  readonly servers?: number
  /** Starts a server for the kind `mysql`. */
  readonly startMysql?: () => Promise<DatabaseServer>
}

export interface TestCluster extends AsyncDisposable {
  readonly kind: DialectName
  /** `s0`, `s1` … */
  readonly shards: readonly [string, ...string[]]
  readonly urls: Readonly<Record<string, string>>
  readonly servers: readonly DatabaseServer[]
  readonly coordinator: TxServer
  readonly coordinatorAddress: TxServer['address']
  readonly tx: Tx
  /** The URL of one more empty database with `settee_barrier`, by default on the first server. */
  createDatabase(server?: DatabaseServer): Promise<string>
  /**
   * Runs a text on a separate connection, bypassing sharding. Returns the rows of its last
   * statement.
   */
  readonly runQuery: (url: string, sql: string) => Promise<Rows>
}

export async function startTestCluster(
  kind: DialectName,
  options: TestClusterOptions,
): Promise<TestCluster> {
  await using stack = new AsyncDisposableStack()
  const start = kind === 'postgres' ? startPostgres : (options.startMysql ?? startMariadb)
  const runQuery = kind === 'postgres' ? queryPostgres : queryMysql
  const servers: DatabaseServer[] = []
  while (servers.length < (options.servers ?? 1)) {
    servers.push(stack.adopt(await start(), (server) => server.stop()))
  }
  let databaseCount = 0
  async function createDatabase(server = servers[0]!): Promise<string> {
    const name = `db${databaseCount++}`
    await runQuery(server.url, `CREATE DATABASE ${name}`)
    const url = new URL(name, server.url).href
    await runQuery(url, kind === 'postgres' ? postgresBarrierDdl() : mysqlBarrierDdl())
    return url
  }
  const urls: Record<string, string> = {}
  for (let index = 0; index < options.shardCount; index++) {
    urls[`s${index}`] = await createDatabase(servers[index % servers.length])
  }

  const journal = createMemoryJournal()
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal,
    onFailed: assert.ifError,
  })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const tx = createTx({ applicationId: 'test-cluster', address: coordinator.address })
  stack.defer(() => tx.close())

  const started = stack.move()
  return {
    kind,
    shards: Object.keys(urls) as [string, ...string[]],
    urls,
    servers,
    coordinator,
    coordinatorAddress: coordinator.address,
    tx,
    createDatabase,
    runQuery,
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

/** Creates new shard databases on the same servers, assigned round-robin. */
export async function withNewShards(
  cluster: TestCluster,
  shardCount: number,
): Promise<TestCluster> {
  const urls: Record<string, string> = {}
  for (let index = 0; index < shardCount; index++) {
    urls[`s${index}`] = await cluster.createDatabase(
      cluster.servers[index % cluster.servers.length],
    )
  }
  return { ...cluster, urls, shards: Object.keys(urls) as [string, ...string[]] }
}

async function queryPostgres(url: string, sql: string): Promise<Rows> {
  const client = new pg.Client(url).on('error', () => {})
  try {
    await client.connect()
    return [await client.query<Rows[number]>(sql)].flat().at(-1)!.rows
  } finally {
    await client.end()
  }
}

async function queryMysql(uri: string, sql: string): Promise<Rows> {
  const options = { uri, multipleStatements: true, supportBigNumbers: true }
  const connection = await mysql.createConnection(options)
  try {
    const [answer, fields] = await connection.query(sql)
    // For a text with several statements, the driver returns one list of fields (or none) per
    // statement.
    const isSeveral = Array.isArray(fields) && (fields[0] === undefined || Array.isArray(fields[0]))
    const last: unknown = isSeveral ? (answer as unknown[]).at(-1) : answer
    return Array.isArray(last) ? (last as Rows) : []
  } finally {
    connection.destroy()
  }
}
