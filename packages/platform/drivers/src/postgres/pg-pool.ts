/**
 * Installs AT mode on the application's pool, in place. Each of its connections is intercepted, and
 * its callbacks run in the context of the call that passed them. Existing references to the pool or
 * its clients cannot bypass AT mode.
 */
import {
  branchXid,
  callWithContext,
  currentContext,
  tolerateLostConnection,
  type RequestContext,
  type SetteeError,
} from '@settee/kit/internal'
import {
  bindCallbacks,
  keepContext,
  override,
  runAsPart,
  runOutside,
  trackAcquisition,
  trackStatement,
} from '../caller-context.ts'
import { branchError } from '../errors.ts'
import type { ConflictRetry, Outcome } from '../lock-conflict.ts'
import { enterQueue, maxExtraConnections, type Bypass } from '../pool-queues.ts'
import {
  connectionOf,
  interceptClient,
  PooledConflict,
  type EnvironmentOf,
} from './pg-connection.ts'
import {
  ignoreError,
  withConnection,
  withOwn,
  type PgClient,
  type PgClientLike,
  type PgPool,
  type PgSubmittable,
} from './pg-driver.ts'
import { setRole } from '../guard/handles.ts'
import { guardWrites } from '../guard/install.ts'
import type { DriverClient } from './pg-internals.ts'

/** The client type that a pool's `connect` gives. */
export type ClientOf<Pool extends PgPool> = Pool['connect'] extends {
  (): Promise<infer Client>
  (...args: never[]): unknown
}
  ? Client
  : PgClient

/** The application's `pg` pool, with AT mode installed. */
export type AtPool<Pool extends PgPool> = Pool & {
  /**
   * Runs `work` in a local transaction: sends BEGIN, then COMMIT, or ROLLBACK if `work` throws. If
   * another global transaction holds one of the rows, everything is rolled back and `work` runs
   * again once the row is free, so `work` must have no effects outside this database.
   * @throws SETTEE_TX_LOCK_CONFLICT if the wait for the row takes longer than `lockWaitMs`.
   */
  transaction<Result>(work: (client: ClientOf<Pool>) => Promise<Result>): Promise<Result>
}

type Method = (...args: unknown[]) => unknown

/** The members of `pg-pool` 3 that AT mode hooks into. */
interface DriverPool extends PgPool {
  readonly Promise: PromiseConstructor
  readonly _clients: readonly PgClientLike[]
  /** The callers that wait for a connection. */
  readonly _pendingQueue: object[]
  readonly idleCount: number
  readonly options: PgPool['options'] & { readonly max: number }
  newClient(pending: unknown): void
  listenerCount(event: 'acquire'): number
  _release(client: object, idleListener: unknown, error: unknown): void
  end: Method
}

/** Whether a value is a pool that {@link interceptPool} supports. */
export function isDriverPool(pool: object): pool is PgPool {
  return '_clients' in pool && 'newClient' in pool && '_release' in pool
}

/** Adds {@link AtPool.transaction} to a pool that has AT mode. */
export function addTransaction<Pool extends PgPool>(
  environment: ConflictRetry,
  pool: Pool,
): AtPool<Pool> {
  override(pool, 'transaction', (work: (client: PgClient) => Promise<unknown>) =>
    trackStatement('transaction', runTransaction(environment, pool, work)),
  )
  return pool as AtPool<Pool>
}

const interceptedPools = new WeakSet<PgPool>()

/** Whether a pool is under global transactions already. */
export function isIntercepted(pool: object): boolean {
  return interceptedPools.has(pool as PgPool)
}

/**
 * Installs AT mode on a pool and on all of its connections.
 * @throws SETTEE_TX_BAD_OPTION when the pool is already intercepted.
 */
