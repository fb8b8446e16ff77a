/**
 * Leases exclusive connections of `postgres`. In postgres.js 3.4.9 `reserve` hangs if its
 * connection has yet to be opened with `fetch_types: false`, or if the connection that it would get
 * reaches `max_lifetime`. So a lease works like `begin`: it sends an empty statement with an
 * `onexecute` callback, which receives the connection.
 *
 * ```
 * shared ── '' ──► leased ── '' ──► shared, or closed if that was requested meanwhile
 *                    └── breaks ──► lost
 * ```
 *
 * postgres.js reuses a broken connection object for another caller's session. A statement that is
 * still sent on it, such as a COMMIT, would run in that session or crash the process. So a lost
 * lease sends nothing, and former owners cannot send on a leased connection (fence.ts).
 */
import { runOutside } from '../../caller-context.ts'
import { ignoreError } from '../pg-driver.ts'
import type { JsHandler, JsQuery, JsRoot, JsSql } from './driver.ts'
import { closedError, fenceSocket, type Fence, type JsSocket } from './fence.ts'

/** A lease, or a connection that postgres.js has reserved for one caller. */
export type LeaseLike = Pick<Lease, 'sql' | 'lost' | 'isLost' | 'release' | 'socketKey'>

export class Lease {
  /** Like the application's `sql` function, but every query runs on this connection. */
  readonly sql: JsSql
  /** Fails when the connection breaks while it is leased. */
  readonly lost: Promise<never>
  /** The same object for all leases of one socket. */
  readonly socketKey?: object
  readonly #root: JsRoot
  readonly #fence: Fence
  #queuedQueries: JsQuery[] = []
  #isPipelineFull: boolean
  /** True while only the empty statement that began the lease is in flight. */
  #isStarting = true
  #isLost = false
  /** The final empty statement, which returns the connection. */
  #releaseQuery: JsQuery | undefined
  #isReleased = false

  /** Must be called while postgres.js is sending `leaseQuery` on the connection. */
  constructor(root: JsRoot, socket: JsSocket, leaseQuery: JsQuery) {
    this.#root = root
    this.socketKey = socketKeyOf(leaseQuery.state as Backend)
    this.#fence = fenceSocket(socket, () => this.#sendQueued())
    // If another caller's query is still running on the connection, wait for it. postgres.js
    // resends a query whose plan is stale, possibly after this lease's BEGIN.
    this.#isPipelineFull = !leaseQuery.active
    this.sql = redirect(root, (query) => this.#send(query))
    const { promise, reject } = Promise.withResolvers<never>()
    promise.catch(ignoreError)
    this.lost = promise
    socket.onclose = (error) => {
      if (this.#isReleased) return
      this.#isLost = true
      this.#fence.lift()
      reject(error)
      // A query sent after the socket failed would mistake the next session's handshake for its
      // result.
      socket.terminate()
      this.#sendQueued()
    }
  }

  get isLost(): boolean {
    return this.#isLost
  }

  /** Returns the connection, after all queued statements. */
  release(): void {
    if (this.#releaseQuery !== undefined) return
    // Send an empty statement, because postgres.js hands a connection to its next user only when a
    // statement on it completes.
    this.#releaseQuery = this.#root.unsafe('')
    this.#releaseQuery.handler = (query) => this.#send(query)
    this.#releaseQuery.catch(ignoreError)
  }

  #sendQueued(): void {
    const queuedQueries = this.#queuedQueries
    this.#queuedQueries = []
    this.#isPipelineFull = false
    this.#isStarting = false
    for (const query of queuedQueries) this.#send(query)
  }

  #send(query: JsQuery): void {
    if (query.cancelled !== null) return
    // A query with parameters is first described, without a Sync. PgBouncer would give its server
    // away after the empty statement, and drop the description.
    if (this.#isStarting && query.args.length > 0) this.#isPipelineFull = true
    this.#isStarting = false
    if (this.#isLost || this.#isReleased) {
      query.reject(closedError())
    } else if (this.#isPipelineFull) {
      this.#queuedQueries.push(query)
    } else {
      if (query === this.#releaseQuery) {
        this.#isReleased = true
        this.#fence.lift()
      }
      this.#detectNetworkError(query)
      this.#isPipelineFull = !this.#fence.execute(query)
    }
  }

  /**
   * Marks the lease as lost when a query fails with a network error, which has an `errno`. That
   * failure arrives before `onclose` is called.
   */
  #detectNetworkError(query: JsQuery): void {
    const reject = query.reject.bind(query)
    query.reject = (error) => {
      if (typeof error === 'object' && error !== null && 'errno' in error) this.#isLost = true
      reject(error)
    }
  }
}

interface Backend {
  readonly pid: unknown
  readonly secret: unknown
}

const socketKeys = new WeakMap<Backend, Backend>()

/** postgres.js overwrites its `backend` object when it connects again. */
function socketKeyOf(backend: Backend): object {
  const key = socketKeys.get(backend)
  if (key === undefined || key.pid !== backend.pid || key.secret !== backend.secret)
    socketKeys.set(backend, { ...backend })
  return socketKeys.get(backend)!
}

/**
 * Leases an exclusive connection.
 * @param pool the function that has the connection: `root`, or a clone of it.
 */
export async function leaseConnection(root: JsRoot, pool: JsRoot = root): Promise<Lease> {
  for (;;) {
    const { promise, resolve, reject } = Promise.withResolvers<Lease | undefined>()
    const onexecute = (socket: JsSocket): void => resolve(new Lease(root, socket, leaseQuery))
    const leaseQuery = pool.unsafe('', [], { onexecute })
    // `onexecute` is not called if the query has to wait on a connection whose pipeline is full. In
    // that case, try again.
    sendInternal(leaseQuery).then(() => resolve(undefined), reject)
    const lease = await promise
    if (lease !== undefined) return lease
  }
}

/**
 * postgres.js has no API to clone an `sql` function. But `listen` creates a clone with the same
 * options and a single connection, before it checks its channel name.
 */
export function cloneSql({ listen }: JsRoot): JsRoot {
  const { sql: listenerSql } = listen
  listen.sql = undefined
  listen({}).catch(ignoreError)
  const clone = listen.sql!
  listen.sql = listenerSql
  // The default handler would subscribe to the application's channels again.
  clone.options.onclose = undefined
  return clone
}

/** Sends a query, bypassing the hook, which recognises queries by their handlers. */
export function sendInternal(query: JsQuery): Promise<unknown> {
  const { handler } = query
  query.handler = (sent) => handler(sent)
  // postgres.js sends a query when it is awaited.
  return runOutside(() => query.then((result) => result))
}

/** Creates an `sql` function like `root`, whose queries are passed to `send`. */
function redirect(root: JsRoot, send: (query: JsQuery) => void): JsSql {
  const { debug } = root.unsafe('').handler
  const makeHandler = (): JsHandler => Object.assign((query: JsQuery) => send(query), { debug })
  const handler = makeHandler()
  const withHandler = <Value>(value: Value, newHandler = handler): Value =>
    value instanceof Promise ? Object.assign(value, { handler: newHandler }) : value
  const sql = (...args: Parameters<JsSql>): unknown => withHandler(root(...args))
  const { array, json, notify, typed, types } = root
  return Object.assign(sql, {
    array,
    json,
    notify,
    typed,
    types,
    unsafe: (...args: Parameters<JsSql['unsafe']>) => withHandler(root.unsafe(...args)),
    file: (...args: Parameters<JsSql['file']>) => withHandler(root.file(...args), makeHandler()),
  })
}
