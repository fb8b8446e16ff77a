/**
 * AT mode on one connection of `pg`. It hooks into the client's query queue in place, so it sees
 * every query, whatever the form of the call and whichever reference to the client was used.
 *
 * ```
 * client.query(…) ─► the driver's queue ─┬─────────────────────────────────────► server
 *                                        │ in a global transaction, or while a      ▲
 *                                        ▼ local one is open that began in one      │
 *                                     AtClient ─ internal statements, in the query's place
 *                                        └─► the query gets its result as if from the server
 * ```
 *
 * The driver's query object stays in use throughout, so promises, callbacks, events, timeouts, row
 * mode, types, `drain` and ordering all behave as without AT mode.
 */
import {
  branchXid,
  callWithContext,
  currentContext,
  preparePolicyOf,
  remember,
  type RequestContext,
} from '@settee/kit/internal'
import {
  isOutside,
  bindCallbacks,
  coverResults,
  override,
  noteStatementError,
  runOutside,
  trackStatement,
} from '../caller-context.ts'
import type { Conflict } from '../lock-conflict.ts'
import { findTracedSpan, openOutsideSpan } from '../outside-span.ts'
import { outsideXid, type SeesOutsideWrites } from '../outside-writes.ts'
import { refuse } from '../refuse.ts'
import { inDriver, WatchedStatement, runForStatement } from '../watch-statement.ts'
import type { ClientMode, Handled, PgMode } from './mode.ts'
import {
  ignoreError,
  rawText,
  sqlState,
  type PgClient,
  type PgClientLike,
  type PgResult,
} from './pg-driver.ts'
import {
  activeOf,
  deliverResult,
  keepCalls,
  queryClassOf,
  queueOf,
  setActive,
  type DriverClient,
  type DriverConnection,
  type DriverQuery,
  type PlainQuery,
  type PlainQueryClass,
  type PlainQueryConfig,
} from './pg-internals.ts'
import {
  internalQueryClassOf,
  type InternalQueryClass,
  type InternalQueryHost,
} from './own-query.ts'
import { observePgRead } from './observe-read.ts'
import { PgPipeline } from './prepared/pg-pipeline.ts'
import { parseSequelizeInsert, runSequelizeInsert } from './sequelize-insert.ts'
import { isCopyFromStdin } from './statements.ts'
import { setRole } from '../guard/handles.ts'
import { guardWrites } from '../guard/install.ts'

/** The origin of a query. */
interface Caller {
  readonly context: RequestContext
  readonly xid: string | undefined
  /** True for `pool.query`, which waits for global locks without holding a connection. */
  readonly isPooled: boolean
  /** Whether the query's callbacks are bound to the context. */
  readonly isBound: boolean
}

const noCaller: Caller = { context: {}, xid: undefined, isPooled: false, isBound: true }

/** The result that a pool gets for a query that hit a global lock. The pool can then retry it. */
export class PooledConflict {
  readonly conflict: Conflict
  readonly environment: PgMode

  constructor(conflict: Conflict, environment: PgMode) {
    this.conflict = conflict
    this.environment = environment
  }
}

/** Returns the mode of the database that a client connects to. */
export type EnvironmentOf = ((client: PgClientLike) => PgMode) &
  SeesOutsideWrites & { readonly preparedStatements?: boolean | 'auto' | undefined }

/** The outcome of a query that AT mode has handled. */
type Outcome = Handled | { readonly error: unknown }

const interceptions = new WeakMap<object, PgConnection>()

/** The interception on a client; undefined if it has none. */
export function connectionOf(client: object): PgConnection | undefined {
  return interceptions.get(client)
}

