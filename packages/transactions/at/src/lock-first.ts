/**
 * Phase one for a statement whose row is known before it runs. All databases share this code.
 *
 * ```
 * register branch → one statement that changes the row, writes the undo log and commits
 *                     ├ nothing written → withdraw the branch → ordinary path (branch.ts)
 *                     └ no response     → write the rollback marker → withdraw the branch
 * ```
 *
 * No row lock protects the time between the registration and the write. After a rollback, the
 * rollback marker stops a late write. Nothing would stop it after a commit, so the commit is held
 * until the outcome is known.
 */
import { runOutside } from '@settee/drivers/internal'
import { isSetteeError, type Clock } from '@settee/kit/internal'
import {
  BranchType,
  type ChangedColumns,
  type InternalResourceHost,
} from '@settee/tx/internal/resource'
import type { Long } from '@settee/wire/internal'
import type { LockEnvironment } from './global-lock.ts'
import { noteCommit } from './retry-on-lock-conflict.ts'
import type { BranchKey } from './undo/undo-log.ts'
import { watchLockFirst, watchUndoLog } from './watch.ts'

interface WriteEnvironment extends LockEnvironment {
  readonly readStamp?: (() => string | Promise<string>) | undefined
}

/** One execution of a statement, with the database-specific operations. */
export interface KeyedWrite<Result> {
  readonly xid: string
  /** An object that all executions of the statement share, such as its plan. */
  readonly plan: object
  readonly lockKeys: string
  /** What `describeStatements` returns for the change. */
  readonly statement: string
  readonly changes: ChangedColumns
  /**
   * Changes the row, writes the undo log and commits. It must not wait for a lock, and must write
   * nothing if a later branch of the transaction has an undo row.
   * @returns undefined if nothing was written, and the ordinary path should run the statement.
   */
  run(branch: BranchKey): Promise<Result | undefined>
  /** Whether an error of `run` proves that nothing was or will be committed. */
  isDefiniteFailure(error: unknown): boolean
  /** Commits the rollback marker through another connection. Rejects if the branch has a row. */
  fence(branch: BranchKey): Promise<void>
}

type Host = Required<Pick<InternalResourceHost, 'holdCommit' | 'canWithdraw' | 'withdrawBranch'>>

/** How long a row takes the ordinary path after an attempt on it has missed, in ms. */
const rowPauseMs = 1000
const maxPausedRows = 1000
/** A miss costs about as much as this many successes save. */
const missCost = 3
/** A statement pauses while its misses have cost this much more than its successes have saved. */
const toleratedCost = 24
/** The longest pause of a statement, in executions. */
const maxSkips = 1000

interface Misses {
  cost: number
  /** The executions until the next attempt. */
  skips: number
}

/** Returns undefined if the option is off, or if the host lacks an operation. */
export function createLockFirst(
  options: Partial<Host> & { readonly lockFirst?: boolean },
  clock: Clock,
): LockFirst | undefined {
  const { lockFirst, holdCommit, canWithdraw, withdrawBranch } = options
  if (lockFirst === false || !holdCommit || !canWithdraw || !withdrawBranch) return undefined
  return new LockFirst({ holdCommit, canWithdraw, withdrawBranch }, clock)
}

export class LockFirst {
  readonly #host: Host
  readonly #clock: Clock
  /** The end of each pause, by lock keys. */
  readonly #pausedRows = new Map<string, number>()
  readonly #misses = new WeakMap<object, Misses>()
  /** For each xid, the next attempts to fence the writes whose outcome is unknown. */
  readonly #pendingFences = new Map<string, (() => Promise<unknown>)[]>()

  constructor(host: Host, clock: Clock) {
    this.#host = host
    this.#clock = clock
  }

  /** Whether this process commits the transaction, and its coordinator withdraws branches. */
  isOffered(xid: string): boolean {
    return this.#host.canWithdraw(xid)
  }

  /**
   * Call it before a statement. If the database was down, the application may now be repeating a
   * failed write, and can commit once the first attempt has its marker.
   */
  retryFences(xid: string): Promise<unknown> | undefined {
    const attempts = this.#pendingFences.get(xid)
    this.#pendingFences.delete(xid)
    return attempts && Promise.all(attempts.map((attempt) => attempt()))
  }

