/** The members of `postgres` (postgres.js 3.4) that AT mode uses, as structural types. */
import type { Socket } from 'node:net'
import type { PgField } from '../pg-driver.ts'
import type { PgResult } from '../pg-driver.ts'

export interface JsColumn {
  /** The name after the application's transforms. */
  readonly name: string
  readonly type: number
  readonly table: number
  readonly parser?: JsParser | undefined
}

/** Rows with their metadata. */
export interface JsResult extends Array<unknown> {
  command: string | null
  count: number | null
  /** Null or undefined for a statement that returns no rows. */
  columns: readonly JsColumn[] | null | undefined
  statement: unknown
  /** The connection state, through which the query can be cancelled. */
  state: unknown
}

export type JsHandler = ((query: JsQuery) => unknown) & { debug?: unknown }

/** A lazy query, which is sent when it is awaited. */
export interface JsQuery extends Promise<unknown> {
  strings: readonly string[]
  readonly args: readonly unknown[]
  readonly options: { readonly simple?: boolean }
  /** Sends the query. */
  handler: JsHandler
  /** Called when the query is awaited. Calls the handler, once. */
  handle(): unknown
  readonly executed: boolean
  /** The call site, as lines of a stack trace. */
  readonly origin: string
  state: unknown
  active: boolean
  readonly cancelled: unknown
  readonly isRaw?: boolean | 'values'
  readonly cursorRows?: number
  cursorFn?: (rows: unknown) => unknown
  forEachFn?: (row: unknown, result: unknown) => unknown
  readonly onlyDescribe?: boolean
  readonly streaming?: boolean
  resolve(result: unknown): void
  reject(error: unknown): void
  raw(): JsQuery
  /** Requests the parameters and columns from the server, without running the query. */
  describe(): JsQuery
}

export interface JsParser {
  (text: string): unknown
  /** True for an array parser, which expects the text without its first character. */
  readonly array?: boolean
}

export interface JsOptions {
  /** Each host uses the port with the same index. */
  readonly host: readonly string[]
  readonly port: readonly number[]
  readonly database: string
  /** The number of connections in the pool. */
  readonly max: number
  readonly path?: string | false
  readonly prepare?: boolean
  readonly serializers?: Readonly<Record<number, ((value: unknown) => unknown) | undefined>>
  onclose?: unknown
  /** A custom function that opens the socket. */
  socket?: ((options: JsOptions) => Socket | Promise<Socket>) | undefined
  readonly transform: {
    readonly column: { from?: ((name: string) => string) | undefined }
    readonly value: { readonly from?: (value: unknown, column: JsColumn) => unknown }
    readonly row: { from?: ((row: unknown) => unknown) | undefined }
  }
}

/** The `sql` function of postgres.js: a tag for templates, and a helper for values. */
export interface JsSql {
  (first: unknown, ...rest: unknown[]): unknown
  unsafe(text: string, values?: readonly unknown[], options?: object): JsQuery
  file(path: unknown, ...rest: unknown[]): JsQuery
  readonly typed: (value: unknown, type: number) => unknown
  readonly types: unknown
  readonly array: unknown
  readonly json: unknown
  readonly notify: (...args: readonly unknown[]) => Promise<unknown>
}

export interface JsEndOptions {
  /** In seconds; null waits for all queries. */
  readonly timeout?: number | null
}

export interface JsRoot extends JsSql {
  reserve(): Promise<JsSql & { release: () => void }>
  begin(...args: readonly unknown[]): Promise<unknown>
  largeObject(...args: readonly unknown[]): Promise<unknown>
  readonly listen: ((...args: readonly unknown[]) => Promise<unknown>) & {
    /** The `sql` function of the listening connection, once it exists. */
    sql?: JsRoot | undefined
  }
  subscribe(...args: readonly unknown[]): Promise<unknown>
  end(options?: JsEndOptions): Promise<void>
  /** Ends the connections; the next query opens a new connection. */
  close(): Promise<void>
  readonly CLOSE: unknown
  readonly PostgresError: new (from: unknown) => Error
  readonly options: JsOptions
}

/** The minimal type of the function that `postgres(…)` returns. */
export interface PostgresJsLike {
  (...args: never[]): unknown
  unsafe(...args: never[]): unknown
  begin(...args: never[]): unknown
  reserve(...args: never[]): unknown
}

export function isPostgresJs(value: unknown): value is PostgresJsLike {
  return typeof value === 'function' && 'unsafe' in value && 'reserve' in value
}

/** A `pg` field that keeps the original column of postgres.js. */
export interface JsField extends PgField {
  readonly column: JsColumn
}

export interface JsResponse extends PgResult {
  readonly state: unknown
  /** The type oids of the statement's parameters. */
  readonly types: readonly number[]
  /** The result class of postgres.js, which it does not export. */
  readonly Result: new () => JsResult
}
