/** The control plane's own SQL tables: statements, transactions, and the creation of tables. */
import { closeTables, messageOf, refuseNewerVersion } from '@settee/kit/internal'
import { hasProblem, type Purpose, type Query, type TableAnswer } from './database.ts'
import type { TableDatabase, TableDialect, TableValue } from './database.ts'
import { tableError } from './errors.ts'

/** Tables and views that share one format version. */
export interface TableSchema {
  readonly name: string
  readonly version: number
  /** Whether all work goes on without it. */
  readonly isOptional?: boolean
  /** Returns, by the name of each table or view, the statements that create it and its indexes. */
  define(dialect: TableDialect): Readonly<Record<string, readonly string[]>>
}

interface TransactionOptions {
  readonly isFenced?: boolean
  readonly purpose?: Purpose
  /** See `TableDatabase.use`. */
  readonly isOptional?: boolean
  /** Other tables of the same `pool` whose rows an unfenced transaction writes too. */
  readonly partitions?: readonly Tables[]
}

/** The words of CREATE TABLE that differ between the databases. */
export const ddlWords: Readonly<Record<TableDialect, { bytes: string; options: string }>> = {
  sqlite: { bytes: 'BLOB', options: '' },
  postgres: { bytes: 'BYTEA', options: '' },
  mysql: {
    bytes: 'LONGBLOB',
    options: ' ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin',
  },
}

/** If several nodes create a table concurrently, only one succeeds; the others then find it. */
const createAttempts = 3

/** Returns all that `schema` needs, with the table of format versions first. */
export function defineTables(
  schema: TableSchema,
  dialect: TableDialect,
): Readonly<Record<string, readonly string[]>> {
  const columns = 'name VARCHAR(40) NOT NULL, version BIGINT NOT NULL, PRIMARY KEY (name)'
  return {
    settee_format: [`CREATE TABLE settee_format (${columns})${ddlWords[dialect].options}`],
    ...schema.define(dialect),
  }
}

/**
 * Nothing is opened or created before the first call. Calls reject with SETTEE_JOURNAL_TABLE_AWAY,
 * _FULL or _UNUSABLE, or with SETTEE_FORMAT_NEWER.
 */
export class Tables {
  readonly dialect: TableDialect
  /** Whether the tables are in the journal's PostgreSQL or MySQL, which all nodes use. */
  readonly isShared: boolean
  /** The first column of every key, because several clusters may share a database. */
  readonly cluster: string
  /** The same for all partitions that use the same connections. */
  readonly pool: object
  readonly #database: TableDatabase
  readonly #preparations = new Map<TableSchema, Promise<void>>()
  readonly #found = new Set<TableSchema>()
  #holdCount = 0

  constructor(database: TableDatabase) {
    this.dialect = database.dialect
    this.isShared = database.dialect !== 'sqlite'
    this.cluster = database.cluster
    this.pool = database.pool ?? database
    this.#database = database
  }

  /** The file or address, for messages. */
  get shown(): string {
    return this.#database.shown
  }

  /** Whether an incident of the database names the cause, so that a failure needs none of its own. */
  get isFailing(): boolean {
    return this.#database.isFailing === true
  }

  /** Whether a backup is running, during which no row may be removed. */
  get isHeld(): boolean {
    return this.#holdCount > 0
  }

  /** Marks a running backup, until the result is disposed. */
  hold(): Disposable {
    this.#holdCount++
    return {
      [Symbol.dispose]: () => {
        this.#holdCount--
      },
    }
  }

  /** Runs one statement in autocommit mode. */
  query(purpose: Purpose, text: string, values?: readonly TableValue[]): Promise<TableAnswer> {
    return this.#database.use(purpose, (query) => query(text, values))
  }

