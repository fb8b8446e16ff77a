/**
 * A routed `pg` client: takes queries from the driver's queue and forwards them to a shard
 * connection (a link).
 */
import { runOutside } from '@settee/drivers/internal'
import { isIntercepted, keepCalls, openLike, queueOf } from '@settee/drivers/internal/postgres'
import type { DriverClient, DriverQuery, PgPool } from '@settee/drivers/internal/postgres'
import type { PlainQuery, PlainQueryClass } from '@settee/drivers/internal/postgres'
import { callWithContext, currentContext, type RequestContext } from '@settee/kit/internal'
import { holdTransaction, ignore } from '../pending-work.ts'
import { noValues, RoutedConnection, type Failure, type Playback } from '../connection.ts'
import type { Router } from '../ports.ts'
import { PgLink, terminatedError, type Head, type PoolClient, type Row } from './link.ts'
import { playAll, playCursor, PlaybackConnection } from './play.ts'

const context = Symbol('context')
const releaseTransaction = Symbol('releaseTransaction')

type Query = Omit<PlainQuery, 'text' | 'cursor'> & {
  text?: unknown
  readonly cursor?: { readonly text?: unknown; readonly values?: unknown }
  [context]?: RequestContext
  [releaseTransaction]?: (() => void) | undefined
}

export class RoutedPg extends RoutedConnection<undefined, Row, Head, PgLink> {
  protected readonly hasImplicitTransactions = true
  readonly #client: DriverClient
  readonly #Query: PlainQueryClass
  readonly #queue: Query[]
  #active: Query | undefined

  constructor(client: DriverClient, Query: PlainQueryClass, router: Router) {
    super(router, isIntercepted)
    this.#client = client
    this.#Query = Query
    this.#queue = queueOf(client) as Query[]
  }

  /** The driver calls this in each call of `query`, after it has queued the query. */
  pulse(): void {
    const last = this.#queue.at(-1)
    if (last !== undefined && last[context] === undefined) this.#registerQuery(last)
    if (this.#active !== undefined) return
    const query = this.#queue.shift()
    if (query === undefined) return
    this.#active = query
    this.noteStart(query[context]!)
    if (query[context] === currentContext()) this.#start(query)
    else callWithContext(query[context]!, () => this.#start(query))
  }

  override end(): void {
    super.end()
    for (const query of this.#queue.splice(0)) {
      process.nextTick(() => query.handleError(terminatedError(), this.#client.connection))
    }
  }

  protected readValue(value: unknown): unknown {
    return readValue(value, this.#Query)
  }

  protected endedError(): Error {
    return terminatedError()
  }

  protected async openLink(pool: object, isSpare: boolean): Promise<PgLink> {
    const { connectTimeoutMs } = this.router.limits
    const source = isSpare ? openLike(pool as PgPool, connectTimeoutMs) : (pool as PgPool)
    // A connection outlives the transaction for which it is opened.
    const client: unknown = await runOutside(() => source.connect())
    return new PgLink(client as PoolClient, isSpare ? undefined : pool, this.#client)
  }

  #registerQuery(query: Query): void {
    const { xid } = (query[context] = currentContext())
    if (xid === undefined) return
    const isPlainQuery = query instanceof this.#Query
    keepCalls(query, isPlainQuery)
    // A cursor may stay open indefinitely, so it does not keep the global transaction from ending.
    if (!isPlainQuery) return
    query[releaseTransaction] = holdTransaction(query.text)
    // A query that times out in the queue never starts, so its hold on the global transaction is
    // released here.
    observeErrors(query, () => query === this.#active || query[releaseTransaction]!())
  }

  #start(query: Query): void {
    const { name, cursor } = query
    if (name) {
      // Remember the text of a named statement: later queries may give only the name, and may go to
      // a shard that has not prepared it.
      const texts = this.#client.connection.parsedStatements as Record<string, unknown>
      query.text ??= texts[name]
      texts[name] ??= query.text
    }
    const text = query.text ?? cursor?.text
    const values: unknown = query.values ?? cursor?.values ?? noValues
    if (typeof text !== 'string' || !Array.isArray(values)) {
      const error = this.router.refuse('a query without a text or a list of values', 'pass both')
      return process.nextTick(() => this.#respond(new PlaybackConnection(), { error }))
    }
    this.send(text, values)
  }

  protected pass(link: PgLink): void {
    const query = this.#active!
    observeErrors(query, (error) => {
      // The driver's timeouts and parse errors have no code, and do not abort the transaction.
      const isServerError =
        link.isClosed || (error as { code?: unknown } | null)?.code !== undefined
      if (isServerError && query === this.#active) this.session.fail(error)
    })
    link.pass(query, this.#finish)
  }

  protected openPlayback(text: string, values: readonly unknown[]): Playback<undefined, Row, Head> {
    const query = this.#active!
    const isPlainQuery = (query as object) instanceof this.#Query
    const connection = new PlaybackConnection()
    return {
      call: { text, values, form: undefined },
      checkMany: () => {
        if (isPlainQuery && !query.requiresPreparation()) return
        const error = this.router.refuse(
          'several statements in a prepared one',
          'send them one by one',
        )
        this.session.fail(error)
        throw error
      },
      play: (reader) =>
        isPlainQuery
          ? playAll(query, reader, connection, (row) => row)
          : playCursor(query, reader, connection),
      playLink: (reader) => playAll(query, reader, connection, ({ row }) => row),
      end: (failure) => this.#respond(connection, failure),
    }
  }

  #respond(connection: PlaybackConnection, failure: Failure): void {
    const query = this.#active!
    try {
      if (failure === undefined) query.handleReadyForQuery(connection as never)
      else query.handleError(failure.error, connection as never)
      connection.end()
    } finally {
      this.#finish()
    }
  }

  readonly #finish = (): void => {
    this.#active![releaseTransaction]?.()
    this.#active = undefined
    this.noteFinish()
    if (this.isEnded) return
    if (this.#queue.length > 0) this.pulse()
    else this.#client.emit('drain')
  }
}

function observeErrors(query: Query, onError: (error: unknown) => unknown): void {
  const { handleError } = query as { handleError: DriverQuery['handleError'] }
  // Not assigned directly: V8 allocates a function that is written into a property as long-lived.
  const observingHandler: DriverQuery['handleError'] = (error, connection) => {
    onError(error)
    handleError.call(query, error, connection)
  }
  query.handleError = observingHandler
}

function readValue(value: unknown, Query: PlainQueryClass): unknown {
  if (!Array.isArray(value)) return readScalar(value, Query)
  const items = value.map((item) => (Array.isArray(item) ? undefined : readScalar(item, Query)))
  return items.includes(undefined) ? undefined : items
}

function readScalar(value: unknown, Query: PlainQueryClass): unknown {
  if (value === undefined || value === null) return null
  if (typeof value === 'boolean') return String(value)
  if (typeof value !== 'object') return value
  // The driver serialises dates and `toPostgres` only when it submits, so submit to a stub.
  let serialized: unknown
  const connection = {
    ...stubConnection,
    bind: ({ valueMapper }: { valueMapper: (value: unknown) => unknown }) =>
      (serialized = valueMapper(value)),
  }
  const query = new Query({ text: '?', values: [value] })
  query.callback = ignore
  query.submit(connection as never)
  return typeof serialized === 'string' || serialized === null ? serialized : undefined
}

const stubConnection = {
  parsedStatements: {},
  submittedNamedStatements: {},
  stream: {},
  ...Object.fromEntries(['parse', 'describe', 'execute', 'close', 'sync'].map((n) => [n, ignore])),
}
