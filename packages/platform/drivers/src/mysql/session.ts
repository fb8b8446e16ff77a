/**
 * The interface between AT mode and a MySQL driver. The adapters (`mysql2-*.ts`, `mariadb-*.ts`)
 * handle every way in which their driver can send a statement. The AT logic knows neither driver.
 *
 * ```
 * application ─ driver call ─▶ statement queue (FIFO of one connection)
 *                                │ xid, or a local transaction is open
 *                                ▼
 *                        AtConnection.handle(call)
 *                          ├─ session.run('SELECT … FOR UPDATE')   internal statements, raw values
 *                          ├─ call.run()                           the application's statement,
 *                          │                                       run by the driver
 *                          └─ session.run('INSERT INTO undo_log …')
 *                                │ resolves or rejects
 *                                ▼
 * application ◀─ callback, promise, `end` ─┘
 * ```
 *
 * The application gets its result only when {@link AtConnection.handle} has ended. Until then its
 * other statements on the connection wait, so that `handle` has exclusive use of the connection,
 * and the connection does not return to its pool.
 *
 * In names, "own" means internal: a statement or connection of AT mode, not of the application.
 */
import type { SeesOutsideWrites } from '../outside-writes.ts'
import type { ReadResult } from '../read-result.ts'

/** A value in the server's text protocol: a string, the bytes of a binary column, or NULL. */
export type RawValue = string | Buffer | null

/** The server's definition of a result column. */
export interface RawField {
  /** The name or alias in the query. */
  readonly name: string
}

/** The server's summary of a statement. For a statement with rows only some fields are known. */
export interface StatementResult {
  /** -1 for a statement that returns rows. */
  readonly affectedRows: number
  /** First generated key, as decimal text since it has 64 bits; `'0'` when there is none. */
  readonly insertId: string
  /**
   * The server's info text, such as `Rows matched: 1  Changed: 1  Warnings: 0`; empty if unknown.
   */
  readonly message: string
  readonly warningCount: number
  /** Bits of {@link ServerStatus} after the statement; -1 if the driver does not expose them. */
  readonly serverStatus: number
}

/** Result of an internal statement, whose values keep the exact text of the server. */
export interface RawResult extends StatementResult {
  /** The rows of the last result set. */
  readonly rows: readonly (readonly RawValue[])[]
  /** Empty for a statement without rows. */
  readonly fields: readonly RawField[]
  /** The rows of each result set. A compound statement may have several. */
  readonly answers: readonly (readonly (readonly RawValue[])[])[]
}

/** Bits of the status that the server sends with each result. */
export const ServerStatus = {
  IN_TRANSACTION: 0x1,
  AUTOCOMMIT: 0x2,
  MORE_RESULTS: 0x8,
  NO_BACKSLASH_ESCAPES: 0x200,
} as const

/** The session state that determines how statements are parsed and run. */
export interface SessionState {
  readonly isInTransaction: boolean
  readonly isAutocommit: boolean
  /** `@@sql_mode` in upper case, such as `ANSI_QUOTES,STRICT_TRANS_TABLES`. */
  readonly sqlMode: string
  /** Whether the server takes a backslash in a string literally. */
  readonly hasNoBackslashEscapes: boolean
  /** Whether `"a"` is an identifier. */
  readonly hasAnsiQuotes: boolean
  /** The default database; undefined when there is none. */
  readonly database: string | undefined
  /** The server's version, such as `10.11.19-MariaDB` or `8.4.2`. */
  readonly version: string
  readonly isMariadb: boolean
  /** `@@auto_increment_increment`: distance between the keys that one INSERT generates. */
  readonly autoIncrementIncrement: number
  /** `@@sql_safe_updates`: the server refuses changes whose condition uses no key. */
  readonly hasSafeUpdates: boolean
  /** True if the server has a binary log, but this session's changes are excluded from it. */
  readonly isUnlogged: boolean
  /** Settings that must be overridden for internal statements; usually none. */
  readonly changedSettings: readonly ChangedSetting[]
  /**
   * The settings that must be overridden for SHOW statements: `changedSettings`, plus an sql_mode
   * that would alter their output.
   */
  readonly changedForShow: readonly ChangedSetting[]
}

