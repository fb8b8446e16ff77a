/** A scratch schema in PostgreSQL. It is alone in the search_path, or else named in each statement. */
import { postgresSchema, postgresSeed } from '@settee/at/internal/forms'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { sqlState } from '@settee/drivers/internal/postgres'
import { toPgOptions } from '@settee/drivers/internal/url'
import { postgresBarrierDdl } from '@settee/tx/internal/client'
import { badOption } from '@settee/tx/internal/resource'
import type pg from 'pg'
import { xa } from '@settee/xa/postgres'
import { qualifyNames } from './qualify-names.ts'
import { connectTimeoutMs, loadDriver, modeOptions, timeoutSeconds } from './scratch.ts'
import type { Scratch, Send, Setting } from './scratch.ts'

const settings: readonly Setting[] = [
  [
    'max_prepared_transactions',
    /^[1-9]$/,
    'only that many XA branches can be open; set it to max_connections',
  ],
  ['default_transaction_isolation'],
  ['fsync', /off/, 'a power failure loses branches; turn it on'],
  ['synchronous_commit', /off/, 'a crash loses AT branches that were confirmed; turn it on'],
]

/** Opens pools whose statements stay in the schema. */
class SchemaAccess {
  isBehindPooler = false
  plainPool: pg.Pool
  readonly #url: URL
  readonly #name: string

  constructor(url: URL, name: string) {
    this.#url = url
    this.#name = name
    this.plainPool = this.openPool()
  }

  /**
   * Verifies the search_path, because in any other schema the test statements could empty the
   * user's own table "account". A pooler refuses the parameter or ignores it.
   */
  async connect(): Promise<void> {
    try {
      const { rows } = await this.plainPool.query<{ search_path: string }>('SHOW search_path')
      if (rows[0]?.search_path === this.#name) return
    } catch (error) {
      if (!refusalStates.has(sqlState(error))) throw error
    }
    await this.plainPool.end()
    this.isBehindPooler = true
    this.plainPool = this.openPool()
  }

  openPool(): pg.Pool {
    const { Pool } = loadDriver('pg') as typeof pg
    const url = new URL(this.#url)
    if (!this.isBehindPooler) {
      const options = `-c search_path=${this.#name} -c statement_timeout=${timeoutSeconds}s`
      url.searchParams.set('options', `${url.searchParams.get('options') ?? ''} ${options}`.trim())
    }
    return new Pool({
      ...toPgOptions(url, { subject: 'the URL', badOption }),
      ...(this.isBehindPooler && { query_timeout: 1000 * timeoutSeconds }),
      connectionTimeoutMillis: connectTimeoutMs,
    })
      .on('error', () => {})
      .on('connect', (client) => client.on('error', () => {}))
  }

  adapt(sql: string): string {
    return this.isBehindPooler ? qualifyNames(sql, this.#name) : sql
  }
}

/** A protocol violation, and a feature that is not supported. */
const refusalStates: ReadonlySet<unknown> = new Set(['08P01', '0A000'])

export function openPostgresScratch(serverUrl: URL, name: string): Scratch {
  const access = new SchemaAccess(serverUrl, name)
  const pools: pg.Pool[] = []
  const queryRows = async (text: string) =>
    (await access.plainPool.query<[string, string]>({ text, rowMode: 'array' })).rows
  const undoLogTable = `${name}.undo_log`
  let mayExist = false
  return {
    dialect: 'postgres',
    sql: {
      schema: postgresSchema,
      seed: postgresSeed,
      own: `BEGIN; SET LOCAL search_path = ${name}; ${postgresUndoLogDdl()};${postgresBarrierDdl()}; COMMIT`,
    },
    grant: 'GRANT CREATE ON DATABASE … TO …',
    settings,
    canRun: ({ text }) => !access.isBehindPooler || !/(?:^|;)\s*SET (?!LOCAL )/.test(text),
    async describe() {
      await access.connect()
      const values = new Map(await queryRows('SELECT name, setting FROM pg_settings'))
      const [version] = await queryRows('SELECT version()')
      return { server: version![0].replace(/ on .*/, ''), values }
    },
    async create(modes) {
      // XA mode finds its table through the search_path.
      if (access.isBehindPooler && modes.includes('XA'))
        throw badOption(
          'XA mode cannot be checked behind a pooler; pass --mode at, or connect directly',
        )
      mayExist = true
      await access.plainPool.query(`CREATE SCHEMA ${name}`)
    },
    open(transactional) {
      const pool = access.openPool()
      pools.push(pool)
      const options = { ...modeOptions, resourceId: name }
      if (transactional?.mode === 'AT')
        at(transactional.tx, pool, { ...options, undoLogTable, respectGlobalLocks: false })
      if (transactional?.mode === 'XA') xa(transactional.tx, pool, options)
      return createSender(pool, access)
    },
    // Skips the sequence of undo_log, because that table may still have rows whose deletion is
    // pending.
    restartKeys: async () =>
      (
        await queryRows(
          `SELECT sequencename FROM pg_sequences WHERE schemaname = '${name}' AND sequencename <> 'undo_log_id_seq'`,
        )
      ).map(([sequence]) => `ALTER SEQUENCE ${name}.${sequence} RESTART`),
    async read(tables) {
      const arrays = tables.map((table) => `ARRAY(SELECT t::text FROM ONLY ${name}.${table} t)`)
      return (await queryRows(`SELECT ${arrays.join()}`))[0] as unknown as string[][]
    },
    async remove() {
      try {
        await Promise.all(pools.map((pool) => pool.end()))
        if (mayExist) await access.plainPool.query(`DROP SCHEMA IF EXISTS ${name} CASCADE`)
      } finally {
        await access.plainPool.end()
      }
    },
  }
}

function createSender(pool: pg.Pool, access: SchemaAccess): Send {
  return async (statements) => {
    const client = await pool.connect()
    let isReusable = false
    try {
      for (const { text, values = [] } of statements)
        await client.query(access.adapt(text), [...values])
      isReusable = statements.length === 1
    } finally {
      client.release(!isReusable)
    }
  }
}
