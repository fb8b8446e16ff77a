/**
 * The members of the `pg` driver that AT mode uses, as structural types: `pg` belongs to the
 * application and is not a dependency of this package.
 */
import type { PreparePolicy } from '@settee/kit/internal'

export interface PgField {
  readonly name: string
  /** The table that the column was read from; 0 for an expression. */
  readonly tableID: number
  readonly dataTypeID: number
  readonly format: string
}

export interface PgResult {
  command: string
  rowCount: number | null
  // pg itself types a row as `any`, which is the only type that fits every application's rows.
  // oxlint-disable-next-line typescript/no-explicit-any
  rows: any[]
  fields: PgField[]
  /**
   * True if the fields are from an earlier run. Only their `tableID` can be out of date.
   * @internal
   */
  hasCachedFields?: boolean
}

/** Parses the text of a value into the JavaScript value that the application receives. */
export type TypeParser = (text: string) => unknown

export interface PgTypes {
  getTypeParser(oid: number, format?: 'text'): TypeParser
}

/** A query in the object form of the driver. */
export interface PgQuery {
  text: string
  values?: unknown[] | undefined
  rowMode?: 'array' | undefined
  types?: PgTypes | undefined
  binary?: boolean | undefined
  /**
   * Lets the session prepare the statement if it recurs. The types of its parameters are then
   * fixed, so any schema change that affects them must also change its text or its result type.
   * @internal
   */
  prepare?: boolean | undefined
  /** @internal True if nothing has run since BEGIN, so that the transaction can start again. */
  followsBegin?: boolean | undefined
}

/** The prepared statements of a connection (prepared/statement-cache.ts). */
export interface PreparedStatements {
  readonly policy: PreparePolicy
  readonly isEnabled: boolean
  willPrepare(text: string): boolean
}

/** Runs statements on one connection. */
export interface PgSession {
  /** @internal Absent if the session never prepares statements. */
  readonly preparedStatements?: PreparedStatements | undefined
  query(query: PgQuery): Promise<PgResult>
}

/** A statement that is sent ahead of another statement. Its result is not read. */
export interface LeadingStatement {
  readonly text: string
  /** Only strings and buffers, which need no conversion. */
  readonly values?: readonly (string | Buffer)[]
  /** @internal */
  readonly prepare?: boolean | undefined
}

export interface PgClient extends PgSession {
  /**
   * The same object for all sessions on one socket. Absent if the socket has only this session.
   * @internal
   */
  readonly socketKey?: object | undefined
  /** Runs `first` and then `query` in one round trip; absent if the driver cannot. */
  queryAfter?(first: LeadingStatement, query: PgQuery): Promise<PgResult>
  /**
   * Runs the queries as one transaction in one round trip, and returns the result of `query`.
   * @param last must return no rows.
   * @internal
   */
  queryAtomically?(
    first: LeadingStatement & PgQuery,
    query: PgQuery,
    last?: PgQuery,
  ): Promise<PgResult>
  /**
   * Makes the server parse a statement without running it. Only the sessions that the adapters
   * create have this method.
   */
  parse?(text: string): Promise<void>
  /** `I` idle, `T` in a transaction, `E` in a failed one. Drivers before 8.17 do not have it. */
  getTransactionStatus?(): string | null
  /**
   * Whether the connection has ended. If this method is absent, callers check an error's severity
   * instead, which works only if the server's messages are in English.
   */
  isLost?(): boolean
  release(error?: Error | boolean): void
  on(event: 'error', listener: (error: Error) => void): unknown
  removeListener(event: 'error', listener: (error: Error) => void): unknown
}

export interface PgPool {
  connect(): Promise<PgClient>
  query(query: PgQuery): Promise<PgResult>
  readonly options: {
    readonly connectionString?: string | undefined
    readonly host?: string | undefined
    readonly port?: number | undefined
    readonly database?: string | undefined
  }
}

/** A single connection or a pool. */
export type Connection = Pick<PgClient | PgPool, 'query'>

/** A Query object, cursor or stream, which sends itself. */
export interface PgSubmittable {
  submit(connection: unknown): unknown
  handleError(error: unknown, connection?: unknown): void
}

/** A standalone `pg` Client that the application has created. */
export interface PgClientLike {
  query(...args: never[]): unknown
  connect(...args: never[]): unknown
  end(...args: never[]): unknown
  readonly connectionParameters?: unknown
}

/** A proxy of `target` in which the methods in `overrides` are replaced. */
export function withOwn<Target extends object>(target: Target, overrides: object): Target {
  const methods = new Map<string | symbol, unknown>(Object.entries(overrides))
  return new Proxy(target, {
    get: (_, key, receiver) => methods.get(key) ?? Reflect.get(target, key, receiver),
  })
}

/** All columns in the exact text form in which the server sent them. */
export const rawText: PgTypes = { getTypeParser: () => (text: string) => text }

/**
 * The transaction status: `I`, `T` or `E`; undefined if the driver does not expose it. The driver
 * reports an error before it reads the status that follows the error, so any status other than `I`
 * may be stale and is refreshed with an empty query.
 */
export async function transactionStatus(client: PgClient): Promise<string | undefined> {
  const status = client.getTransactionStatus?.() ?? undefined
  if (status === undefined || status === 'I') return status
  await client.query({ text: '' })
  return client.getTransactionStatus?.() ?? undefined
}

/**
 * Runs `work` with a connection of the pool. A transaction that `work` leaves open is rolled back.
 * If that fails, the connection is closed.
 */
export async function withConnection<Result>(
  pool: PgPool,
  work: (client: PgClient) => Promise<Result>,
): Promise<Result> {
  const client = await pool.connect()
  client.on('error', ignoreError)
  let hasSucceeded = false
  try {
    const result = await work(client)
    hasSucceeded = true
    return result
  } finally {
    client.release(!(await rollBackIfOpen(client, hasSucceeded)))
    client.removeListener('error', ignoreError)
  }
}

/**
 * A listener for errors on an idle connection, such as a server restart. Without a listener they
 * would crash the process. The next query on the connection fails anyway.
 */
export function ignoreError(): void {}

/** Rolls back an open transaction. Returns false if the connection is no longer usable. */
async function rollBackIfOpen(client: PgClient, hasSucceeded: boolean): Promise<boolean> {
  try {
    // Probe the connection, because a lost one may still report its last status as idle.
    if (!hasSucceeded) await client.query({ text: '' })
    const status = await transactionStatus(client)
    const isOpen = status === undefined ? !hasSucceeded : status !== 'I'
    if (isOpen) await client.query({ text: 'ROLLBACK' })
    return true
  } catch {
    return false
  }
}

/** The five-letter SQLSTATE of a server's error. */
export function sqlState(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined
  return typeof error.code === 'string' && /^[\dA-Z]{5}$/.test(error.code) ? error.code : undefined
}

/** An identifier as SQL, in quotes. */
export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
