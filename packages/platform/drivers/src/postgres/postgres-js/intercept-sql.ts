/**
 * Installs AT mode on the `sql` function of `postgres` (postgres.js), in place. It covers tagged
 * queries, `unsafe`, `file`, `begin`, savepoints and `reserve`. postgres.js sends reads, and
 * queries outside of global transactions, as usual. A change inside a global transaction runs on a
 * connection with AT mode, and gets the result that postgres.js would have returned.
 */
import { branchXid, isMissingAwaitReported } from '@settee/kit/internal'
import { override, runOutside, trackStatement } from '../../caller-context.ts'
import { branchError } from '../../errors.ts'
import { outsideXid } from '../../outside-writes.ts'
import { refuse } from '../../refuse.ts'
import { runForStatement } from '../../watch-statement.ts'
import type { OnRead, SqlMode } from '../mode.ts'
import { observeJsRead } from '../observe-read.ts'
import { ignoreError, type Connection, type PgResult } from '../pg-driver.ts'
import { isCopyFromStdin } from '../statements.ts'
import { deliverResult } from './answer.ts'
import { isTemplate, JsConnection, type Work } from './connection.ts'
import type { JsEndOptions, JsQuery, JsRoot, JsSql } from './driver.ts'
import { releaseUnlessFenced } from './fence.ts'
import { hookQueries, hasQueryHook, type Run } from './query-hook.ts'
import { createOutsideRunFactory, outsideXidOf } from './outside-scope.ts'
import { countExclusiveUse, leaseFromPool, needsLease } from './pool-leases.ts'
import { toInternalQuery } from './query-text.ts'
import { traceOutsideQuery, watchQuery } from './watch-query.ts'

/**
 * Installs AT mode on the function; `pool` runs internal statements on its connections.
 * @throws SETTEE_TX_BAD_OPTION when the function is already intercepted.
 */
export function interceptSql(environment: SqlMode, pool: Connection, sql: JsRoot): void {
  if (hasQueryHook(sql)) {
    throw branchError(
      'SETTEE_TX_BAD_OPTION',
      'the sql function is already under global transactions; pass it to at() only once',
    )
  }
  const begin = sql.begin.bind(sql)
  /**
   * Queries that AT mode is handling. postgres.js does not know about them, so its `end` would not
   * wait for them.
   */
  const pendingQueries = new Set<Promise<unknown>>()

  async function withLease<Result>(
    work: (connection: JsConnection) => Promise<Result>,
  ): Promise<Result> {
    const lease = await leaseFromPool(sql)
    try {
      return await work(new JsConnection(environment, sql, lease))
    } finally {
      lease.release()
    }
  }

  hookQueries(sql, async (query, send) => {
    const xid = branchXid() ?? outsideXidOf(environment, sql, query)
    if (xid === undefined) traceOutsideQuery(environment, sql, query)
    if (xid === undefined || query.onlyDescribe === true) return send()
    const statement = watchQuery(environment, sql, query)
    const run = () => runWithMode({ environment, pool, sql, withLease }, query, xid)
    const pending = trackStatement(query.strings[0], runForStatement(statement, run))
    pendingQueries.add(pending)
    try {
      const result = await pending
      statement?.enterDriver()
      if (result !== undefined) await deliverResult(sql, query, result)
      else if (needsLease(sql)) await sendOnLease(sql, query)
      else sendTracked(query, send)
    } catch (error) {
      query.reject(error)
      if (isMissingAwaitReported()) query.catch(ignoreError)
    } finally {
      pendingQueries.delete(pending)
    }
  })
  const end = sql.end.bind(sql)
  override(sql, 'end', async (options: JsEndOptions = {}) => {
    // postgres.js calls a query's handler one microtask after it is awaited, so wait that long.
    await Promise.resolve()
    if (pendingQueries.size > 0) await waitForQueries(pendingQueries, options.timeout ?? undefined)
    return end(options)
  })
  // Not async, so that the caller gets the tracked promise itself.
  override(sql, 'begin', (...args: unknown[]) => {
    const work = args.at(-1) as Work
    if (branchXid() !== undefined) {
      const options = args.length > 1 ? String(args[0]) : ''
      const transaction = withLease((connection) => connection.begin(options, work))
      return trackStatement('transaction', transaction)
    }
    const runOf = createOutsideRunFactory(environment, sql)
    return begin(...args.slice(0, -1), (scope: JsSql) =>
      work(wrapOutsideScope(scope, runOf) as never),
    ).finally(countExclusiveUse(sql))
  })
  interceptReserve(environment, sql)
  // The connections of these methods outlive the transaction in which they are opened.
  for (const name of ['listen', 'notify', 'subscribe'] as const) {
    override(sql, name, new Proxy(sql[name], { apply: callOutside }))
  }
}

