/**
 * Takes the queries of one client of the application from the driver's own queue to its session: one
 * at a time, each in the async context of its call.
 *
 *     client.query(…) ─► the driver's queue ─► session ─┬─ one shard ─► the queue of a link, as it is
 *                                                       └─ several ───► a reader, played to the query
 */
import { runOutside } from '@settee/at/internal'
import {
  isIntercepted,
  keepCalls,
  openLike,
  queueOf,
  type DriverClient,
  type DriverQuery,
  type PgPool,
  type PlainQuery,
  type PlainQueryClass,
} from '@settee/at/internal/postgres'
import { callWithContext, currentContext, type RequestContext } from '@settee/kit'
import { holdTransaction, ignore } from '../../driver/pools.ts'
import type { Engine } from '../../engine/engine.ts'
import type { Outcome, Server, Session, Statement } from '../../engine/ports.ts'
import { refuse } from '../../errors.ts'
import { PgLink, terminated, type Head, type PoolClient, type Row } from './link.ts'
import { playAll, playCursor, PlayedConnection } from './play.ts'

const context = Symbol('context')
const letGo = Symbol('letGo')

type Query = Omit<PlainQuery, 'text' | 'cursor'> & {
  text?: unknown
  readonly cursor?: { readonly text?: unknown; readonly values?: unknown }
  [context]?: RequestContext
  [letGo]?: (() => void) | undefined
}

const noValues: readonly unknown[] = []

export class Turns {
  readonly session: Session<undefined, Row, Head, PgLink>
  readonly #client: DriverClient
  readonly #Query: PlainQueryClass
  readonly #queue: Query[]
  readonly #connectTimeoutMs: number
  #active: Query | undefined
  #wasGlobal = false
  #isEnded = false

  constructor(client: DriverClient, Query: PlainQueryClass, engine: Engine) {
    this.#client = client
    this.#Query = Query
    this.#connectTimeoutMs = engine.limits.connectTimeoutMs
    this.#queue = queueOf(client) as Query[]
    this.session = engine.openSession<undefined, Row, Head, PgLink>({
      openLink: (server) => this.#openLink(server),
      readValue: (value) => readValue(value, Query),
      isGoverned: ({ pool }) => isIntercepted(pool),
    })
  }