  /**
   * Runs `work` in a transaction, which is durable when this resolves. `work` must stop at the
   * first statement that fails. It commits only on a server that has the current lease.
   *
   * @param isFenced rolls back with SETTEE_JOURNAL_NOT_LEADER unless this process still leads after
   *   `work`. The lease is not locked, so that a large or frozen write cannot delay a takeover.
   */
  transaction<Result>(
    work: (query: Query) => Promise<Result>,
    {
      isFenced = false,
      purpose = 'write',
      isOptional = false,
      partitions = [],
    }: TransactionOptions = {},
  ): Promise<Result> {
    const database = this.#database
    const others = partitions.map((one) => one.#database)
    const run = async (query: Query): Promise<Result> => {
      await query(this.isShared ? 'BEGIN' : 'BEGIN IMMEDIATE')
      const result = await work(query)
      await (isFenced ? database.checkLeader(query) : database.checkServer?.(query, others))
      await query('COMMIT')
      return result
    }
    return database.use(purpose, run, isOptional)
  }

  /** Like {@link query}, but proves afterwards that a primary has answered, and this process leads. */
  queryAsLeader(
    purpose: Purpose,
    text: string,
    values: readonly TableValue[],
  ): Promise<TableAnswer> {
    return this.#database.use(purpose, async (query) => {
      const answer = await query(text, values)
      await this.#database.checkLeader(query)
      return answer
    })
  }

  /** Whether {@link prepare} has ever succeeded for `schema` in this database. Creates nothing. */
  async has(schema: TableSchema, purpose: Purpose = 'read'): Promise<boolean> {
    if (this.#found.has(schema)) return true
    if (this.#database.isUnused()) return false
    const text = 'SELECT version FROM settee_format WHERE name = ?'
    // To a user with rights for single tables, MySQL does not reveal that another one is missing.
    const mayBeDenied = this.dialect === 'mysql'
    const answer = await this.#database
      .use(purpose, (query) => query(text, [schema.name]), mayBeDenied)
      .catch((error: unknown) => {
        if (!mayBeDenied || !hasProblem(error, 'denied')) ignoreMissingTable(error)
      })
    const [row] = answer?.rows ?? []
    if (row === undefined) return false
    const subject = `the table of ${schema.name} in ${this.shown}`
    refuseNewerVersion(subject, Number(row['version']), schema.version)
    this.#found.add(schema)
    return true
  }

  /** Creates what is missing of `schema`. After a success, further calls cost nothing. */
  prepare(schema: TableSchema): Promise<void> {
    const preparation =
      this.#preparations.get(schema) ??
      this.#prepareOnce(schema).catch((error: unknown) => {
        this.#preparations.delete(schema)
        throw error
      })
    this.#preparations.set(schema, preparation)
    return preparation
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  #prepareOnce(schema: TableSchema): Promise<void> {
    const prepare = () => this.#prepare(schema)
    return this.#database.prepareOnce?.(`${schema.name} ${schema.version}`, prepare) ?? prepare()
  }

  async #prepare(schema: TableSchema): Promise<void> {
    const isRecorded = await this.has(schema, 'write')
    const definitions = defineTables(schema, this.dialect)
    for (const [name, statements] of Object.entries(definitions))
      await this.#createIfMissing(name, statements, schema.isOptional === true)
    if (this.dialect === 'postgres') await this.#close(Object.keys(definitions))
    if (isRecorded) return
    const onConflict =
      this.dialect === 'mysql' ? 'ON DUPLICATE KEY UPDATE name = name' : 'ON CONFLICT DO NOTHING'
    const values = [schema.name, schema.version]
    const insert = `INSERT INTO settee_format VALUES (?, ?) ${onConflict}`
    await this.transaction((query) => query(insert, values))
    await this.has(schema, 'write')
  }

  async #close(names: readonly string[]): Promise<void> {
    const problem = await this.#database.use('write', (query) => closeWith(query, names))
    if (problem !== undefined) throw tableError('SETTEE_JOURNAL_TABLE_UNUSABLE', problem)
  }

  /** Looks first, because IF NOT EXISTS needs the right to create tables even if they exist. */
  async #createIfMissing(
    name: string,
    statements: readonly string[],
    isOptional: boolean,
  ): Promise<void> {
    const probe = (query: Query) => query(`SELECT 1 FROM ${name} WHERE 1 = 0`)
    const create = async (query: Query): Promise<void> => {
      for (const statement of statements) await query(statement)
      // No other role may ever see the table open. If this has no effect, #close throws later.
      if (this.dialect === 'postgres') await closeWith(query, [name])
    }
    for (let attempt = 1; ; attempt++) {
      try {
        if (await this.#database.use('write', probe, isOptional).catch(ignoreMissingTable)) return
        return await this.transaction(create, { isOptional })
      } catch (error) {
        if (hasProblem(error, 'denied') && this.isShared) throw this.#cannotCreate(name, error)
        if (attempt === createAttempts) throw error
      }
    }
  }

  #cannotCreate(name: string, error: unknown): Error {
    const { cause } = error as Error
    return tableError(
      'SETTEE_JOURNAL_TABLE_UNUSABLE',
      `${name} cannot be created or read in ${this.shown} (${messageOf(cause)}); let the user of ` +
        '--journal create tables, or start a node once with a user who may; see "Database rights" in the manual',
      { cause },
    )
  }
}

function closeWith(query: Query, names: readonly string[]): Promise<string | undefined> {
  return closeTables(names, async (text) => (await query(text)).rows)
}

function ignoreMissingTable(error: unknown): undefined {
  if (!hasProblem(error, 'noTable')) throw error
}