/** Installs AT mode on a client. A second call does nothing. */
export function interceptClient(client: PgClientLike, environmentOf: EnvironmentOf): void {
  if (interceptions.has(client)) return
  guardWrites(client)
  setRole(client, 'wrapped')
  const Query = queryClassOf(client)
  if (Query === undefined) return refuseInGlobalTransactions(client as never)
  // A barrier may use the client before any global transaction does.
  preparePolicyOf(client).setting = environmentOf.preparedStatements ?? 'auto'
  interceptions.set(client, new PgConnection(client as never, Query, environmentOf))
  coverResults(client, ['query'])
}

/** Refuses global transactions on a client with an unknown queue, such as that of pg-native. */
function refuseInGlobalTransactions(client: { query(...args: unknown[]): unknown }): void {
  const query = client.query.bind(client)
  override(client, 'query', (...args: unknown[]) => {
    if (branchXid() === undefined) return query(...args)
    throw refuse(
      'a query on a client other than the JavaScript Client of pg 8',
      'AT mode cannot see what it sends',
      'use the Client of pg',
    )
  })
}

type Method = (...args: unknown[]) => unknown

/**
 * The SQLSTATE codes of errors that end the connection. An error's severity is localised, so it
 * cannot be used to detect them.
 */
const fatalStates = /^(57P0[1-5]|25P0[34])$/

export class PgConnection implements InternalQueryHost {
  readonly #password: unknown
  readonly #client: DriverClient
  readonly #Query: PlainQueryClass
  readonly #InternalQuery: InternalQueryClass
  readonly #environmentOf: () => PgMode
  readonly #outsideWrites: EnvironmentOf['outsideWrites']
  readonly #queue: DriverQuery[]
  /** The driver's original `_pulseQueryQueue`. */
  readonly #pulseDriverQueue: () => void
  readonly #callers = new WeakMap<DriverQuery, Caller>()
  /** The texts that the mode has recently ignored outside of global transactions. */
  readonly #ignoredUntilMs = new Map<unknown, number>()
  #mode: ClientMode | undefined
  /** The query that AT mode is handling, with exclusive use of the connection. */
  #heldQuery: DriverQuery | undefined
  #isHeldQueryFailed = false
  /** Ends the tracking of a query that the driver sends unchanged. */
  #endRead: (() => void) | undefined
  /** The span and timing of the current query; undefined if tracing and metrics are off. */
  #statement: WatchedStatement | undefined
  /** The driver's active query between internal statements. It only receives connection errors. */
  readonly #placeholderQuery = { handleError: (error) => this.lose(error) } as DriverQuery
  /** The ROLLBACK for a transaction that was still open when the client was released. */
  #cleanupRollback: DriverQuery | undefined
  /** The context of the last query, in which `drain` is emitted too. */
  #lastContext: RequestContext = noCaller.context
  #status: string | undefined
  /** Undefined until the first query in a global transaction. */
  #pipeline: PgPipeline | undefined
  /** Whether the connection has ended. */
  isLost = false
  /** Set while `pool.query` submits a query that it can retry. */
  isPooled = false

