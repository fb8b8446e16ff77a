/**
 * Four shards on two servers, two proxies, a coordinator and a mover, each in a process that a seed
 * may kill, and a sharded pool in this process.
 */
import { startMariadb } from '@settee/databases/mariadb'
import { freePort } from '@settee/databases/free-port'
import { startMysql } from '@settee/databases/mysql'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createTx } from '@settee/tx'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { Placement, Rules } from '../../src/core/rules.ts'
import { sharded as shardedMysql } from '../../src/mysql.ts'
import { sharded as shardedPostgres } from '../../src/postgres.ts'
import type { MoverEvent, MoveStep, ProxyPlan } from '../support/bank.ts'
import { Child } from '../support/child.ts'
import { startTestCluster, type TestCluster } from '../support/cluster.ts'

export type Database = 'postgres' | 'mysql' | 'mariadb'
export type Victim = 'proxy' | 'shard' | 'coordinator'
/** 0 and 1 are the proxies, 2 is the pool, and a URL is a shard. */
export type Route = number | string
export type Rows = readonly (readonly (string | null)[])[]

export interface Client {
  query(sql: string): Promise<Rows>
  end(): void
}

/** Keys below 100 are on one server, and the others on the other, before and after a move. */
const split = (low: string, high: string): Placement => ({
  key: 'owner',
  type: 'integer',
  range: [{ below: 100, shard: low }, { shard: high }],
})
const moving = { ...split('s3', 's2'), from: split('s0', 's1') }
const rules: Rules = {
  name: 'histories',
  shards: ['s0', 's1', 's2', 's3'],
  tables: {
    account: moving,
    entry: moving,
    payment: moving,
    credit: split('s0', 's1'),
    note: { key: 'owner', type: 'integer', hash: ['s0', 's1', 's2', 's3'] },
  },
}

export class Site implements AsyncDisposable {
  cluster!: TestCluster
  readonly #stack = new AsyncDisposableStack()
  #coordinator!: Child
  #mover!: Child
  #proxies!: readonly Child[]
  #pool!: pg.Pool | mysql.Pool
  /** Connections outlive a seed, as they must outlive the faults of their shards. */
  readonly #clients = new Map<string, Client>()
  #moveCount = 0

