/** How one engine uses its database. It repeats no statement. */
import { messageOf } from '@settee/kit/internal'
import { clusterError } from '../../errors.ts'
import type { Answer } from '../database/dialect.ts'
import { closedFailure, DatabaseFailure, findProblem } from '../database/failure.ts'
import type { Loan, LoanTerms } from '../database/loan.ts'
import type { DatabaseOwner } from '../database/owner.ts'

export interface ConnectionOptions extends Omit<LoanTerms, 'mustBeOpen'> {
  /** Keeps one connection until it fails, as transactions need. Otherwise each statement borrows one. */
  readonly isExclusive: boolean
  readonly onClosed?: () => void
}

export class EngineConnection {
  readonly owner: DatabaseOwner
  /** While this count is unchanged, all statements go to the same server. */
  failureCount = 0
  readonly #options: ConnectionOptions
  /** The loan that is in use, or is kept. */
  #loan: Loan | undefined
  #reserved: Loan | undefined
  /** That of the owner at the last statement; undefined after a failure. */
  #generation: number | undefined
  /** Resolves when the earlier statements have ended. */
  #turn: Promise<unknown> = Promise.resolve()
  #endsAtFailure = false
  /** Set when all further statements must fail. */
  #end: unknown

  constructor(owner: DatabaseOwner, options: ConnectionOptions) {
    this.owner = owner
    this.#options = options
  }

  /**
   * Runs one statement, after those of earlier calls.
   * @param isLease lets a statement of a journal's member use the connection that is kept for leases.
   * @throws SETTEE_CLUSTER_ENGINE_AWAY.
   */
  query(text: string, values: readonly unknown[] = [], isLease = false): Promise<Answer> {
    const answer = this.#turn.then(() => this.#run(text, values, isLease))
    this.#turn = answer.catch(() => {})
    return answer
  }

  /** See `Engine.reserve`. */
  reserve(onReady: () => void): boolean {
    if (this.#reserved === undefined && this.#end === undefined && !this.#options.isExclusive) {
      this.#reserved = this.owner.borrow(this.#options)
      if (this.#reserved.isWaiting) void this.#reserved.ready.then(onReady)
    }
    return this.#reserved?.isWaiting !== true
  }

  /** Whether the next statement may run elsewhere. Only `query` ends a reservation. */
  get canShare(): boolean {
    return this.#reserved === undefined && this.#end === undefined
  }

  hasServerChanged(): boolean {
    return (this.#generation ?? this.owner.generation) !== this.owner.generation
  }

  /** For a transaction: after a failure, a new connection would run statements outside of it. */
  endAtFailure(): void {
    this.#endsAtFailure = true
  }

  /** Counts a failure, and returns the error to throw. */
  fail(cause: unknown): Error {
    const { address, pool } = this.owner
    this.failureCount++
    this.#generation = undefined
    this.#cancelReservation()
    if (this.#options.isExclusive) this.#abortLoan()
    if (this.#endsAtFailure) this.#end ??= cause
    if (findProblem(cause) === 'standby') pool.closeIdle()
    const message = `the journal in ${address.shown} cannot be used: ${messageOf(cause)}`
    return clusterError('SETTEE_CLUSTER_ENGINE_AWAY', message, { cause })
  }

  close(): void {
    this.#end = closedFailure()
    this.#cancelReservation()
    this.#abortLoan()
    this.#options.onClosed?.()
  }

  async #run(text: string, values: readonly unknown[], isLease: boolean): Promise<Answer> {
    if (this.#end !== undefined) throw this.fail(this.#end)
    const loan = (this.#loan ??= this.#borrow(isLease))
    try {
      if (loan.isWaiting) await loan.ready
      if (loan.isUsable) this.checkGeneration()
      return await loan.query(text, values)
    } catch (cause) {
      throw this.fail(cause)
    } finally {
      if (!this.#options.isExclusive) {
        loan.release()
        this.#loan = undefined
      }
    }
  }

  #borrow(isLease: boolean): Loan {
    const reserved = this.#reserved
    if (reserved !== undefined && !(isLease && reserved.isWaiting)) {
      this.#reserved = undefined
      return reserved
    }
    const { kind } = this.#options
    return this.owner.borrow({ ...this.#options, kind: isLease && kind === 'log' ? 'lease' : kind })
  }

  /** To be called when a statement has its connection. @throws DatabaseFailure. */
  checkGeneration(): void {
    this.#generation ??= this.owner.generation
    if (this.hasServerChanged())
      throw new DatabaseFailure('away', 'its server has restarted, or another one has taken over')
  }

  #cancelReservation(): void {
    this.#reserved?.release()
    this.#reserved = undefined
  }

  #abortLoan(): void {
    this.#loan?.abort()
    this.#loan = undefined
  }
}