/** A session variable whose value differs from the value that internal statements need. */
export interface ChangedSetting {
  readonly name: string
  /** The value that internal statements need, as SQL. */
  readonly value: string
  /** The application's value, as the server prints it. */
  readonly now: string
}

/** The session of a connection that the application uses. */
export interface ApplicationSession extends MysqlSession {
  /**
   * Whether the last statement on the connection was an internal statement. SHOW WARNINGS and
   * ROW_COUNT() would then report on that statement.
   */
  readonly hasOwnLast: boolean
  /** Changes whenever the application's transaction may have ended, or gone back to a savepoint. */
  readonly transactionEpoch: number
  /** Sets {@link batcher}, unless the connection leads to a proxy and that is not allowed. */
  enableBatcher?(allowsProxy: boolean, runElsewhere: MysqlSession['run']): Promise<void>
}

/**
 * A parameter of an internal statement. A `Date` is written in UTC; pass a string for another zone.
 */
export type BoundValue = string | number | bigint | boolean | Uint8Array | Date | null | undefined

export interface InternalStatement {
  readonly sql: string
  readonly values?: readonly BoundValue[]
  /**
   * Whether preparing pays. The text must contain no SQL of the application, and must not depend on
   * the session's database or sql_mode. Only on MariaDB may it have values.
   */
  readonly isRecurring?: boolean
  /** For a statement of the application: receives the driver's result. */
  readonly onSuccess?: (driverResult: unknown) => void
  /** For a statement of the application: the text that its error shows. */
  readonly originalSql?: string
}

/** Sends several statements in one text; see statement-batcher.ts. */
export interface Batcher {
  readonly prepared: { isAvailable(sql: string): boolean }
  /** Whether the next batch can share a round trip, and may contain the application's statement. */
  canJoin(): Promise<boolean>
  /** Runs the statements in order, until one fails. Each must have exactly one result. */
  run(statements: readonly InternalStatement[]): Promise<RawResult[]>
}

/** One connection to the server, as AT mode uses it for internal statements. */
export interface MysqlSession {
  readonly address: MysqlAddress
  /**
   * Runs an internal statement in the text protocol, bypassing the interception. Each `?` outside
   * of strings, comments and quoted names takes a value, which is escaped safely for the session's
   * sql_mode. Every result value is the server's text. Neither the application's driver options
   * (typeCast, dateStrings …) nor its session settings (sql_select_limit, sql_safe_updates …)
   * affect the result. Calls must not overlap.
   * @throws the driver's error, with `errno`, `sqlState` and `code`. If the connection is lost
   *   before the response, `fatal` is true and it is unknown whether the statement ran.
   */
  run(sql: string, values?: readonly BoundValue[]): Promise<RawResult>
  /** True if no statement has set an isolation level. No variable shows that of one transaction. */
  readonly hasDefaultIsolation?: boolean
  readonly batcher?: Batcher | undefined
  /** The current state. Queries the server only if a statement may have changed it. */
  state(): Promise<SessionState>
  /**
   * Status bits of the last result that AT mode saw on this connection, from any statement; -1
   * before the first. Unlike {@link state}, this never queries the server.
   */
  readonly serverStatus: number
  /** Whether the connection is lost or closed, so that every statement would fail. */
  readonly isClosed: boolean
  /**
   * Closes the connection immediately, for example after a failed rollback. Its pool replaces it.
   */
  destroy(): void
}

/** The server and database of a connection. */
export interface MysqlAddress {
  readonly host: string
  readonly port: number
  /** Undefined when the connection was opened without a database. */
  readonly database: string | undefined
}

/** The text of a statement and the values of its placeholders. */
export interface StatementText {
  readonly sql: string
  /** One value for each `?`, in order; empty if the values are already formatted into `sql`. */
  readonly values: readonly unknown[]
}

export interface RunOptions {
  /**
   * Keeps the results of earlier runs, so that the application sees a multi-statement result. By
   * default a run replaces the previous result.
   */
  readonly isAppended?: boolean
}

