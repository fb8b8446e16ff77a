/**
 * The check's tables in PostgreSQL. Their own schema is alone in the search_path, or else it is
 * named in each statement.
 */
import { postgresSchema, postgresSeed } from '@settee/at/internal/forms'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import type { Rules } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/postgres'
import { sqlState } from '@settee/drivers/internal/postgres'
import { toPgOptions } from '@settee/drivers/internal/url'
import { closeTables } from '@settee/kit/internal'
import { postgresBarrierDdl } from '@settee/tx/internal/client'
import { badOption } from '@settee/tx/internal/resource'
import { PostgresDatabase } from '@settee/xa/internal'
import { xa } from '@settee/xa/postgres'
import type pg from 'pg'
import type { CheckTx } from './coordinator.ts'
import { qualifyNames } from './qualify-names.ts'
import { answerLimit, connectTimeoutMs, ignoreMissingBarrier, loadDriver } from './scratch.ts'
import { modeOptions, sharedTables, timeoutSeconds } from './scratch.ts'
import type { Row, Scratch, Send, Setting, ShardedPool } from './scratch.ts'
import type { Statement, Transactional } from './scratch.ts'

/** A protocol violation, and a feature that is not supported. */
const refusalStates: ReadonlySet<unknown> = new Set(['08P01', '0A000'])
const denied = '42501'
/** AT mode also looks for `undo_log` outside of the search_path, so that name would be found. */
const undoLog = 'check_undo_log'

export class PostgresScratch implements Scratch {
  readonly dialect = 'postgres'
  readonly name: string
  readonly forms: Scratch['forms'] = { schema: postgresSchema, seed: postgresSeed }
  readonly settings: readonly Setting[] = [
    [
      'max_prepared_transactions',
      /^[1-9]$/,
      'only that many XA branches can be open; set it to max_connections',
    ],
    ['default_transaction_isolation'],
    ['synchronous_commit', /off/, 'a crash loses AT branches that were confirmed; turn it on'],
  ]
  grant = ''
  hasOwnSchema = false
  readonly #url: URL
  readonly #driver = loadDriver('pg') as typeof pg
  readonly #pools: pg.Pool[] = []
  /** Has the login's own search_path. */
  readonly #serverPool: pg.Pool
  #hasSearchPath = false
  #hasTables = false

  constructor(url: URL, name: string) {
    this.#url = url
    this.name = name
    this.#serverPool = this.#createPool()
  }

  async describe(): ReturnType<Scratch['describe']> {
    const client = await this.#serverPool.connect()
    const sql = `SELECT version(), pg_backend_pid() AS pid,
      format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user) AS schema`
    const { rows } = await client
      .query<{ version: string; pid: number; schema: string }>(sql)
      .finally(() => client.release())
    const { version, pid, schema } = rows[0]!
    this.grant = schema
    // A connection pooler announces a fake process id.
    const route = pid === (client as { processID?: number }).processID ? '' : ' behind a pooler'
    const settings = await this.queryRows('SELECT name, setting FROM pg_settings')
    const values = new Map(settings.map((row) => [String(row['name']), String(row['setting'])]))
    return { server: version.replace(/ on .*/, route), values }
  }