export function interceptPool(target: PgPool, environmentOf: EnvironmentOf): void {
  const pool = target as DriverPool
  if (interceptedPools.has(pool)) {
    throw branchError(
      'SETTEE_TX_BAD_OPTION',
      'the pool is already under global transactions; pass each pool to at() or xa() only once',
    )
  }
  interceptedPools.add(pool)
  guardWrites(pool)
  setRole(pool, 'wrapped')
  tolerateLostConnection(pool)
  const { newClient, connect, end, query } = pool as unknown as Record<
    'newClient' | 'connect' | 'end' | 'query',
    Method
  >
  const intercept = (client: PgClientLike | undefined): void => {
    if (client === undefined) return
    tolerateLostConnection(client)
    interceptClient(client, environmentOf)
  }
  for (const client of pool._clients) intercept(client)
  override(pool, 'newClient', (pending: unknown) => {
    // A connection outlives the transaction for which it is opened.
    runOutside(() => newClient.call(pool, pending))
    intercept(pool._clients.at(-1))
  })
  bindAcquireEvent(pool)
  let isRetryableQuery = false
  override(pool, 'connect', (...args: unknown[]) => {
    if (!isRetryableQuery)
      return trackAcquisition(
        args[0],
        (callback) => connect.call(pool, callback),
        () => findBypass(pool),
      )
    // This is the call that the driver's own `query` makes.
    const callback = args[0] as Method
    let leaveQueue: (() => void) | undefined
    const onConnected: Method = (error, client, done) => {
      leaveQueue?.()
      const connection = client === undefined ? undefined : connectionOf(client as object)
      if (connection !== undefined) connection.isPooled = true
      try {
        callback(error, client, done)
      } finally {
        if (connection !== undefined) connection.isPooled = false
      }
    }
    const result = connect.call(pool, keepContext(onConnected))
    if (pool._pendingQueue.length > pool.idleCount) leaveQueue = enterQueue(findBypass(pool))
    return result
  })
  override(pool, 'end', (...args: unknown[]) => end.apply(pool, bindCallbacks(args)))
  interceptRelease(pool)
  override(pool, 'query', (...args: unknown[]) => {
    const xid = branchXid() ?? outsideXidOf(environmentOf, args[0])
    // A submittable, such as a cursor, can be sent only once.
    const isSubmittable = typeof (args[0] as { submit?: unknown } | null)?.submit === 'function'
    if (xid === undefined || isSubmittable) return query.apply(pool, args)
    return queryWithRetry(pool, xid, args, (...queryArgs) => {
      isRetryableQuery = true
      try {
        query.apply(pool, queryArgs)
      } finally {
        isRetryableQuery = false
      }
    })
  })
}

/** Ends what a returned connection has left open, and closes a connection beyond the pool's limit. */
function interceptRelease(pool: DriverPool): void {
  const { _release: release } = pool as unknown as Record<'_release', Method>
  override(pool, '_release', (client: object, idleListener: unknown, error: unknown) => {
    if (error === undefined || error === null || error === false) connectionOf(client)?.settle()
    else connectionOf(client)?.at?.fail(new Error('the client was discarded', { cause: error }))
    const isExtra =
      pool._clients.length > pool.options.max && (client as DriverClient).readyForQuery
    return release.call(pool, client, idleListener, isExtra ? error || true : error)
  })
}

/** Call it directly after `connect`, which has put its caller last in the queue or served it. */
function findBypass(pool: DriverPool): Bypass {
  const pending = pool._pendingQueue.at(-1)
  return () => {
    const index = pool._pendingQueue.indexOf(pending!)
    if (index === -1) return true
    if (pool._clients.length >= pool.options.max + maxExtraConnections) return false
    pool.newClient(pool._pendingQueue.splice(index, 1)[0])
    return true
  }
}

/**
 * Returns undefined if outside writes are not checked. Such a write goes to a connection unchanged,
 * and that connection reports it to the mode.
 */
function outsideXidOf({ outsideWrites }: EnvironmentOf, query: unknown): string | undefined {
  if (outsideWrites?.isChecked !== true) return undefined
  return outsideWrites.xidOf((query as { readonly text?: unknown } | null)?.text ?? query)
}

/**
 * Emits `acquire` in the context of the caller that gets the connection, not of the caller that
 * released it. All other work of the handover runs in an empty context, because it outlives that
 * caller.
 */
function bindAcquireEvent(pool: DriverPool): void {
  const {
    _acquireClient: acquire,
    emit,
    newClient,
  } = pool as unknown as Record<'_acquireClient' | 'emit' | 'newClient', Method>
  const contexts = new WeakMap<object, RequestContext>()
  let acquirer: RequestContext = {}
  override(pool._pendingQueue, 'push', (...pending: object[]) => {
    for (const one of pending) contexts.set(one, currentContext())
    return Array.prototype.push.apply(pool._pendingQueue, pending)
  })
  override(pool, 'newClient', (pending: object) => {
    if (!contexts.has(pending)) contexts.set(pending, currentContext())
    newClient.call(pool, pending)
  })
  override(pool, '_acquireClient', (client: PgClient, pending: object, ...rest: unknown[]) => {
    // Ignore errors briefly: a server shutdown may arrive in the same socket read, before the
    // caller can add its own listener.
    client.on('error', ignoreError)
    queueMicrotask(() => client.removeListener('error', ignoreError))
    acquirer = contexts.get(pending) ?? {}
    runOutside(() => acquire.call(pool, client, pending, ...rest))
  })
  override(pool, 'emit', (...args: unknown[]) =>
    args[0] === 'acquire' && pool.listenerCount('acquire') > 0
      ? callWithContext(acquirer, () => emit.apply(pool, args))
      : emit.apply(pool, args),
  )
}

/**
 * Runs `pool.query` in a global transaction, releasing the connection while it waits for a lock.
 */