  async open(database: Database): Promise<void> {
    const kind = database === 'postgres' ? database : 'mysql'
    // MySQL shows its lock waits only with the performance schema, which is its default.
    const start =
      database === 'mariadb'
        ? startMariadb
        : () => startMysql({ args: ['--performance-schema=ON'] })
    const stack = this.#stack
    const { urls, runQuery } = (this.cluster = stack.use(
      await startTestCluster(kind, { shardCount: 4, servers: 2, startMysql: start }),
    ))
    for (const url of Object.values(urls)) await runQuery(url, tablesOf(kind).join(';'))
    const port = String(await freePort())
    const plan: ProxyPlan = { kind, rules, urls, address: `127.0.0.1:${port}` }
    const folder = createTemporaryFolder(stack)
    this.#coordinator = new Child('../../../../transactions/tx/test/coordinator-process.ts', [
      folder,
      port,
    ])
    this.#proxies = [0, 1].map(() => new Child('../bank-process.ts', [JSON.stringify(plan)]))
    this.#mover = new Child('../mover-process.ts', [JSON.stringify(plan)])
    const children = [this.#coordinator, this.#mover, ...this.#proxies]
    for (const child of children) stack.defer(() => child.kill())
    await Promise.all(children.map((child) => child.restart()))
    const log = { warn() {}, info() {}, error: console.error, debug() {} }
    const client = createTx({ applicationId: 'pool', address: plan.address, log: log as never })
    stack.defer(() => client.close())
    const tx = { resources: client.resources, run: client.run.bind(client) }
    const poolsOf = <Pool>(open: (url: string) => Pool): Record<string, Pool> =>
      Object.fromEntries(Object.entries(urls).map(([name, url]) => [name, open(url)]))
    this.#pool =
      kind === 'mysql'
        ? shardedMysql({ rules, tx, pools: poolsOf((uri) => mysql.createPool(uri)) })
        : shardedPostgres({
            rules,
            tx,
            pools: poolsOf((connectionString) =>
              new pg.Pool({ connectionString }).on('error', () => {}),
            ),
          }).on('error', () => {})
    stack.defer(() => this.#pool.end())
    stack.defer(() => this.#clients.forEach((client) => client.end()))
  }

  /** The addresses of the shards that have the moving tables. */
  get movingUrls(): string[] {
    const names = this.#moveCount % 2 === 0 ? ['s0', 's1'] : ['s2', 's3']
    return names.map((name) => this.cluster.urls[name]!)
  }

  /**
   * Runs `work` on the connection with this name. After an error it rolls back, and replaces the
   * connection if that fails.
   */
  async use<Result>(
    name: string,
    route: Route,
    work: (client: Client) => Promise<Result>,
  ): Promise<Result> {
    const key = `${name} ${route}`
    const client = this.#clients.get(key) ?? (await this.connect(route))
    this.#clients.set(key, client)
    try {
      return await work(client)
    } catch (error) {
      await client.query('ROLLBACK').catch(() => {
        client.end()
        this.#clients.delete(key)
      })
      throw error
    }
  }

  async connect(route: Route, database = 'db0'): Promise<Client> {
    const { kind } = this.cluster
    const port = typeof route === 'number' && Number(this.#proxies[route]?.output)
    const url =
      typeof route === 'string' ? route : `${kind}://worker:worker@127.0.0.1:${port}/${database}`
    if (kind === 'mysql') {
      const connection = await (route === 2
        ? (this.#pool as mysql.Pool).getConnection()
        : mysql.createConnection(url))
      connection.on('error', () => {})
      const query = async (sql: string) =>
        textsOf((await connection.query({ sql, rowsAsArray: true }))[0])
      return { query, end: () => connection.destroy() }
    }
    const pooled = route === 2 ? await (this.#pool as pg.Pool).connect() : undefined
    const client = pooled ?? new pg.Client(url).on('error', () => {})
    if (pooled === undefined) await (client as pg.Client).connect()
    return {
      query: async (text) => textsOf((await client.query({ text, rowMode: 'array' })).rows),
      end: () => (pooled ? pooled.release(true) : void (client as pg.Client).end()),
    }
  }

  /** Kills a process with SIGKILL, and resolves when it runs again. */
  kill(victim: Victim, which: number): Promise<void> {
    if (victim === 'shard') return this.cluster.servers[which]!.killAndRestart()
    return (victim === 'proxy' ? this.#proxies[which]! : this.#coordinator).restart()
  }

  /** Moves the tables to the other side, with as many runs of the mover as that takes. */
  async move(): Promise<void> {
    const step = this.#moveCount % 2 === 0 ? 'forward' : 'back'
    for (let run = 1, failure; (failure = await this.#runMover(step)) !== null; run++) {
      if (run === 100) throw new Error(`the move fails: ${failure}`)
      await new Promise((resolve) => setTimeout(resolve, 300))
    }
    this.#moveCount++
  }

  #runMover(step: MoveStep): Promise<string | null> {
    const { child } = this.#mover.process!
    return new Promise((resolve) => {
      const listen = (event: MoverEvent) => {
        if ('message' in event) return
        child.off('message', listen)
        resolve(event.failure)
      }
      child.on('message', listen).send(step)
    })
  }

  checkAlive(): void {
    for (const child of [this.#coordinator, this.#mover, ...this.#proxies]) child.checkAlive()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }
}

function tablesOf(kind: 'postgres' | 'mysql'): string[] {
  const payment =
    'CREATE TABLE payment (owner int, id int, reference varchar(20), PRIMARY KEY (owner, id)'
  return [
    'CREATE TABLE account (owner int PRIMARY KEY, money int NOT NULL)',
    'CREATE TABLE entry (owner int, transfer int, amount int NOT NULL, PRIMARY KEY (owner, transfer))',
    'CREATE TABLE credit (owner int PRIMARY KEY, money int NOT NULL)',
    'CREATE TABLE note (owner int PRIMARY KEY)',
    ...(kind === 'mysql'
      ? [`${payment}, UNIQUE (reference)) COLLATE utf8mb4_general_ci`]
      : [`${payment})`, 'CREATE UNIQUE INDEX ON payment (lower(reference))']),
  ]
}

function textsOf(rows: unknown): Rows {
  if (!Array.isArray(rows)) return []
  return (rows as (string | number | null)[][]).map((row) =>
    row.map((cell) => (cell === null ? null : String(cell))),
  )
}