  constructor(client: DriverClient, Query: PlainQueryClass, environmentOf: EnvironmentOf) {
    this.#password = client.password
    this.#client = client
    this.#Query = Query
    this.#InternalQuery = internalQueryClassOf(Query)
    this.#environmentOf = () => environmentOf(client as never)
    this.#outsideWrites = environmentOf.outsideWrites
    this.#queue = queueOf(client)
    this.#pulseDriverQueue = client._pulseQueryQueue.bind(client)
    override(this.#queue, 'push', (...queries: DriverQuery[]) => {
      for (const query of queries) this.#registerQuery(query)
      return this.#append(queries)
    })
    override(client, '_pulseQueryQueue', () => this.#pulse())
    const { connection } = client
    connection.prependListener('readyForQuery', (message?: { readonly status?: string }) => {
      this.#status = message?.status
      if (this.#heldQuery === undefined) this.#endStatement()
    })
    connection.prependListener('errorMessage', (error: Error) => {
      // After such an error the server closes the connection without another message.
      if (fatalStates.test(sqlState(error) ?? '')) this.isLost = true
      if (!this.#pipeline?.recoversFrom(error)) this.#mode?.fail(error)
      if (this.#heldQuery === undefined) this.#endStatement(error)
    })
    connection.prependOnceListener('end', () => {
      this.isLost = true
      this.#statement?.end(new Error('the connection has ended'))
      this.#endRead?.()
    })
    const { connect, end } = client as unknown as Record<'connect' | 'end', Method>
    override(client, 'connect', (...args: unknown[]) => {
      const bound = bindCallbacks(args)
      return runOutside(() => connect.apply(client, bound))
    })
    override(client, 'end', (...args: unknown[]) => end.apply(client, bindCallbacks(args)))
    const getStatus = client.getTransactionStatus?.bind(client)
    // The server may not have received the BEGIN of an open transaction yet.
    const getOwnStatus = () => (this.#mode?.isOpen && getStatus!() === 'I' ? 'T' : getStatus!())
    if (getStatus !== undefined) override(client, 'getTransactionStatus', getOwnStatus)
  }

  /** The client's original password option, for opening another connection. */
  get password(): unknown {
    return this.#password
  }

  /** Undefined until the first query in a global transaction. */
  get at(): ClientMode | undefined {
    return this.#mode
  }

  /** Queues a rollback of any local transaction that a global transaction has left open. */
  settle(): void {
    const isUsed = this.#heldQuery !== undefined || this.#queue.length > 0
    if (this.#mode === undefined || (!this.#mode.isOpen && !isUsed)) return
    this.#cleanupRollback = new this.#Query({ text: 'ROLLBACK' })
    this.#cleanupRollback.callback = (error) => {
      if (error !== null) this.#client.connection.stream.destroy()
    }
    this.#append([this.#cleanupRollback])
    this.#pulse()
  }

  #append(queries: readonly DriverQuery[]): number {
    return Array.prototype.push.apply(this.#queue, queries as DriverQuery[])
  }

  /** Records a new query. Runs synchronously within `client.query`, in the caller's context. */
  #registerQuery(query: DriverQuery): void {
    const text = query.text ?? query.cursor?.text ?? this.#textOf((query as PlainQuery).name)
    const xid = branchXid() ?? this.#outsideWrites?.xidOf(parseSequelizeInsert(text)?.text ?? text)
    const isPlainQuery = query instanceof this.#Query
    // A query that is handled immediately gets its result in the current context, and needs no
    // binding.
    const isBound = !isPlainQuery || xid === undefined || this.#queue.length > 0 || !this.#isIdle()
    if (isBound) keepCalls(query, isPlainQuery)
    if (xid === undefined && isOutside()) return
    const context = currentContext()
    this.#callers.set(query, { context, xid, isPooled: this.isPooled, isBound })
    if (isPlainQuery && (xid ?? outsideXid) === outsideXid) this.#traceIfUnwatched(query, text)
  }

  /** Gives a query outside of global transactions a span, unless the mode has opened one for it. */
  #traceIfUnwatched(query: DriverQuery, text: unknown): void {
    const parent = findTracedSpan(this.#outsideWrites)
    if (parent === undefined) return
    const { submit, handleError, handleReadyForQuery } = query as unknown as Record<string, Method>
    override(query, 'submit', (...args: unknown[]) => {
      if (this.#statement === undefined) {
        const end = openOutsideSpan(
          this.#outsideWrites!,
          parent,
          ['postgresql', this.#client.database],
          text,
        )
        override(
          query,
          'handleError',
          (...rest: unknown[]) => (end(rest[0]), handleError!.apply(query, rest)),
        )
        override(
          query,
          'handleReadyForQuery',
          (...rest: unknown[]) => (end(), handleReadyForQuery!.apply(query, rest)),
        )
      }
      return submit!.apply(query, args)
    })
  }

  /** Whether the connection is ready for a query. */
  #isIdle(): boolean {
    const client = this.#client
    return (
      this.#heldQuery === undefined &&
      client.readyForQuery === true &&
      !activeOf(client) &&
      (client._sentQueryQueue?.length ?? 0) === 0
    )
  }

  #needsInterception(query: DriverQuery): boolean {
    if (this.#mode?.isOpen === true || query === this.#cleanupRollback) return true
    const xid = this.#callers.get(query)?.xid
    if (xid !== outsideXid || query.refusalToIntercept === undefined) return xid !== undefined
    return (this.#ignoredUntilMs.get(query.text) ?? 0) < performance.now()
  }

  /** Replaces `_pulseQueryQueue`, which the driver calls whenever it may send a query. */
  #pulse(): void {
    if (this.#heldQuery !== undefined) return
    const client = this.#client
    const queue = this.#queue
    const isPipelined = client.pipeline === true
    const firstIntercepted = isPipelined
      ? queue.findIndex((query) => this.#needsInterception(query))
      : queue.length > 0 && this.#needsInterception(queue[0]!)
        ? 0
        : -1
    if (firstIntercepted === -1) return this.#send()
    if (firstIntercepted === 0 && this.#isIdle()) return this.#hold(queue.shift()!)
    if (!isPipelined || firstIntercepted + (client._sentQueryQueue?.length ?? 0) === 0) return
    // A pipelining driver sends its whole queue, so hide the queries that AT mode must handle until
    // the earlier queries have ended.
    const laterQueries = queue.splice(firstIntercepted)
    this.#send()
    this.#append(laterQueries)
  }

  #send(): void {
    const [next] = this.#queue
    if (next !== undefined) this.#lastContext = (this.#callers.get(next) ?? noCaller).context
    if (isOutside(this.#lastContext) && isOutside()) this.#pulseDriverQueue()
    else callWithContext(this.#lastContext, this.#pulseDriverQueue)
  }

  /** Takes exclusive use of the connection until the query has its result. */
  #hold(query: DriverQuery): void {
    const client = this.#client
    const caller = this.#callers.get(query) ?? noCaller
    this.#heldQuery = query
    this.#isHeldQueryFailed = false
    this.#lastContext = caller.context
    client.hasExecuted = true
    client.on('error', ignoreError)
    this.keepReserved()
    if (currentContext() === caller.context) this.#processHeldQuery(query, caller)
    else callWithContext(caller.context, () => this.#processHeldQuery(query, caller))
  }

  /** Runs in the caller's context, as do all callbacks of the query. */
  #processHeldQuery(query: DriverQuery, caller: Caller): void {
    // `pool.query` tracks its own statements.
    const outcome = this.#handle(query, caller).catch((error: unknown) => {
      // After a lost connection, the caller already has its error.
      if (!caller.isPooled && !this.#isHeldQueryFailed) noteStatementError(query.text, error)
      return { error }
    })
    const tracked = caller.isPooled ? outcome : trackStatement(query.text, outcome)
    // Uses a separate tick, so that an error thrown by a callback becomes an uncaught exception.
    void tracked.then((one: Outcome) => process.nextTick(() => this.#release(query, caller, one)))
  }

  /** Keeps the connection reserved for the held query between internal statements. */
  keepReserved(): void {
    setActive(this.#client, this.#placeholderQuery)
    this.#client.readyForQuery = false
  }

  /** Keeps a failed internal statement active until the server is ready again. */
  awaitReady(internalQuery: DriverQuery): void {
    setActive(this.#client, internalQuery)
  }

  /**
   * Fails the held query immediately when the connection is lost, even if AT mode is still working.
   */
  lose(error: unknown): void {
    if (this.#heldQuery === undefined || this.#isHeldQueryFailed) return
    this.#isHeldQueryFailed = true
    const heldQuery = this.#heldQuery
    callWithContext(this.#lastContext, () => heldQuery.handleError(error, this.#client.connection))
  }

  #release(query: DriverQuery, { isBound, isPooled }: Caller, outcome: Outcome): void {
    const client = this.#client
    const { connection } = client
    client.removeListener('error', ignoreError)
    this.#heldQuery = undefined
    setActive(client, null)
    client.readyForQuery = !this.isLost
    if (outcome === undefined) this.#statement?.enterDriver()
    else this.#endStatement('error' in outcome ? outcome.error : undefined)
    if (this.#isHeldQueryFailed) return
    try {
      if (outcome === undefined) {
        if (!isBound) keepCalls(query, true)
        // A write may follow this read, as in the `save` of an ORM.
        if (!isPooled && query instanceof this.#Query)
          void trackStatement(query.text, new Promise<void>((end) => (this.#endRead = end)))
        this.#submit(query)
      } else if ('error' in outcome) query.handleError(outcome.error, connection)
      else if ('conflict' in outcome) {
        query.callback!(null, new PooledConflict(outcome.conflict, this.#environmentOf()))
      } else deliverResult(query as PlainQuery, outcome.result, connection)
    } finally {
      if (!this.isLost) client._pulseQueryQueue()
    }
  }

  #endStatement(error?: unknown): void {
    this.#statement?.end(error)
    this.#statement = undefined
    this.#endRead?.()
  }

  /** Sends the query in the same way as the driver. */
  #submit(query: DriverQuery): void {
    const client = this.#client
    setActive(client, query)
    client.readyForQuery = false
    const error = query.submit(client.connection)
    if (error === null || error === undefined) return
    this.#endStatement(error)
    process.nextTick(() => {
      query.handleError(error, client.connection)
      setActive(client, null)
      client.readyForQuery = true
      client._pulseQueryQueue()
    })
  }

  /** @returns undefined for a query that the driver should send unchanged. */
  #handle(query: DriverQuery, caller: Caller): Promise<Handled> {
    try {
      this.#mode ??= this.#environmentOf().openClient(this.#openSession())
    } catch (error) {
      return Promise.reject(error)
    }
    const mode = this.#mode
    if (mode.watch === undefined) return this.#delegateToMode(mode, query, caller)
    const text = query.text ?? query.cursor?.text ?? this.#textOf((query as PlainQuery).name)
    this.#statement = new WatchedStatement(mode.watch, text)
    return runForStatement(this.#statement, () => this.#delegateToMode(mode, query, caller))
  }

  async #delegateToMode(
    mode: ClientMode,
    query: DriverQuery,
    { xid, isPooled }: Caller,
  ): Promise<Handled> {
    if (query === this.#cleanupRollback) {
      this.#cleanupRollback = undefined
      mode.noteRelease?.()
      return mode.isOpen ? mode.handle({ text: 'ROLLBACK' }, undefined) : emptyRollbackResult
    }
    if (query.refusalToIntercept !== undefined) {
      if (!(await mode.ignores?.(query.text as string, xid))) throw query.refusalToIntercept
      return void remember(this.#ignoredUntilMs, 16, query.text, performance.now() + 1000)
    }
    if (!(query instanceof this.#Query)) return this.#handleStream(mode, query, xid)
    const { name, text = this.#textOf(name), values, binary } = query
    if (typeof text !== 'string') return undefined
    const insert = parseSequelizeInsert(text)
    if (insert !== undefined && (mode.isOpen || this.#status !== 'I')) {
      const result = await runSequelizeInsert(insert, (one) => this.#runThroughMode(mode, one, xid))
      return { result }
    }
    const plan = await mode.planOf(text, xid)
    // The server rejects a prepared statement that contains several statements.
    if (plan.kind === 'MANY' && query.requiresPreparation()) return undefined
    if (name && plan.kind !== 'PASS') {
      const preparedText = this.#textOf(name)
      // The driver rejects a statement name that is reused with different SQL.
      if (preparedText !== undefined && preparedText !== text) return undefined
      if (preparedText === undefined) await this.#parse(text, name)
    }
    const rawQuery = { text, values, binary, rowMode: 'array', types: rawText } as const
    return mode.handle(rawQuery, xid, {
      isPooled,
      plan,
      onRead: (end) => observePgRead(query, end),
    })
  }

  async #runThroughMode(
    mode: ClientMode,
    text: string,
    xid: string | undefined,
  ): Promise<PgResult> {
    const query = { text, rowMode: 'array', types: rawText } as const
    const handled = await mode.handle(query, xid)
    if (handled === undefined) return inDriver(() => this.#run(query))
    if ('conflict' in handled) throw handled.conflict.error
    return handled.result
  }

  /**
   * Handles a query that submits itself. A stream of pg-copy-streams sends its own data, but an
   * internal statement receives the response, so the stream ends only after the mode has finished.
   */
  async #handleStream(
    mode: ClientMode,
    stream: DriverQuery,
    xid: string | undefined,
  ): Promise<Handled> {
    const text = stream.text ?? stream.cursor?.text
    if (!mode.runCopy || !stream.handleCopyInResponse || !isCopyFromStdin(text)) {
      await mode.checkReads(text, xid)
      return undefined
    }
    const result: PgResult = { command: 'COPY', rowCount: null, rows: [], fields: [] }
    const submit = (connection: DriverConnection, internalQuery: PlainQuery): unknown => {
      internalQuery.handleCopyInResponse = () => stream.handleCopyInResponse!(connection)
      internalQuery.handleCommandComplete = ({ text: tag }) => {
        result.rowCount ??= Number(tag.slice('COPY '.length))
      }
      return stream.submit(connection)
    }
    await mode.runCopy(text, xid, async () => {
      await inDriver(() => this.#run({ text }, submit))
    })
    return { result }
  }

  /** The text of a named statement, which later queries may use by name alone. */
  #textOf(name: string | undefined): string | undefined {
    if (!name) return undefined
    const { parsedStatements, submittedNamedStatements } = this.#client.connection
    return parsedStatements[name] ?? submittedNamedStatements?.[name]
  }

  /** Makes the server parse a statement, and the driver record its name, without running it. */
  async #parse(text: string, name = ''): Promise<void> {
    await this.#run({ text, name }, (connection) => {
      connection.parse({ name, text })
      connection.sync()
    })
  }

  #openSession(): PgClient {
    const pipeline = new PgPipeline(this.#client, this.#Query, {
      getTransactionStatus: () => this.#status,
      run: (query, submit) => this.#run(query, submit),
    })
    this.#pipeline = pipeline
    return {
      preparedStatements: pipeline.statements,
      query: (query) => inDriver(() => pipeline.run(query)),
      queryAfter: (leading, query) => inDriver(() => pipeline.run(query, leading)),
      queryAtomically: (first, query, last) => inDriver(() => pipeline.run(query, first, last)),
      parse: (text) => this.#parse(text),
      getTransactionStatus: () => this.#status ?? null,
      isLost: () => this.isLost,
      release: () => {},
      on: () => {},
      removeListener: () => {},
    }
  }

  /** Runs an internal statement; settles when the server is ready for the next statement. */
  #run(
    config: PlainQueryConfig,
    submit?: (connection: DriverConnection, internalQuery: PlainQuery) => unknown,
  ): Promise<PgResult> {
    return new Promise((resolve, reject) => {
      const client = this.#client
      if (this.isLost || !client._queryable) {
        reject(new Error('Client has encountered a connection error and is not queryable'))
        return
      }
      const internalQuery = new this.#InternalQuery(config, this, resolve, reject)
      setActive(client, internalQuery)
      const error =
        submit === undefined
          ? internalQuery.submit(client.connection)
          : submit(client.connection, internalQuery)
      if (error === null || error === undefined) return
      this.keepReserved()
      reject(error)
    })
  }
}

/** The result of the cleanup ROLLBACK if the transaction has already ended. */
const emptyRollbackResult: Handled = {
  result: { command: 'ROLLBACK', rowCount: null, rows: [], fields: [] },
}