function interceptReserve(environment: SqlMode, sql: JsRoot): void {
  const reserve = sql.reserve.bind(sql)
  override(sql, 'reserve', async () => {
    if (branchXid() !== undefined) {
      const lease = await trackStatement('reserve', leaseFromPool(sql))
      return new JsConnection(environment, sql, lease).reserve()
    }
    const endUse = countExclusiveUse(sql)
    const reserved = await reserve().catch((error: unknown) => {
      endUse()
      throw error
    })
    const { release } = reserved
    reserved.release = () => {
      endUse()
      releaseUnlessFenced(release)
    }
    return wrapOutsideScope(reserved, createOutsideRunFactory(environment, sql))
  })
}

/** Waits for the running queries, for at most `timeoutSeconds`. */
async function waitForQueries(pending: Iterable<unknown>, timeoutSeconds?: number): Promise<void> {
  await new Promise<unknown>((resolve) => {
    void Promise.allSettled(pending).then(resolve)
    if (timeoutSeconds !== undefined) setTimeout(resolve, 1000 * timeoutSeconds).unref()
  })
}

function callOutside(method: Work, self: unknown, args: never[]): unknown {
  return runOutside(() => method.apply(self, args))
}

interface InterceptedSql {
  readonly environment: SqlMode
  readonly pool: Connection
  readonly sql: JsRoot
  readonly withLease: <Result>(
    work: (connection: JsConnection) => Promise<Result>,
  ) => Promise<Result>
}

/** @returns undefined for a query that postgres.js should send unchanged. */
async function runWithMode(
  { environment, pool, sql, withLease }: InterceptedSql,
  query: JsQuery,
  xid: string,
): Promise<PgResult | undefined> {
  if (xid !== outsideXid) {
    const sent = toInternalQuery(sql, query)
    const onRead: OnRead = (end) => observeJsRead(query, end)
    if (!isCopyFromStdin(sent.text) && (await environment.passesOnPool(pool, sent, onRead)))
      return undefined
  }
  // The connection is free for other callers while the query waits for a global lock.
  return environment.retryOnConflict<PgResult | undefined>(xid, () =>
    withLease(async (connection) => {
      // A cancelled query has already been rejected.
      if (query.cancelled !== null) throw new Error('the query was cancelled')
      return (
        (await connection.runThroughMode(query, xid, { isPooled: true })) ?? { result: undefined }
      )
    }),
  )
}

/**
 * Refuses a query inside a global transaction if its local transaction or reserved connection was
 * opened outside of that global transaction.
 */
function refuseOutsideScope(query: JsQuery): void {
  query.reject(
    refuse(
      'a query on a transaction or reserved connection that was opened outside of it',
      'changes from inside and outside would share one local transaction',
      'call begin or reserve inside the global transaction',
    ),
  )
}

function wrapOutsideScope<Sql extends JsSql & { savepoint?: Work }>(
  scope: Sql,
  runOf: (scope: JsSql) => Run,
): Sql {
  const run = runOf(scope)
  hookQueries(scope, (query, send) =>
    branchXid() === undefined ? run(query, send) : refuseOutsideScope(query),
  )
  const { savepoint } = scope
  if (savepoint === undefined) return scope
  override(scope, 'savepoint', (...args: never[]) => {
    const work = args.at(-1) as unknown
    if (isTemplate(args[0])) {
      return savepoint(((innerScope: Sql) =>
        wrapOutsideScope(innerScope, runOf)(...(args as [never]))) as never)
    }
    if (typeof work !== 'function') return savepoint(...args)
    const wrappedWork = (innerScope: Sql): unknown =>
      (work as Work)(wrapOutsideScope(innerScope, runOf) as never)
    return savepoint(...args.slice(0, -1), wrappedWork as never)
  })
  return scope
}

async function sendOnLease(sql: JsRoot, query: JsQuery): Promise<void> {
  const lease = await trackStatement(query.strings[0], leaseFromPool(sql))
  sendTracked(query, () => runOutside(() => void lease.sql.unsafe('').handler(query)))
  lease.release()
}

/** A function that nobody awaits may write after this read, so the transaction waits for it. */
function sendTracked(query: JsQuery, send: () => void): void {
  // The promise of a cursor does not settle.
  if (query.cursorFn === undefined) void trackStatement(query.strings[0], query.catch(ignoreError))
  send()
}
