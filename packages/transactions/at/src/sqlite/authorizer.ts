/**
 * Learns what a statement does from SQLite's authorizer. While SQLite compiles a statement, it
 * calls the authorizer for every table, column, pragma and schema change, including those in
 * triggers and cascades. So there is no second parser that could disagree with the one that runs
 * the statement.
 */
import { sqlite } from './node-sqlite.ts'

const { constants } = sqlite

export type Effect =
  | 'read'
  | 'write'
  /** Everything else: schema changes, pragmas, VACUUM. */
  | 'other'
  | 'begin'
  | 'commit'
  | 'rollback'
  | 'savepoint'

export interface Analysis {
  readonly effect: Effect
  /** Tables and views of the main database that the statement may write, directly or indirectly. */
  readonly writtenTables: ReadonlySet<string>
  readonly readTables: ReadonlySet<string>
  /** Those of `readTables` that a view, a trigger or a WITH query reads. */
  readonly indirectTables: ReadonlySet<string>
  /** Whether the statement would return the same result on another connection. */
  readonly isPortable: boolean
  /**
   * Why the statement must not run in a global transaction. If set, SQLite refuses to compile the
   * statement there.
   */
  readonly refusal: string | undefined
}

type AuthorizerCallback = (
  action: number,
  first: string | null,
  second: string | null,
  database: string | null,
  via?: string | null,
) => number

/** Pragmas that only describe the schema, with any argument. */
const describingPragmas = new Set([
  'table_info',
  'table_xinfo',
  'table_list',
  'index_list',
  'index_info',
  'index_xinfo',
  'foreign_key_list',
  'database_list',
  'collation_list',
  'function_list',
  'pragma_list',
  'compile_options',
])

/** Functions whose result depends on the connection. */
const connectionFunctions = new Set(['last_insert_rowid', 'changes', 'total_changes'])

/** Records what one statement does while it is compiled. */
export class StatementAnalyzer {
  readonly #isTracked: boolean
  readonly #writtenTables = new Set<string>()
  readonly #readTables = new Set<string>()
  readonly #indirectTables = new Set<string>()
  #effect: Effect | undefined
  #isPortable = true
  #refusal: string | undefined

  /** @param isTracked whether the statement is to run in a global transaction. */
  constructor(isTracked: boolean) {
    this.#isTracked = isTracked
  }

  /** The authorizer while the statement is compiled. */
  readonly authorize: AuthorizerCallback = (action, first, second, database, via) => {
    if (action === constants.SQLITE_READ) this.#readTables.add(first!)
    if (action === constants.SQLITE_READ && via) this.#indirectTables.add(first!)
    const refusal = this.#record(action, first, second, database)
    if (!this.#isTracked) return constants.SQLITE_OK
    if (refusal !== undefined) {
      this.#refusal ??= refusal
      return constants.SQLITE_DENY
    }
    // IGNORE lets a DELETE run, but row by row. A DELETE without WHERE would otherwise truncate the
    // table, which the session extension does not record.
    return action === constants.SQLITE_DELETE ? constants.SQLITE_IGNORE : constants.SQLITE_OK
  }

  get result(): Analysis {
    // VACUUM does not call the authorizer.
    const effect = this.#effect ?? 'other'
    const refusal = effect === 'other' && this.#isTracked ? 'it is not a query' : undefined
    return {
      effect,
      writtenTables: this.#writtenTables,
      readTables: this.#readTables,
      indirectTables: this.#indirectTables,
      isPortable: this.#isPortable,
      refusal: this.#refusal ?? refusal,
    }
  }

  /** @returns why the action must not happen in a global transaction. */
  #record(
    action: number,
    first: string | null,
    second: string | null,
    database: string | null,
  ): string | undefined {
    switch (action) {
      case constants.SQLITE_SELECT:
      case constants.SQLITE_RECURSIVE:
        this.#effect ??= 'read'
        return undefined
      case constants.SQLITE_READ:
        // The database is null for a table from which no column is read, as in count(*).
        if (database !== null && database !== 'main') this.#isPortable = false
        return undefined
      case constants.SQLITE_FUNCTION:
        if (connectionFunctions.has(second!.toLowerCase())) this.#isPortable = false
        return second!.toLowerCase() === 'load_extension' ? 'it loads an extension' : undefined
      case constants.SQLITE_INSERT:
      case constants.SQLITE_UPDATE:
      case constants.SQLITE_DELETE:
        return this.#recordWrite(first!, database)
      case constants.SQLITE_TRANSACTION:
        this.#effect = first!.toLowerCase() as 'begin' | 'commit' | 'rollback'
        return undefined
      case constants.SQLITE_SAVEPOINT:
        this.#effect = 'savepoint'
        return undefined
      case constants.SQLITE_PRAGMA:
        return this.#recordPragma(first!)
      default:
        this.#effect = 'other'
        return 'it changes the schema or attaches a database'
    }
  }

  #recordWrite(table: string, database: string | null): string | undefined {
    if (this.#effect !== 'other') this.#effect = 'write'
    this.#writtenTables.add(table)
    if (database !== 'main')
      return `it writes table "${table}" of database "${database}", but only "main" is supported`
    if (/^sqlite_/i.test(table)) return `it changes the schema or the internal table ${table}`
    if (/^undo_log$/i.test(table))
      return 'it writes the table undo_log, which is reserved for AT mode'
    return undefined
  }

  #recordPragma(name: string): string | undefined {
    const isDescribing = describingPragmas.has(name.toLowerCase())
    this.#effect ??= isDescribing ? 'read' : 'other'
    return isDescribing ? undefined : `it is PRAGMA ${name}, which may change the database`
  }
}
