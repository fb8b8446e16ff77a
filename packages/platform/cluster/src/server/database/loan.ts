/** One use of a pooled connection: the wait for it, its settings, and each statement's time limit. */
import type { Clock } from '@settee/kit/internal'
import { shareOf, type WorkKind } from '../../core/connection-shares.ts'
import type { Answer, Dialect, Profile, Queryable, Session } from './dialect.ts'
import {
  closedFailure,
  toFailure,
  withTimeout,
  type DatabaseFailure,
  type Problem,
} from './failure.ts'
import type { DatabaseHealth, Statement } from './health.ts'
import type { ServerSelector } from './server-selector.ts'
import type { Pooled, Request, SessionPool } from './session-pool.ts'

/** What the loans of one database share. */
export interface Lender {
  readonly clock: Clock
  readonly dialect: Dialect
  readonly pool: SessionPool<Session>
  readonly selector: ServerSelector<Session>
  readonly health: DatabaseHealth
}

export interface LoanTerms {
  readonly kind: WorkKind
  /** The time limit of each statement, in ms. */
  readonly timeoutMs: number
  /** The work, as incidents name it. Without it, failures and hangs raise no incident. */
  readonly subject: string | undefined
  /** See `Request`. */
  readonly mustBeOpen?: boolean
}

/** Connecting may take a timeout for the current host, and one for the others. */
const minWaitMs = 10_000
/** After these the server has answered, so the connection can be used again. */
const harmlessProblems: ReadonlySet<Problem> = new Set([
  'refused',
  'denied',
  'full',
  'noTable',
  'damaged',
  'blocked',
])

export class Loan implements Queryable {
  /** Resolves when a statement would no longer wait. Never rejects. */
  readonly ready: Promise<void>
  readonly #lender: Lender
  readonly #terms: LoanTerms
  readonly #request: Request<Session>
  #pooled: Pooled<Session> | undefined
  /** Set when the loan has ended, or could not begin. */
  #failure: DatabaseFailure | undefined
  #endWait: (() => void) | undefined
  #abortStatement: ((failure: DatabaseFailure) => void) | undefined

  /** Requests the connection. */
  constructor(lender: Lender, terms: LoanTerms) {
    const { kind, timeoutMs, mustBeOpen = false } = terms
    const { promise, resolve } = Promise.withResolvers<void>()
    this.ready = promise
    this.#lender = lender
    this.#terms = terms
    this.#request = {
      kind,
      mustBeOpen,
      profile: profileOf(kind),
      waitMs: Math.max(timeoutMs, minWaitMs),
      onGranted: (pooled) => {
        this.#pooled = pooled
        this.#endWait?.()
        resolve()
      },
      onRefused: (failure) => {
        this.#failure = failure
        this.#endWait?.()
        resolve()
      },
    }
    lender.pool.request(this.#request)
    if (this.isWaiting && terms.subject !== undefined)
      this.#endWait = lender.health.onWaiting(terms.subject)
  }

  get isWaiting(): boolean {
    return this.#pooled === undefined && this.#failure === undefined
  }

  get isUsable(): boolean {
    return this.#pooled !== undefined
  }

  /** Whether the connection was idle before, so that it may have been lost unnoticed. */
  get isReused(): boolean {
    return this.#pooled?.releasedAtMs !== undefined
  }

  /** Calls must not overlap. @throws DatabaseFailure. */
  async query(text: string, values: readonly unknown[] = []): Promise<Answer> {
    const { clock, dialect, health } = this.#lender
    const { kind, subject } = this.#terms
    if (this.isWaiting) await this.ready
    const statement: Statement | undefined =
      subject === undefined ? undefined : { kind, subject, text, startedMs: clock.monotonic() }
    if (statement !== undefined) health.onStarted(statement)
    try {
      const { profile } = this.#request
      if (this.#pooled !== undefined && this.#pooled.profile !== profile) {
        await this.#send(dialect.setUp(profile, this.#terms.timeoutMs), [])
        if (this.#pooled !== undefined) this.#pooled.profile = profile
      }
      const answer = await this.#send(text, values)
      health.onAnswered(statement)
      return answer
    } catch (error) {
      const failure = toFailure(error, (cause) => dialect.problemOf(cause))
      if (statement !== undefined) health.onFailed(statement, failure)
      if (!harmlessProblems.has(failure.problem)) this.#onLost(failure)
      throw failure
    }
  }

  /** The connection must not be in a transaction. Further calls do nothing. */
  release(): void {
    this.#end(false)
  }

  /** Closes the connection, which rolls back its transaction, and fails the running statement. */
  abort(): void {
    const { isWaiting } = this
    const failure = closedFailure()
    this.#abortStatement?.(failure)
    this.#end(true, failure)
    if (isWaiting) this.#request.onRefused(failure)
  }

  #send(text: string, values: readonly unknown[]): Promise<Answer> {
    const { clock, selector } = this.#lender
    const session = this.#pooled?.session
    if (session === undefined) throw this.#failure ?? new Error('the connection was released')
    if (session.serverId !== selector.serverId) throw new Error('its server has been replaced')
    const onStart = (abort: (failure: DatabaseFailure) => void) => (this.#abortStatement = abort)
    return withTimeout(session.query(text, values), this.#terms.timeoutMs, clock, onStart)
  }

  /** Whatever has ended this connection has probably ended the idle ones too. */
  #onLost(failure: DatabaseFailure): void {
    if (this.#pooled === undefined) return
    const { pool, selector } = this.#lender
    const share = shareOf(this.#terms.kind)
    // A statement on a table may only have waited for a lock.
    if (share === 'journals' && failure.problem === 'silent') selector.noteSilence()
    pool.closeIdle(share === 'journals' ? undefined : share)
    this.#end(true, failure)
  }

  #end(isBroken: boolean, failure?: DatabaseFailure): void {
    const { pool } = this.#lender
    const pooled = this.#pooled
    this.#pooled = undefined
    this.#failure ??= failure
    this.#endWait?.()
    if (pooled === undefined) pool.withdraw(this.#request)
    else pool.release(pooled, isBroken)
  }
}

function profileOf(kind: WorkKind): Profile {
  if (kind === 'lease' || kind === 'log') return 'journal'
  return kind === 'checkpoint' ? 'write' : kind
}
