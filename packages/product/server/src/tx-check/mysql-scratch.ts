/** The check's tables in MySQL or MariaDB, where their own schema is a database. */
import { mysqlSchema, mysqlSeed } from '@settee/at/internal/forms'
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import type { Rules } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/mysql'
import { callbackPoolOf, errnoOf, sourceBeside } from '@settee/drivers/internal/mysql'
import { hostOf, toMysql2Options } from '@settee/drivers/internal/url'
import { checkMysql2Tls } from '@settee/drivers/internal/versions'
import { messageOf } from '@settee/kit/internal'
import { mysqlBarrierDdl } from '@settee/tx/internal/client'
import { badOption } from '@settee/tx/internal/resource'
import { isLoopback } from '@settee/wire/internal'
import { MysqlDatabase } from '@settee/xa/internal'
import { xa } from '@settee/xa/mysql'
import type mysql from 'mysql2/promise'
import type { CheckTx } from './coordinator.ts'
import { answerLimit, connectTimeoutMs, ignoreMissingBarrier, loadDriver } from './scratch.ts'
import { modeOptions, sharedTables, timeoutSeconds } from './scratch.ts'
import type { Row, Scratch, Send, Setting, ShardedPool, Transactional } from './scratch.ts'

const databaseDenied = 1044

export class MysqlScratch implements Scratch {
  readonly dialect = 'mysql'
  readonly name: string
  readonly forms: Scratch['forms'] = { schema: mysqlSchema, seed: mysqlSeed }
  readonly settings: readonly Setting[] = [
    ['transaction_isolation'],
    ['tx_isolation'],
    ['log_bin'],
    ['binlog_format', /STATEMENT/, 'XA branches can block each other on replicas; set it to ROW'],
  ]
  grant = ''
  hasOwnSchema = false
  readonly #driver = loadDriver('mysql2/promise') as typeof mysql
  readonly #options: mysql.PoolOptions
  /** Uses the database of the URL. */
  readonly #serverPool: mysql.Pool
  readonly #pools: mysql.Pool[] = []
  /** As the journal does, the check then fetches the key that MySQL's default login needs. */
  readonly #isLocal: boolean
  #plainPool: mysql.Pool
  #account = ''
  #hasTables = false

