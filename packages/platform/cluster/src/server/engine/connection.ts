/** A connection to whichever host is the primary. It reconnects on demand. */
import { ConnectionPool, type Lease } from '@settee/drivers/internal/pool'
import type { Purpose, TableProblem } from '@settee/journal/internal/tables'
import { messageOf, systemClock } from '@settee/kit/internal'
import { clusterError } from '../../errors.ts'
import type { EngineAddress } from './address.ts'

export type Row = Readonly<Record<string, unknown>>

export interface Answer {
  readonly rows: readonly Row[]
  /** The number of affected rows. */
  readonly count: number
}

/** A connection of a driver. */
export interface Session {
  /** Rejects if the server is not a primary, or is unsuitable for a journal. */
  open(): Promise<void>
  /** Runs a statement in autocommit mode. The text has a `?` for each value. */
  query(text: string, values: readonly unknown[]): Promise<Answer>
  /**
   * Closes the socket without a cancel request, because the server would report a cancelled commit
   * as a success. It may be called again.
   */
  destroy(): void
}

/** A database setting under which confirmed commits can be lost. */
export interface Risk {
  readonly kind: 'unflushed' | 'asynchronous'
  /** The setting's name in the database, with its value. */
  readonly setting: string
}

/** The differences between the supported databases. */
export interface Dialect {
  readonly bytesType: string
  readonly tableOptions: string
  /** The clause that takes a shared lock on the lease row, whose table has the alias `l`. */
  readonly forShare: string
  /** The clause that makes an INSERT do nothing if its key exists. */
  readonly onConflictIgnore: string
  /**
   * An SQL condition that is true on a primary. Statements include it because a server can be
   * demoted while connected, and a proxy can send reads to a standby.
   */
  readonly isPrimary: string
  /** The driver's error code for a missing table. */
  readonly noSuchTable: string
  /** By the driver's error code, the failures that a retry does not cure. */
  readonly tableProblems: Readonly<Record<string, TableProblem>>
  /** Returns the statement that adapts a session of the journal to the control plane's tables. */
  setUpTables(purpose: Purpose, timeoutMs: number): string
  /** The statements that begin a read-only transaction whose reads all see one instant. */
  readonly beginSnapshot: readonly string[]
  /** Returns a query for the least or greatest `number` that reads only one index entry. */
  selectEnd(end: 'MIN' | 'MAX', from: string): string
  createSession(url: URL): Session
  findRisks(connection: EngineConnection): Promise<readonly Risk[]>
}

/** The timeout for connecting, and by default for each statement, in ms. */
const defaultTimeoutMs = 5000

interface ConnectionOptions {
  /** The timeout for each statement, in ms. */
  readonly timeoutMs: number
  /** Statements that each new session runs first. */
  readonly setup: readonly string[]
}

export class EngineConnection {
  /** While this count is unchanged, the connection still goes to the same server. */
  failureCount = 0
  readonly #address: EngineAddress
  readonly #dialect: Dialect
  readonly #options: ConnectionOptions
  /**
   * A lost connection is replaced only after {@link fail} has counted it, because the next one may
   * go to another server. For the same reason no statement is repeated.
   */
  readonly #pool = new ConnectionPool<Session>(
    {
      open: () => this.#connect(),
      isClosed: (session) => session !== this.#session,
      close: (session) => session.destroy(),
    },
    { maxOpen: 1 },
  )
  /** The session that is open, or is being opened. */
  #session: Session | undefined
  #hostIndex = 0
  #abortQuery: ((error: Error) => void) | undefined
  #isClosed = false

  constructor(address: EngineAddress, dialect: Dialect, options?: ConnectionOptions) {
    this.#address = address
    this.#dialect = dialect
    this.#options = options ?? { timeoutMs: defaultTimeoutMs, setup: [] }
  }

  get isOpen(): boolean {
    return this.#session !== undefined
  }

  /**
   * Runs one statement, after those of earlier calls.
   * @throws SETTEE_CLUSTER_ENGINE_AWAY.
   */
  async query(text: string, values: readonly unknown[] = []): Promise<Answer> {
    let lease: Lease<Session> | undefined
    try {
      lease = await this.#pool.acquire()
      return await this.#withTimeout(lease.connection.query(text, values), this.#options.timeoutMs)
    } catch (cause) {
      throw this.fail(cause)
    } finally {
      lease?.release()
    }
  }

  /** Closes the connection, and returns the error to throw. */
  fail(cause: unknown): Error {
    this.#disconnect()
    this.failureCount++
    return clusterError(
      'SETTEE_CLUSTER_ENGINE_AWAY',
      `the journal in ${this.#address.shown} cannot be used: ${messageOf(cause)}`,
      { cause },
    )
  }

  close(): void {
    this.#isClosed = true
    this.#abortQuery?.(new Error('it was closed'))
    this.#disconnect()
  }

  async #connect(): Promise<Session> {
    const { urls } = this.#address
    const failures: string[] = []
    while (failures.length < urls.length) {
      if (this.#isClosed) throw new Error('it was closed')
      try {
        const session = this.#dialect.createSession(urls[this.#hostIndex]!)
        this.#session = session
        await this.#withTimeout(session.open(), defaultTimeoutMs)
        for (const text of this.#options.setup)
          await this.#withTimeout(session.query(text, []), defaultTimeoutMs)
        return session
      } catch (error) {
        this.#disconnect()
        failures.push(messageOf(error))
        this.#hostIndex = (this.#hostIndex + 1) % urls.length
      }
    }
    throw new Error(failures.join('; '))
  }

  #withTimeout<Result>(work: Promise<Result>, timeoutMs: number): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#abortQuery = reject
    const timer = systemClock.after(timeoutMs, () =>
      reject(new Error(`no answer within ${timeoutMs} ms`)),
    )
    work.then(resolve, reject)
    return promise.finally(() => timer.cancel())
  }

  #disconnect(): void {
    this.#session?.destroy()
    this.#session = undefined
  }
}