  async queryRows(text: string): Promise<readonly Row[]> {
    return (await this.#serverPool.query<Row>(text)).rows
  }

  async create(): Promise<void> {
    const { name } = this
    this.hasOwnSchema = true
    await this.queryRows(`CREATE SCHEMA ${name}`).catch((error: unknown) => {
      // Without an answer, the schema may exist.
      this.hasOwnSchema = sqlState(error) === undefined
      if (sqlState(error) !== denied) throw error
    })
    if (!this.hasOwnSchema) {
      await this.queryRows(postgresUndoLogDdl(this.#undoLogTable))
      this.#hasTables = true
      return this.#refuseOpenTables()
    }
    const ddl = `${postgresUndoLogDdl(undoLog)};${postgresBarrierDdl()}`
    await this.queryRows(`BEGIN; SET LOCAL search_path = ${name}; ${ddl}; COMMIT`)
    this.#hasSearchPath = await this.#acceptsSearchPath()
  }

  /** AT mode would revoke the rights of a web API on all tables of Settee beside its undo table. */
  async #refuseOpenTables(): Promise<void> {
    let changes = ''
    const note = async (sql: string): Promise<unknown> => (changes = sql)
    await closeTables([this.#undoLogTable], (sql) => this.queryRows(sql), note)
    if (/\.settee_(?!check_)/.test(changes))
      throw new Error(
        'without a schema of its own, the check would change the rights on your tables',
      )
  }

  /**
   * Verifies the search_path, because in any other schema the test statements could empty the
   * user's own table "account". A pooler refuses the parameter or ignores it.
   */
  async #acceptsSearchPath(): Promise<boolean> {
    const pool = this.#createPool(true)
    try {
      const { rows } = await pool.query<{ search_path: string }>('SHOW search_path')
      return rows[0]?.search_path === this.name
    } catch (error) {
      if (refusalStates.has(sqlState(error))) return false
      throw error
    } finally {
      await pool.end()
    }
  }

  qualify(table: string): string {
    return this.#needsQualifiedNames ? `${this.name}.${table}` : table
  }

  canRun({ text }: Statement): boolean {
    return this.#hasSearchPath || !/(?:^|;)\s*SET (?!LOCAL )/.test(text)
  }

  open(transactional?: Transactional): Send {
    const pool = this.#openPool()
    const options = { ...modeOptions, resourceId: this.name, undoLogTable: this.#undoLogTable }
    if (transactional?.mode === 'at')
      at(transactional.tx, pool, { ...options, respectGlobalLocks: false })
    if (transactional?.mode === 'xa') xa(transactional.tx, pool, options)
    return async (statements) => {
      const client = await pool.connect()
      let isReusable = false
      try {
        for (const { text, values = [] } of statements) {
          const sql = this.#needsQualifiedNames ? qualifyNames(text, this.name) : text
          await client.query(sql, [...values])
        }
        isReusable = statements.length === 1
      } finally {
        client.release(!isReusable)
      }
    }
  }

  openSharded(rules: Rules, tx: CheckTx): ShardedPool {
    const pools = { a: this.#createPool(), b: this.#createPool() }
    const pool = sharded({ rules, tx, pools, isProbe: true })
    return {
      query: async (text) => (await pool.query(text)).rows,
      [Symbol.asyncDispose]: () => pool.end(),
    }
  }

  async checkXa(): Promise<void> {
    const database = new PostgresDatabase(this.#openPool(), answerLimit)
    try {
      const table = await database.ready().catch(ignoreMissingBarrier)
      if (this.hasOwnSchema && table !== `${this.name}.settee_barrier`)
        throw badOption('XA mode does not use the scratch schema; connect without the pooler')
      await database.listPrepared()
    } finally {
      await database.close()
    }
  }

  /** Skips the sequence of undo_log, because that table may have rows whose deletion is pending. */
  async restartKeys(): Promise<readonly string[]> {
    const rows = await this.queryRows(`SELECT sequencename AS name FROM pg_sequences
      WHERE schemaname = '${this.name}' AND sequencename <> '${undoLog}_id_seq'`)
    return rows.map((row) => `ALTER SEQUENCE ${this.name}.${String(row['name'])} RESTART`)
  }

  async read(tables: readonly string[]): Promise<readonly (readonly unknown[])[]> {
    const schema = this.hasOwnSchema ? `${this.name}.` : ''
    const arrays = tables.map((table) => `ARRAY(SELECT t::text FROM ONLY ${schema}${table} t)`)
    const text = `SELECT ${arrays.join()}`
    return (await this.#serverPool.query<string[][]>({ text, rowMode: 'array' })).rows[0]!
  }

  async remove(): Promise<void> {
    try {
      await Promise.all(this.#pools.map((pool) => pool.end()))
      if (this.hasOwnSchema) await this.queryRows(`DROP SCHEMA IF EXISTS ${this.name} CASCADE`)
      if (this.#hasTables) await this.queryRows(`DROP TABLE IF EXISTS ${sharedTables(this.name)}`)
    } finally {
      await this.#serverPool.end()
    }
  }

  get #needsQualifiedNames(): boolean {
    return this.hasOwnSchema && !this.#hasSearchPath
  }

  get #undoLogTable(): string {
    return this.hasOwnSchema ? `${this.name}.${undoLog}` : `${this.name}_undo_log`
  }

  #openPool(): pg.Pool {
    this.#pools.push(this.#createPool())
    return this.#pools.at(-1)!
  }

  #createPool(hasSearchPath = this.#hasSearchPath): pg.Pool {
    const url = new URL(this.#url)
    if (hasSearchPath) {
      const options = `-c search_path=${this.name} -c statement_timeout=${timeoutSeconds}s`
      url.searchParams.set('options', `${url.searchParams.get('options') ?? ''} ${options}`.trim())
    }
    const pool = new this.#driver.Pool({
      ...toPgOptions(url, { subject: 'the URL', badOption }),
      ...(!hasSearchPath && { query_timeout: 1000 * timeoutSeconds }),
      connectionTimeoutMillis: connectTimeoutMs,
    })
    return pool
      .on('error', () => {})
      .on('connect', (client) => {
        client.on('error', () => {})
        if (this.#needsQualifiedNames) redirectBarrier(client, this.name)
      })
  }
}

/** XA mode looks up its table in the search_path, where it would find that of the application. */
function redirectBarrier(client: pg.PoolClient, schema: string): void {
  const { connection } = client as unknown as { connection: { query(text: string): void } }
  const send = connection.query.bind(connection)
  connection.query = (text) =>
    send(text.replaceAll("regclass('settee_barrier')", `regclass('${schema}.settee_barrier')`))
}