  constructor(url: URL, name: string) {
    const urlOptions = toMysql2Options(url, { subject: 'the URL', badOption })
    if (urlOptions.ssl !== undefined) checkMysql2Tls(this.#driver)
    this.name = name
    this.#isLocal = isLoopback(hostOf(url)) && !url.searchParams.has('allowPublicKeyRetrieval')
    // These options override the URL.
    this.#options = { ...urlOptions, multipleStatements: true, connectTimeout: connectTimeoutMs }
    this.#plainPool = this.#serverPool = this.#createPool()
  }

  async describe(): ReturnType<Scratch['describe']> {
    const rows = await this.queryRows('SHOW VARIABLES')
    const values = new Map(rows.map((row) => [String(row['Variable_name']), String(row['Value'])]))
    const [login] = await this.queryRows('SELECT CURRENT_USER() AS name')
    this.#account = String(login!['name']).replace(/^(.*)@(.*)$/, "'$1'@'$2'")
    this.grant = `GRANT ALL ON \`settee_check_%\`.* TO ${this.#account}`
    const version = values.get('version') ?? ''
    return { server: `${/mariadb/i.test(version) ? 'MariaDB' : 'MySQL'} ${version}`, values }
  }

  async queryRows(text: string): Promise<readonly Row[]> {
    return (await this.#serverPool.query(text))[0] as Row[]
  }

  /** Each DROP comes first, so that a login without that right creates nothing. */
  async create(): Promise<void> {
    const { name } = this
    this.hasOwnSchema = true
    const create = `DROP DATABASE IF EXISTS ${name}; CREATE DATABASE ${name}`
    await this.queryRows(create).catch((error: unknown) => {
      // Without an answer, the database may exist.
      this.hasOwnSchema = !(errnoOf(error)! > 0)
      if (errnoOf(error) !== databaseDenied) throw error
    })
    if (!this.hasOwnSchema) {
      await this.queryRows(`DROP TABLE IF EXISTS ${sharedTables(name)}`)
      this.#hasTables = true
      await this.queryRows(mysqlUndoLogDdl(this.#undoLogTable))
      return
    }
    this.#plainPool = this.#openPool()
    // Verify the schema, because in any other schema the test statements could empty the user's
    // own table "account".
    const [[current]] = await this.#plainPool.query<mysql.RowDataPacket[]>('SELECT DATABASE() AS d')
    if (current?.['d'] !== name) {
      throw badOption(
        'the server ignores the database of a connection; connect directly, without the proxy',
      )
    }
    await this.#plainPool.query(`${mysqlBarrierDdl()};${mysqlUndoLogDdl()}`)
  }

  qualify(table: string): string {
    return table
  }

  canRun(): boolean {
    return true
  }

  open(transactional?: Transactional): Send {
    const pool = this.#openPool()
    const options = { ...modeOptions, undoLogTable: this.#undoLogTable }
    if (transactional?.mode === 'at')
      at(transactional.tx, pool, { ...options, respectGlobalLocks: false })
    if (transactional?.mode === 'xa') xa(transactional.tx, pool, options)
    return async (statements) => {
      const connection = await pool.getConnection()
      let isReusable = false
      try {
        for (const { text, values } of statements) {
          await (values === undefined
            ? connection.query(text)
            : connection.execute(text, values as string[]))
        }
        isReusable = statements.length === 1
      } finally {
        if (isReusable) connection.release()
        else connection.destroy()
      }
    }
  }

  openSharded(rules: Rules, tx: CheckTx): ShardedPool {
    const pools = { a: this.#createPool(), b: this.#createPool() }
    const pool = sharded({ rules, tx, pools, isProbe: true })
    return {
      query: async (text) => (await pool.query(text))[0] as Row[],
      [Symbol.asyncDispose]: () => pool.end(),
    }
  }

  async checkXa(): Promise<void> {
    const source = sourceBeside(callbackPoolOf(this.#plainPool)!)
    const database = new MysqlDatabase(source, source.address!.database!, answerLimit)
    try {
      await database.ready().catch(ignoreMissingBarrier)
    } catch (cause) {
      throw new Error(messageOf(cause).replace('the_user', this.#account), { cause })
    } finally {
      await database.close()
    }
  }

  async restartKeys(): Promise<readonly string[]> {
    const sql = "SHOW FULL TABLES WHERE Table_type = 'SEQUENCE'"
    const [sequences] = await this.#plainPool.query({ sql, rowsAsArray: true })
    const restarts = (sequences as string[][]).map(([name]) => `ALTER SEQUENCE ${name} RESTART`)
    return ['TRUNCATE numbered', 'TRUNCATE serials', ...restarts]
  }

  async read(tables: readonly string[]): Promise<readonly (readonly unknown[])[]> {
    const sql = tables.map((table) => `SELECT * FROM ${table}`).join(';')
    const typeCast = (field: mysql.TypeCastField): unknown => field.buffer()?.toString('latin1')
    const [result] = await this.#plainPool.query({ sql, rowsAsArray: true, typeCast })
    return (tables.length === 1 ? [result] : result) as unknown[][]
  }

  async remove(): Promise<void> {
    await Promise.allSettled(this.#pools.map((pool) => pool.end()))
    const drop = (what: string) =>
      this.queryRows(`SET lock_wait_timeout = ${timeoutSeconds}; DROP ${what}`)
    try {
      if (this.hasOwnSchema) await drop(`DATABASE IF EXISTS ${this.name}`)
      if (this.#hasTables) await drop(`TABLE IF EXISTS ${sharedTables(this.name)}`)
    } finally {
      await this.#serverPool.end().catch(() => {})
    }
  }

  get #undoLogTable(): string {
    return this.hasOwnSchema ? 'undo_log' : `${this.name}_undo_log`
  }

  #openPool(): mysql.Pool {
    this.#pools.push(this.#createPool())
    return this.#pools.at(-1)!
  }

  #createPool(): mysql.Pool {
    const database = this.hasOwnSchema && { database: this.name }
    const pool = this.#driver.createPool({ ...this.#options, ...database })
    // It is no option of the pool, because older releases of the driver would print a warning.
    const { connectionConfig } = callbackPoolOf(pool)!.config
    if (this.#isLocal) Object.assign(connectionConfig, { allowPublicKeyRetrieval: true })
    return pool
  }
}
