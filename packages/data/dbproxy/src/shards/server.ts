/** Runs internal queries on one database server, never on a connection that a client could need. */
import { runOutside } from '@settee/drivers/internal'
import { ConnectionPool } from '@settee/drivers/internal/pool'
import { messageOf, systemClock, type Clock } from '@settee/kit/internal'
import { limitTable } from '../engine/options.ts'
import type { Cell, DialectName, HeldConnection, Server } from '../engine/ports.ts'
import { dbproxyError } from '../errors.ts'
import { sourceOf, type Connection, type Source } from './connections.ts'

export interface ServerOptions {
  /** Maximum time to wait for a connection, in ms. Default 10,000. */
  readonly connectTimeoutMs?: number
  /** The timeout for each text of `runQuery`, in ms. Default 60,000. */
  readonly responseTimeoutMs?: number
  /** Default: the system clock. */
  readonly clock?: Clock
}

const maxConnections = 4
/** The maximum number of queries that wait for a connection. Further queries are refused. */
const maxWaiting = 10_000
const dedicatedTimeoutMs = 600_000

/**
 * Connects only on first use, and does not modify the pool.
 * @param name the name of its shard.
 * @param pool a pool of `pg`, or a callback pool of `mysql2`.
 */
export function openServer(
  dialect: DialectName,
  name: string,
  pool: object,
  options: ServerOptions = {},
): DatabaseServer {
  return new DatabaseServer(dialect, name, pool, options)
}

export class DatabaseServer implements Server {
  readonly name: string
  readonly pool: object
  readonly #source: Source
  readonly #options: Required<ServerOptions>
  /** All open connections: those of `#sharedPool`, and the dedicated ones. */
  readonly #connections = new Set<Connection>()
  readonly #sharedPool = new ConnectionPool<Connection>(
    {
      open: () => this.#connect(),
      isClosed: (connection) => !this.#connections.has(connection) || connection.isClosed(),
      close: (connection) => this.#drop(connection),
    },
    { maxOpen: maxConnections },
  )
  #isClosed = false

  constructor(dialect: DialectName, name: string, pool: object, options: ServerOptions) {
    const { connectTimeoutMs = limitTable.connectTimeoutMs[0] } = options
    const { responseTimeoutMs = 60_000, clock = systemClock } = options
    this.#options = { connectTimeoutMs, responseTimeoutMs, clock }
    this.#source = sourceOf(dialect, pool, connectTimeoutMs)
    this.name = `${name} (${this.#source.address})`
    this.pool = pool
  }

  async runQuery(...texts: readonly string[]): Promise<readonly (readonly Cell[])[]> {
    if (this.#sharedPool.waitingCount >= maxWaiting)
      throw this.#unavailable(`already has ${maxWaiting} internal queries waiting`)
    const lease = await this.#sharedPool.acquire()
    const { responseTimeoutMs } = this.#options
    try {
      let rows: readonly (readonly Cell[])[] = []
      for (const text of texts) {
        const result = await lease.send(text, (connection) =>
          this.#run(connection, text, responseTimeoutMs),
        )
        if (text !== 'COMMIT') rows = result
      }
      lease.release()
      return rows
    } catch (error) {
      // The connection is dropped after any error, because it is not immediately known whether the
      // error was fatal to the connection.
      lease.release(true)
      throw error
    }
  }

  async connect(timeoutMs: number = dedicatedTimeoutMs): Promise<HeldConnection> {
    const connection = await this.#connect()
    return {
      run: (text) => this.#run(connection, text, timeoutMs),
      close: () => this.#drop(connection),
    }
  }

  /**
   * Closes all connections to the server, including dedicated connections. Queries in progress
   * fail.
   */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const connection of this.#connections) this.#drop(connection)
  }

  async #connect(): Promise<Connection> {
    if (this.#isClosed) throw this.#unavailable('has been closed by this process')
    const opening = runOutside(() => this.#source.open()).catch((cause: unknown) => {
      throw this.#unavailable(`cannot be reached: ${messageOf(cause)}`, cause)
    })
    const onTimeout = (): void =>
      void opening.then((lateConnection) => lateConnection.close()).catch(() => {})
    try {
      const connection = await this.#withTimeout(this.#options.connectTimeoutMs, opening, onTimeout)
      this.#connections.add(connection)
      if (this.#isClosed) this.#drop(connection)
      return connection
    } catch (error) {
      // Fail all waiting queries too. Otherwise each would wait for its own connection timeout, one
      // after the other.
      this.#sharedPool.rejectWaiters(error)
      throw error
    }
  }

  #run(connection: Connection, text: string, timeoutMs: number): ReturnType<Server['runQuery']> {
    const result = runOutside(() => connection.run(text))
    return this.#withTimeout(timeoutMs, result, () => this.#drop(connection))
  }

  #withTimeout<Result>(
    timeoutMs: number,
    work: Promise<Result>,
    onTimeout: () => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(timeoutMs, () => {
        reject(this.#unavailable(`did not respond within ${timeoutMs} ms`))
        onTimeout()
      })
      void work.then(resolve, reject).finally(() => timer.cancel())
    })
  }

  #drop(connection: Connection): void {
    if (this.#connections.delete(connection)) connection.close()
  }

  #unavailable(problem: string, cause?: unknown): Error {
    return dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', `${this.name} ${problem}`, { cause })
  }
}