  /**
   * Call it only if `isOffered`.
   * @param environment that of the connection, which has its stamp.
   * @returns undefined if nothing was written, and the ordinary path must run the statement.
   */
  async run<Result>(
    environment: WriteEnvironment,
    write: KeyedWrite<Result>,
  ): Promise<Result | undefined> {
    if (this.#isPaused(write)) return undefined
    const { xid, statement } = write
    const branchId = await register(environment, write)
    let result: Result | undefined
    // The transaction's function may have returned during the registration.
    if (branchId !== undefined && this.isOffered(xid)) {
      const settled = Promise.withResolvers<void>()
      const release = this.#host.holdCommit(xid, statement, settled.promise)!
      try {
        result = await this.#write(environment, write, { xid, branchId }, release)
      } finally {
        settled.resolve()
      }
    }
    watchLockFirst(environment, result !== undefined)
    this.#noteAttempt(write, result !== undefined)
    if (branchId !== undefined && result === undefined)
      await this.#withdraw(environment, { xid, branchId })
    return result
  }

  /** A miss costs up to three round trips, so busy rows and statements that often miss pause. */
  #isPaused({ plan, lockKeys }: KeyedWrite<unknown>): boolean {
    const untilMs = this.#pausedRows.get(lockKeys)
    if (untilMs !== undefined && this.#clock.monotonic() < untilMs) return true
    const misses = this.#misses.get(plan)
    return misses !== undefined && misses.skips-- > 0
  }

  #noteAttempt({ plan, lockKeys }: KeyedWrite<unknown>, hasWritten: boolean): void {
    const earlierCost = this.#misses.get(plan)?.cost ?? 0
    const cost = Math.min(earlierCost + (hasWritten ? -1 : missCost), maxSkips + toleratedCost)
    if (cost > 0) this.#misses.set(plan, { cost, skips: hasWritten ? 0 : cost - toleratedCost })
    if (hasWritten) return
    if (this.#pausedRows.size >= maxPausedRows) this.#pausedRows.clear()
    this.#pausedRows.set(lockKeys, this.#clock.monotonic() + rowPauseMs)
  }

  /** @param release allows the commit. */
  async #write<Result>(
    environment: WriteEnvironment,
    write: KeyedWrite<Result>,
    branch: BranchKey,
    release: () => void,
  ): Promise<Result | undefined> {
    let result: Result | undefined
    try {
      result = await watchUndoLog(environment, 'write', () => write.run(branch))
    } catch (error) {
      if (write.isDefiniteFailure(error)) {
        release()
        await this.#withdraw(environment, branch)
      } else if (!(await this.#fence(environment, write, branch, release))) noteCommit()
      throw error
    }
    release()
    if (result !== undefined) noteCommit()
    return result
  }

  /**
   * Releases the commit and returns true if the write can never commit. That needs the withdrawal
   * too, because the commit of a branch would delete its marker.
   */
  async #fence(
    environment: WriteEnvironment,
    write: KeyedWrite<unknown>,
    branch: BranchKey,
    release: () => void,
  ): Promise<boolean> {
    const marking = succeeds(runOutside(() => write.fence(branch)))
    // The driver may report the error to the application before this attempt ends.
    const retry = async (): Promise<boolean> =>
      (await marking) || this.#fence(environment, write, branch, release)
    const pending = this.#pendingFences
    pending.set(branch.xid, [...(pending.get(branch.xid) ?? []), retry])
    for (const xid of pending.keys()) if (!this.isOffered(xid)) pending.delete(xid)
    const isFenced = (await marking) && (await this.#withdraw(environment, branch))
    if (isFenced) release()
    return isFenced
  }

  /** A branch that stays has no undo log, and merely keeps its lock until the transaction ends. */
  #withdraw({ resourceId }: WriteEnvironment, { xid, branchId }: BranchKey): Promise<boolean> {
    return succeeds(this.#host.withdrawBranch(xid, { branchId, resourceId }))
  }
}

/**
 * Registers without a wait. Returns undefined after a refusal, which does not concern a statement
 * that matches no row.
 */
async function register(
  { port, resourceId, readStamp }: WriteEnvironment,
  { xid, lockKeys, statement, changes }: KeyedWrite<unknown>,
): Promise<Long | undefined> {
  const registration = {
    xid,
    branchType: BranchType.AT,
    resourceId,
    lockKeys,
    lockWaitMs: 0,
    holdsRowLocks: false,
    statement,
    changes,
    stamp: await readStamp?.(),
  }
  try {
    return await port.registerBranch(registration)
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')) return undefined
    if (isSetteeError(error, 'SETTEE_TX_BRANCH_REFUSED')) return undefined
    throw error
  }
}

function succeeds(work: Promise<void>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  )
}