  /** The driver asks for this in each call of `query`, when it has queued it. */
  pulse(): void {
    const last = this.#queue.at(-1)
    if (last !== undefined && last[context] === undefined) this.#arrive(last)
    if (this.#active !== undefined) return
    const query = this.#queue.shift()
    if (query === undefined) return
    this.#active = query
    this.#wasGlobal = query[context]!.xid !== undefined
    if (query[context] === currentContext()) this.#start(query)
    else callWithContext(query[context]!, () => this.#start(query))
  }

  /** As at() does it: what a global transaction has left open is not for the next user. */
  release(): void {
    if (this.#wasGlobal && this.#active === undefined && this.session.status !== 'I') {
      this.session.reset()
    }
  }

  end(): void {
    this.#isEnded = true
    this.session.reset()
    for (const query of this.#queue.splice(0)) {
      process.nextTick(() => query.handleError(terminated(), this.#client.connection))
    }
  }

  async #openLink({ pool }: Server): Promise<PgLink> {
    // A second one to a server comes from beside its pool, all of which other clients may keep.
    const isSpare = this.session.links.some((link) => link.pool === pool && !link.isClosed)
    const source = isSpare ? openLike(pool as PgPool, this.#connectTimeoutMs) : (pool as PgPool)
    // A connection lives longer than the transaction for which it is opened.
    const opened: unknown = await runOutside(() => source.connect())
    return new PgLink(opened as PoolClient, isSpare ? undefined : pool, this.#client)
  }

  #arrive(query: Query): void {
    const { xid } = (query[context] = currentContext())
    if (xid === undefined) return
    const isPlain = query instanceof this.#Query
    keepCalls(query, isPlain)
    // A cursor may stay open for good.
    if (!isPlain) return
    query[letGo] = holdTransaction(query.text)
    // One that times out in the queue never gets its turn.
    hearErrors(query, () => query === this.#active || query[letGo]!())
  }

  #start(query: Query): void {
    const { name, cursor } = query
    if (name) {
      // A statement may come by its name alone, also to a shard that has not seen it.
      const texts = this.#client.connection.parsedStatements as Record<string, unknown>
      query.text ??= texts[name]
      texts[name] ??= query.text
    }
    const text = query.text ?? cursor?.text
    const values: unknown = query.values ?? cursor?.values ?? noValues
    if (typeof text !== 'string' || !Array.isArray(values)) {
      const error = refuse(0, 'a query without a text or a list of values', 'give it both')
      return this.#answer(query, new PlayedConnection(), { error })
    }
    const link = this.session.route(text, values)
    if (link === undefined) void this.#run(query, { text, values })
    else this.#pass(query, link)
  }

  #pass(query: Query, link: PgLink): void {
    hearErrors(query, (error) => {
      // Timeouts and parsers of the driver have no code, and end no transaction.
      const isServers = link.isClosed || (error as { code?: unknown } | null)?.code !== undefined
      if (isServers && query === this.#active) this.session.fail(error)
    })
    link.pass(query, this.#finish)
  }

  async #run(query: Query, statement: Statement): Promise<void> {
    const connection = new PlayedConnection()
    try {
      const outcome = await this.session.run({ ...statement, form: undefined })
      if (outcome.kind === 'pass' && !outcome.link.isClosed && !this.#isEnded) {
        return this.#pass(query, outcome.link)
      }
      await this.#play(query, statement, outcome, connection)
    } catch (error) {
      return this.#answer(query, connection, { error })
    }
    this.#answer(query, connection, undefined)
  }

  async #play(
    query: Query,
    statement: Statement,
    outcome: Outcome<PgLink, Row, Head>,
    connection: PlayedConnection,
  ): Promise<void> {
    if (outcome.kind === 'many') return this.#playMany(query, outcome.texts, connection)
    if (outcome.kind === 'read') {
      const { reader } = outcome
      const played =
        query instanceof this.#Query
          ? playAll(query, reader, connection, (row) => row)
          : playCursor(query, reader, connection)
      return played.finally(() => reader.close())
    }
    try {
      if (this.#isEnded) throw terminated()
      const reader = await outcome.link.open(statement, { hiddenCount: 0 })
      await playAll(query, reader, connection, ({ row }) => row).finally(() => reader.close())
    } catch (error) {
      this.session.fail(error)
      throw error
    }
  }

  async #playMany(
    query: Query,
    texts: readonly string[],
    connection: PlayedConnection,
  ): Promise<void> {
    const { session } = this
    if (!(query instanceof this.#Query) || query.requiresPreparation()) {
      const error = refuse(0, 'several statements in a prepared one', 'send them one by one')
      session.fail(error)
      throw error
    }
    try {
      for (const text of texts) {
        // Again for each, since a COMMIT among them ends it.
        session.beginImplicit()
        const call = { text, values: noValues, form: undefined }
        await this.#play(query, call, await session.run(call), connection)
      }
    } catch (error) {
      await session.endImplicit().catch(ignore)
      throw error
    }
    await session.endImplicit()
  }

  /** In a tick of its own: what a callback throws is the process's to handle. */
  #answer(
    query: Query,
    connection: PlayedConnection,
    failure: { error: unknown } | undefined,
  ): void {
    process.nextTick(() => {
      try {
        if (failure === undefined) query.handleReadyForQuery(connection as never)
        else query.handleError(failure.error, connection as never)
        connection.end()
      } finally {
        this.#finish()
      }
    })
  }

  readonly #finish = (): void => {
    this.#active![letGo]?.()
    this.#active = undefined
    // The session may have opened a link since.
    if (this.#isEnded) this.session.reset()
    else if (this.#queue.length > 0) this.pulse()
    else this.#client.emit('drain')
  }
}

function hearErrors(query: Query, hear: (error: unknown) => unknown): void {
  const { handleError } = query as { handleError: DriverQuery['handleError'] }
  query.handleError = (error, connection) => {
    hear(error)
    handleError.call(query, error, connection)
  }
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
  // The driver shows how it writes dates and `toPostgres` only to a connection.
  let sent: unknown
  const connection = {
    ...unheard,
    bind: ({ valueMapper }: { valueMapper: (value: unknown) => unknown }) =>
      (sent = valueMapper(value)),
  }
  const query = new Query({ text: '?', values: [value] })
  query.callback = ignore
  query.submit(connection as never)
  return typeof sent === 'string' || sent === null ? sent : undefined
}

const unheard = {
  parsedStatements: {},
  submittedNamedStatements: {},
  stream: {},
  ...Object.fromEntries(['parse', 'describe', 'execute', 'close', 'sync'].map((n) => [n, ignore])),
}