function queryWithRetry(
  pool: DriverPool,
  xid: string,
  args: readonly unknown[],
  send: (...args: unknown[]) => void,
): unknown {
  const callback = args.findLast((one) => typeof one === 'function') as Method | undefined
  const queryArgs = args.filter((one) => typeof one !== 'function')
  const attempt = (): Promise<Outcome<unknown>> =>
    new Promise((resolve, reject) => {
      send(...queryArgs, (error: unknown, result: unknown) => {
        if (error) reject(error)
        else resolve(result instanceof PooledConflict ? result : { result })
      })
    })
  const retry = (conflict: PooledConflict): Promise<unknown> => {
    let pendingConflict: Outcome<unknown> | undefined = conflict
    return conflict.environment.retryOnConflict(xid, () => {
      const outcome = pendingConflict === undefined ? attempt() : Promise.resolve(pendingConflict)
      pendingConflict = undefined
      return outcome
    })
  }
  const resultPromise = new Promise((resolve, reject) => {
    send(...queryArgs, (error: unknown, result: unknown) => {
      if (error) reject(error)
      else resolve(result instanceof PooledConflict ? retry(result) : result)
    })
  })
  const [first] = queryArgs as [{ readonly text?: unknown } | undefined]
  const text = first?.text ?? first
  if (callback === undefined) return trackStatement(text, asPromiseOf(pool, resultPromise))
  trackStatement(text, resultPromise).then(
    (result) => process.nextTick(callback, undefined, result),
    (error: unknown) => process.nextTick(callback, error),
  )
  return undefined
}

/** Wraps the promise with the pool's Promise class and a fresh stack trace, as the driver does. */
function asPromiseOf(pool: DriverPool, result: Promise<unknown>): Promise<unknown> {
  return new pool.Promise((resolve, reject) => {
    result.then(resolve, reject)
  }).catch((error: Error) => {
    Error.captureStackTrace(error)
    throw error
  })
}

/** {@link AtPool.transaction} for a pool whose clients have no AT mode themselves: `work` runs once. */
export function runOnce(
  pool: PgPool,
  work: (client: PgClient) => Promise<unknown>,
): Promise<unknown> {
  return attempt(pool, work, false).then((end) => ('result' in end ? end.result : undefined))
}

async function runTransaction(
  environment: ConflictRetry,
  pool: PgPool,
  work: (client: PgClient) => Promise<unknown>,
): Promise<unknown> {
  const xid = branchXid()
  if (xid === undefined) return runOnce(pool, work)
  return environment.retryOnConflict(xid, () => runAsPart(() => attempt(pool, work, true)))
}

function attempt(
  pool: PgPool,
  work: (client: PgClient) => Promise<unknown>,
  isInGlobalTransaction: boolean,
): Promise<Outcome<unknown>> {
  return withConnection(pool, async (client) => {
    const scope = createScope(client)
    await client.query({ text: 'BEGIN' })
    const mode = isInGlobalTransaction ? connectionOf(client)?.at : undefined
    try {
      const result = await work(scope.client)
      scope.end()
      const { command } = await client.query({ text: 'COMMIT' })
      if (mode?.conflict !== undefined) return { conflict: mode.conflict }
      if (command !== 'COMMIT') throw mode?.failure ?? rolledBackError()
      return { result }
    } catch (error) {
      scope.end()
      if (mode?.isOpen === true) await client.query({ text: 'ROLLBACK' })
      if (mode?.conflict !== undefined) return { conflict: mode.conflict }
      throw error
    }
  })
}

/**
 * The client for the callback of a transaction. It rejects queries after the transaction has ended.
 */
function createScope(client: PgClient): { readonly client: PgClient; end(): void } {
  let hasEnded = false
  const query = (...args: unknown[]): unknown => {
    if (!hasEnded) return (client.query as Method)(...args)
    const error = transactionEndedError()
    const callback = args.findLast((one) => typeof one === 'function')
    const [first] = args as [Partial<PgSubmittable> | undefined]
    if (typeof first?.submit === 'function') process.nextTick(() => first.handleError!(error))
    else if (callback === undefined) return Promise.reject(error)
    else process.nextTick(callback as Method, error)
    return first
  }
  return { client: withOwn(client, { query }), end: () => (hasEnded = true) }
}

function transactionEndedError(): SetteeError {
  return branchError(
    'SETTEE_TX_BAD_QUERY',
    'a statement was sent after its pool.transaction had ended; await every statement inside the callback',
  )
}

/** PostgreSQL responds to COMMIT with ROLLBACK when an earlier statement has failed. */
function rolledBackError(): SetteeError {
  return branchError(
    'SETTEE_TX_BAD_QUERY',
    'pool.transaction was rolled back, because one of its statements failed and its error was ' +
      'caught; rethrow the error, or roll back to a savepoint before you continue',
  )
}