/** One statement of the application, intercepted before the driver sends it. */
export interface StatementCall extends StatementText {
  /**
   * The caller's global transaction. Undefined if it has none; such a call is still intercepted
   * while {@link AtConnection.isOpen} is true.
   */
  readonly xid: string | undefined
  /**
   * Whether the statement uses COM_STMT_EXECUTE, with `values` in binary. Otherwise the driver
   * formats the values into the SQL. In that case `sql` is the unformatted SQL if every value is a
   * scalar and has exactly one `?`; if not, it is the formatted SQL and `values` is empty.
   */
  readonly isPrepared: boolean
  /**
   * For a `batch` of the mariadb driver: its rows of values. `values` is then empty, and
   * {@link run} without arguments runs all rows. Undefined for every other call.
   */
  readonly batch: readonly (readonly unknown[])[] | undefined
  /**
   * Runs the statement as the driver's own command, so that all of its options apply. Resolves when
   * the server has responded; the application gets no result yet. It may be called again, for
   * example after a rollback. Rows that were already streamed would then be sent twice, so repeat
   * only a statement that returns no rows or has called {@link buffer}.
   * @param replacement text to run instead, in the same protocol. In the text protocol its values must be
   *   scalars.
   * @throws the driver's error. If `handle` lets it propagate, the application receives it.
   */
  run(replacement?: StatementText, options?: RunOptions): Promise<StatementResult>
  /**
   * An alternative to {@link run} for a statement without rows, which lets the session's batcher send
   * it. Returns undefined if the call needs the driver's own command.
   */
  forBatch?(replacement: StatementText, state: SessionState): InternalStatement | undefined
  /** The rows of the last run, unless they were streamed. */
  readonly readResult?: ReadResult | undefined
  /** From now on, buffers streamed rows until `handle` ends. */
  buffer(): void
  /**
   * Declares that the call changes and locks nothing. Once its rows stream, the application reads
   * them at its own pace, and the global transaction may end without waiting for it.
   */
  noteReadOnly?(): void
}

/**
 * The AT logic for one connection. One object lives as long as the connection, and tracks its local
 * transaction.
 */
export interface AtConnection {
  /**
   * Whether a local transaction that began inside a global transaction is open. If so, the adapter
   * passes every statement to {@link handle}, even statements outside of any global transaction.
   * The adapter reads this property synchronously at every call.
   */
  readonly isOpen: boolean
  /**
   * Handles a statement. BEGIN, COMMIT, SAVEPOINT and similar arrive as text, whichever method sent
   * them. Calls never overlap. When the promise resolves, the application gets the result of the
   * last {@link StatementCall.run}; when it rejects, the application gets the error. An
   * implementation must run the statement at least once, or reject.
   */
  handle(call: StatementCall): Promise<void>
  /**
   * Rolls back the open transaction before the connection returns to its pool. If it rejects, the
   * connection is closed instead.
   */
  release(): Promise<void>
  /** Called when the server has rolled back: the session was reset or lost, or its user changed. */
  reset(): void
}

/** Creates the AT logic for a connection, at its first statement in a global transaction. */
export type ConnectAt = ((session: ApplicationSession) => AtConnection) & SeesOutsideWrites

/** A dedicated connection of AT mode, such as one for phase two. */
export interface OwnSession extends MysqlSession {
  /**
   * Ends the connection. `isBroken` closes it immediately, as when a transaction may still be open.
   */
  release(isBroken?: boolean): void
  /** Marks the connection as idle or in use. An idle connection does not keep the process alive. */
  setIdle(isIdle: boolean): void
}

/** A driver's pool (or single connection) with AT mode installed. */
export interface MysqlSource {
  /** Undefined for a pool of `mariadb` that has not connected yet. */
  readonly address: MysqlAddress | undefined
  /** True if the application passed in a socket, so that no second connection can be opened. */
  readonly isAlone: boolean
  /**
   * Opens a connection with the same configuration, without AT mode.
   * @throws the driver's error if it cannot connect.
   */
  connect(): Promise<OwnSession>
}
