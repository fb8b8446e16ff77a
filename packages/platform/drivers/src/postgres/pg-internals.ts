/**
 * The private members of a `pg` 8 client that AT mode uses to hook into its queue. In releases
 * before 8.18 two of them have no underscore.
 */
import type { EventEmitter } from 'node:events'
import { isOutside, bindCallbacks, keepContext, override } from '../caller-context.ts'
import { memoize } from '../memoize.ts'
import type { PgField, PgQuery, PgResult, PgTypes } from './pg-driver.ts'

/** The driver's object for a call of `query`. Cursors and streams have the same interface. */
export interface DriverQuery extends EventEmitter {
  readonly name?: string
  readonly text?: unknown
  readonly values?: unknown[]
  readonly binary?: boolean
  /** The cursor from which a QueryStream reads. */
  readonly cursor?: { readonly text?: unknown }
  /** Set on a query that sends more than its text. It fails with this error unless the mode ignores the text. */
  readonly refusalToIntercept?: Error
  callback?: (error: unknown, result?: unknown) => void
  /** Sends the query. Returns an error if it is invalid. */
  submit(connection: DriverConnection): unknown
  handleError(error: unknown, connection?: DriverConnection): void
  handleReadyForQuery(connection: DriverConnection): void
  /** Called when the server expects the data of `COPY … FROM STDIN`. */
  handleCopyInResponse?(connection: DriverConnection): void
}

/** The driver's Query class, which handles the server's response message by message. */
export interface PlainQuery extends DriverQuery {
  requiresPreparation(): boolean
  handleRowDescription(message: { readonly fields: readonly PgField[] }): void
  handleDataRow(message: { readonly fields: readonly unknown[] }): void
  handleCommandComplete(message: { readonly text: string }, connection: DriverConnection): void
}

export interface PlainQueryConfig extends PgQuery {
  readonly name?: string
  /** Forces the extended protocol for a query without values. Releases before 8.13 ignore it. */
  readonly queryMode?: 'extended'
  /** The number of statements that are sent ahead of this one. Their rows are dropped. */
  readonly leadingCount?: number
}

export type PlainQueryClass = new (config: PlainQueryConfig) => PlainQuery

export interface DriverConnection extends EventEmitter {
  readonly stream: { destroy(): void; cork(): void; uncork(): void }
  /**
   * The SQL of named statements: first those that the server has parsed, then those that are sent
   * but not yet confirmed.
   */
  readonly parsedStatements: Readonly<Record<string, string | undefined>>
  readonly submittedNamedStatements?: Readonly<Record<string, string | undefined>>
  parse(statement: { readonly name: string; readonly text: string }): void
  bind(message: { readonly values: readonly (string | Buffer)[] }): void
  execute(message: object): void
  sync(): void
}

export interface DriverClient extends EventEmitter {
  readonly connection: DriverConnection
  /**
   * The password, or a function that returns it. The driver replaces a function with its first
   * result.
   */
  readonly password?: unknown
  readonly database?: string
  /** True when the server is ready for the next query. */
  readyForQuery?: boolean
  /** The driver emits `drain` only if this is true. */
  hasExecuted?: boolean
  readonly pipeline?: boolean
  readonly _sentQueryQueue?: readonly DriverQuery[]
  readonly _queryable: boolean
  _activeQuery?: DriverQuery | null
  activeQuery?: DriverQuery | null
  readonly _queryQueue?: DriverQuery[]
  readonly queryQueue?: DriverQuery[]
  getTransactionStatus?(): string | null
  /** Sends the next queries, if the connection is ready. */
  _pulseQueryQueue(): void
}

/** The Query class of a client; undefined if the client is not a JavaScript Client of pg 8. */
export function queryClassOf(client: object): PlainQueryClass | undefined {
  const { connection, _pulseQueryQueue: pulse } = client as Partial<DriverClient>
  const { Query } = client.constructor as { readonly Query?: PlainQueryClass }
  const hasKnownInternals =
    typeof connection?.parsedStatements === 'object' && typeof pulse === 'function'
  return hasKnownInternals && queueOf(client as DriverClient) !== undefined ? Query : undefined
}

type ValueMapper = (value: unknown) => string | Buffer | null | undefined

/** The driver's conversion of parameters, which a query passes to its connection's `bind`. */
export const valueMapperOf: (Query: PlainQueryClass) => ValueMapper = memoize((Query) => {
  let mapper: ValueMapper | undefined
  const members: Record<string | symbol, unknown> = {
    bind: (message: { readonly valueMapper: ValueMapper }) => (mapper = message.valueMapper),
    stream: { cork() {}, uncork() {} },
  }
  const connection = new Proxy({}, { get: (_, key) => members[key] ?? (() => {}) })
  new Query({ text: 'SELECT $1', values: [''] }).submit(connection as DriverConnection)
  return mapper!
})

export function queueOf(client: DriverClient): DriverQuery[] {
  return ('_queryQueue' in client ? client._queryQueue : client.queryQueue)!
}

/** The query whose response the driver is waiting for. */
export function activeOf(client: DriverClient): DriverQuery | null | undefined {
  return '_activeQuery' in client ? client._activeQuery : client.activeQuery
}

export function setActive(client: DriverClient, query: DriverQuery | null): void {
  if ('_activeQuery' in client) client._activeQuery = query
  else client.activeQuery = query
}

/** Parsers for internal statements, independent of those that the application has set. */
export const internalTypes: PgTypes = {
  getTypeParser: (oid) => (oid === booleanOid ? (text) => text === 't' : (text) => text),
}

const booleanOid = 16

/**
 * Binds a query's callback and events to the current context. Callbacks that a cursor receives
 * later are each bound to the context of their own call.
 */
export function keepCalls(query: DriverQuery, isPlainQuery: boolean): void {
  const { callback } = query
  if (callback !== undefined && callback !== null) query.callback = keepContext(callback)
  if (!isOutside()) {
    const emit = query.emit.bind(query)
    const emitBound = keepContext(emit)
    override(query, 'emit', (...args: Parameters<typeof emit>) =>
      query.listenerCount(args[0]) === 0 ? emit(...args) : emitBound(...args),
    )
  }
  if (isPlainQuery) return
  for (const reader of [query, query.cursor]) {
    for (const name of ['read', 'close']) {
      const method = (reader as Record<string, unknown> | undefined)?.[name]
      if (typeof method !== 'function') continue
      override(reader!, name, (...args: unknown[]) => method.apply(reader, bindCallbacks(args)))
    }
  }
}

/** Feeds an unparsed result to a query, as if the server had sent it. */
export function deliverResult(
  query: PlainQuery,
  response: PgResult,
  connection: DriverConnection,
): void {
  for (const result of Array.isArray(response) ? (response as PgResult[]) : [response]) {
    const { command, rowCount, fields } = result
    const isSelect = command === 'SELECT'
    if (fields.length > 0 || isSelect) query.handleRowDescription({ fields })
    // A SELECT without columns still returns rows.
    const rows =
      isSelect && fields.length === 0
        ? Array.from({ length: rowCount ?? 0 }, () => [])
        : (result.rows as unknown[][])
    for (const row of rows) query.handleDataRow({ fields: row })
    const count = rowCount === null ? '' : ` ${command === 'INSERT' ? '0 ' : ''}${rowCount}`
    query.handleCommandComplete({ text: `${command}${count}` }, connection)
  }
  query.handleReadyForQuery(connection)
}
