/**
 * The one owner of a database in a process. The journals of all partitions, their checkpoints and
 * tables, and backups borrow their connections from it, so they all use the same server.
 */
import { checkMysql2Tls, importDriver } from '@settee/drivers/internal/versions'
import { systemClock, type Clock } from '@settee/kit/internal'
import { defaultMaxConnections } from '../../core/connection-shares.ts'
import type { JournalReader, Progress } from '../../core/primary.ts'
import { clusterError } from '../../errors.ts'
import type { EngineAddress } from './address.ts'
import type { Dialect, Queryable, Session } from './dialect.ts'
import { closedFailure, DatabaseFailure, toFailure, withTimeout } from './failure.ts'
import { DatabaseHealth } from './health.ts'
import { createJournalReader } from './journal-reader.ts'
import { Loan, type Lender, type LoanTerms } from './loan.ts'
import { ServerSelector } from './server-selector.ts'
import { SessionPool } from './session-pool.ts'

/** The timeout for connecting, and for each statement of a journal, in ms. */
export const journalTimeoutMs = 5000

export class DatabaseOwner implements Lender {
  readonly clock: Clock = systemClock
  readonly address: EngineAddress
  readonly pool: SessionPool<Session>
  readonly selector: ServerSelector<Session>
  readonly health: DatabaseHealth
  /** Available when {@link load} has resolved. */
  dialect!: Dialect
  /** Rises when the server restarts, or another one takes its place. */
  generation = 0
  /** Each function aborts a login. */
  readonly #logins = new Set<(failure: DatabaseFailure) => void>()
  #isThroughPooler = false
  #isClosed = false
  /** Whether a monitor turns the failures into incidents. */
  isMonitored = false
  #loading: Promise<void> | undefined

  /** Opens nothing. */
  constructor(address: EngineAddress, maxConnections: number = defaultMaxConnections) {
    const { clock } = this
    const current = this.borrowEach({ kind: 'lease', subject: undefined, mustBeOpen: true })
    this.address = address
    this.health = new DatabaseHealth(clock, address.shown)
    this.pool = new SessionPool({ clock, maxConnections, connect: () => this.#connect() })
    this.selector = new ServerSelector({
      clock,
      hosts: address.urls.map(({ host }) => host),
      open: (host, isKnownHost) => this.#openSession(address.urls[host]!, isKnownHost),
      readerOf: (session) =>
        this.#createReader({
          query: (text, values) =>
            withTimeout(session.query(text, values), journalTimeoutMs, clock),
        }),
      currentReader: {
        listJournals: () => this.#createReader(current).listJournals(),
        readLease: (journal, number) => this.#createReader(current).readLease(journal, number),
      },
      onLeft: () => {
        this.generation++
        this.pool.closeAll()
      },
    })
  }

  /** Loads the driver. @throws SETTEE_CLUSTER_BAD_OPTION, SETTEE_DRIVER_UNSUPPORTED. */
  load(): Promise<void> {
    return (this.#loading ??= loadDialect(this.address).then((one) => void (this.dialect = one)))
  }

  borrow(terms: LoanTerms): Loan {
    return new Loan(this, terms)
  }

  /** Returns an object that borrows a connection for each short statement. */
  borrowEach(terms: Omit<LoanTerms, 'timeoutMs'>): Queryable {
    return {
      query: (text, values) => {
        const loan = this.borrow({ ...terms, timeoutMs: journalTimeoutMs })
        return loan.query(text, values).finally(() => loan.release())
      },
    }
  }

  /** See `JournalReader`. */
  async listJournals(): Promise<ReadonlyMap<string, string>> {
    await this.load()
    return this.#createReader(this.borrowEach({ kind: 'log', subject: undefined })).listJournals()
  }

  noteProgress(journal: string, progress: Progress): void {
    this.selector.progress.set(journal, progress)
  }

  /** Closes each connection when its work has ended. Later work opens and closes its own. */
  close(): void {
    this.#isClosed = true
    this.pool.close()
    if (this.#isUnneeded) for (const abort of this.#logins) abort(closedFailure())
  }

  get #isUnneeded(): boolean {
    return this.#isClosed && this.pool.waitingCount === 0
  }

  #createReader(database: Queryable): JournalReader {
    return createJournalReader(database, this.dialect, this.address.cluster.split('.', 1)[0]!)
  }

  async #connect(): Promise<Session> {
    const { clock, health } = this
    const startedMs = clock.monotonic()
    try {
      const session = await this.selector.connect()
      health.onLogin(startedMs)
      this.#isThroughPooler = session.isThroughPooler === true
      return session
    } catch (error) {
      let failure = toFailure(error)
      const silentMs = clock.monotonic() - health.answeredAtMs
      // A pooler that has no connection left lets its clients wait.
      if (
        failure.problem === 'silent' &&
        this.#isThroughPooler &&
        silentMs < journalTimeoutMs / 2
      ) {
        const message = `open connections work, but a new one gets ${failure.message}`
        failure = new DatabaseFailure('noConnections', message)
      }
      health.onLogin(startedMs, failure)
      // The server is gone, so statements with longer time limits need not wait for them.
      const isAway = failure.problem === 'silent' || failure.problem === 'away'
      if (isAway && this.isMonitored && silentMs > 2 * journalTimeoutMs) this.pool.closeAll()
      throw failure
    }
  }

  async #openSession(url: URL, isKnownHost: boolean): Promise<Session> {
    if (this.#isUnneeded) throw closedFailure()
    let session: Session | undefined
    let abortLogin!: (failure: DatabaseFailure) => void
    try {
      session = this.dialect.createSession(url, this.address.schema)
      await withTimeout(session.open(isKnownHost), journalTimeoutMs, this.clock, (abort) =>
        this.#logins.add((abortLogin = abort)),
      )
      return session
    } catch (error) {
      session?.destroy()
      throw toFailure(error, (cause) => {
        const problem = this.dialect.problemOf(cause)
        return problem === 'refused' ? 'away' : problem
      })
    } finally {
      this.#logins.delete(abortLogin)
    }
  }
}

async function loadDialect({ kind, urls }: EngineAddress): Promise<Dialect> {
  const badOption = (message: string): Error => clusterError('SETTEE_CLUSTER_BAD_OPTION', message)
  if (kind === 'postgres') {
    await importDriver('pg', () => import('pg'), badOption)
    return (await import('./postgres.ts')).postgres
  }
  const mysql = await importDriver('mysql2', () => import('mysql2'), badOption)
  if ((urls[0]!.searchParams.get('sslmode') ?? 'disable') !== 'disable') checkMysql2Tls(mysql)
  return (await import('./mysql.ts')).mysqlDialect
}
