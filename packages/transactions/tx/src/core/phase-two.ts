/**
 * Schedules phase two: which branch is called next, and when. Pure and not persisted: it is rebuilt
 * from the state after recovery, and all durable changes go through commands.
 *
 *     effects of a command ─► handle ─► takeCalls ─► (shell sends) ─► branchesEnded ─► effects …
 *                                 └──► takeTimeouts ─► timeOut command
 *
 * Each branch has at most one call in flight. The AT commits of a transaction run concurrently, and
 * so do the commits of Settee's XA branches. All other calls run one by one, in registration order
 * for a commit and in reverse for a rollback. A failed attempt is retried with backoff, or
 * immediately when a resource manager for its resource connects. An index finds the next due work
 * without a scan.
 *
 * A failing resource opens a circuit breaker, which never holds back a first attempt
 * (circuit-breaker.ts). Under load, the AT commits of many transactions are batched
 * (commit-batch.ts). Branches with an order key wait for those of earlier commits
 * (commit-order.ts).
 */
import {
  backoffOption,
  checkOptionNames,
  countRange,
  durationOrZeroRange,
  numberOption,
  type BackoffOptions,
  type OptionNames,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { encodeRepair } from '../protocol/repair.ts'
import { BranchStatus, BranchType, GlobalStatus, nameOf } from '../protocol/status.ts'
import type { BranchOptions } from './application-data.ts'
import type { BranchOutcome } from './commands.ts'
import { CommitBatch, defaultCleanUpPeriodMs } from './commit-batch.ts'
import { CommitOrder } from './commit-order.ts'
import { pendingWork } from './coordinator.ts'
import { DueIndex } from './due-index.ts'
import { LaneBacklog, laneOf } from './lanes.ts'
import {
  jitteredBackoffMs,
  CircuitBreakers,
  type AttemptKind,
  type BreakerAttempt,
  type CircuitBreaker,
  type CircuitBreakerOptions,
} from './circuit-breaker.ts'
import type { Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import {
  findBranch,
  isCommitting,
  isRollingBack,
  needsPhaseTwo,
  type Branch,
  type Transaction,
} from './transaction.ts'

/** One call to a resource manager. */
export interface BranchCall {
  readonly xid: string
  /** -1 for the call that ends a saga. */
  readonly branchId: number
  readonly direction: 'commit' | 'rollback'
  readonly branchType: BranchType
  readonly resourceId: string
  readonly clientId: string
  readonly applicationData: string
  readonly marks: BranchOptions
}

export interface PhaseTwoOptions extends CircuitBreakerOptions {
  /** Delay before the second attempt and its upper limit, in ms. Default 1,000 and 60,000. */
  readonly retry?: BackoffOptions
  /** The maximum number of calls in flight. Default 10,000. */
  readonly maxCallsInFlight?: number
  /**
   * Committed branches that may wait in one lane; a large branch counts once per 4 KiB. Default
   * 25,000.
   */
  readonly maxUnconfirmedPerLane?: number
  /**
   * The longest delay before the undo logs of a committed transaction are deleted together with
   * others, in ms; 0 means no delay. Default 1,000.
   */
  readonly cleanUpPeriodMs?: number
}

const optionNames: OptionNames<PhaseTwoOptions> = {
  retry: true,
  maxCallsInFlight: true,
  maxUnconfirmedPerLane: true,
  cleanUpPeriodMs: true,
  maxCallsInFlightPerResource: true,
  failureThreshold: true,
  probe: true,
}

/** A branch that is being called, or that waits for its next attempt. */
interface Attempt extends BreakerAttempt {
  readonly xid: string
  readonly branchId: number
  readonly branch: Branch
  isInFlight: boolean
  /**
   * A resource manager has connected since the call was made, so a failure is retried without
   * delay.
   */
  skipsBackoff: boolean
  readonly breaker: CircuitBreaker<Attempt>
}

/**
 * A single failure may be transient, so the breaker holds a branch back only after its second
 * failure.
 */
const failuresBeforeHold = 2

export class PhaseTwo {
  readonly order = new CommitOrder()
  readonly lanes: LaneBacklog
  /** If it returns false, the calls of the transaction wait for {@link wake}. */
  mayCall: (transaction: Transaction) => boolean = () => true
  readonly #delayedTransactions = new WeakSet<Transaction>()
  readonly #state: CoordinatorState
  readonly #retryBackoff: BackoffOptions
  readonly #maxCallsInFlight: number
  /** Transactions that may have a call to make, the oldest first. */
  readonly #readyXids = new Set<string>()
  /** By xid and branch id; a branch without an attempt may be called. */
  readonly #attempts = new Map<string, Map<number, Attempt>>()
  readonly #breakers: CircuitBreakers<Attempt>
  readonly #retries = new DueIndex<Attempt>()
  readonly #timeouts = new DueIndex<string>()
  readonly #commitBatch: CommitBatch
  /** Branches whose next attempt bypasses an open breaker. */
  readonly #bypassingBranches = new WeakSet<Branch>()
  readonly #suspendedXids = new Set<string>()
  #inFlightCount = 0

  /** Throws SETTEE_TX_BAD_OPTION. */
  constructor(state: CoordinatorState, options: PhaseTwoOptions = {}) {
    this.#state = state
    checkOptionNames('phaseTwo', options, optionNames, badOption)
    this.#breakers = new CircuitBreakers(options)
    this.lanes = new LaneBacklog(
      numberOption(
        'phaseTwo.maxUnconfirmedPerLane',
        options.maxUnconfirmedPerLane,
        25_000,
        countRange,
        badOption,
      ),
    )
    this.#commitBatch = new CommitBatch(
      numberOption(
        'phaseTwo.cleanUpPeriodMs',
        options.cleanUpPeriodMs,
        defaultCleanUpPeriodMs,
        durationOrZeroRange,
        badOption,
      ),
    )
    const retry = { minMs: 1_000, maxMs: 60_000 }
    this.#retryBackoff = backoffOption('phaseTwo.retry', options.retry, retry, badOption)
    this.#maxCallsInFlight = numberOption(
      'phaseTwo.maxCallsInFlight',
      options.maxCallsInFlight,
      10_000,
      countRange,
      badOption,
    )
  }

  /**
   * Resumes pending work: restarts the timeouts, and makes the transactions in phase two due
   * immediately.
   */
  recover(): void {
    const { timeouts, ending } = pendingWork(this.#state)
    for (const { xid, timesOutAt } of timeouts) this.#timeouts.set(xid, timesOutAt)
    for (const xid of ending) this.#readyXids.add(xid)
    this.order.recover(this.#state.transactions.values())
    for (const transaction of this.#state.transactions.values()) this.lanes.join(transaction)
  }

  /**
   * Processes the effects of a command.
   *
   * @param now wall time in ms.
   */
  handle(effects: readonly Effect[], now: number): void {
    for (const effect of effects) {
      if (effect.kind === 'begun') this.#timeouts.set(effect.xid, effect.timesOutAt)
      else if (effect.kind === 'drive') this.#onDrive(effect.xid, now)
      else if (effect.kind === 'settled') this.#onSettled(effect.xid)
      else if (effect.kind === 'attempted') this.#onAttempted(effect, now)
      else if (effect.kind === 'resolved') this.#onResolved(effect.xid, effect.branchId)
      if (effect.kind === 'drive' || effect.kind === 'settled' || effect.kind === 'resolved')
        this.order.advance(effect.xid, this.#readyXids)
    }
  }

  /** The time in ms at which work is next due: 0 for now, Infinity for never. */
  get nextDueAt(): number {
    if (this.#readyXids.size > 0 && this.#inFlightCount < this.#maxCallsInFlight) return 0
    return Math.min(
      this.#retries.nextDueAt,
      this.#timeouts.nextDueAt,
      this.#breakers.nextDueAt,
      this.#commitBatch.nextDueAt,
    )
  }

  /** Calls to make now; each is in flight until its outcome comes back as a command. */
  takeCalls(now: number): BranchCall[] {
    // Handle the breakers first. Otherwise a breaker whose branches are all about to be retried
    // would look idle and be dropped.
    for (const attempt of this.#breakers.takeDue(now)) this.#admit(attempt)
    for (const attempt of this.#retries.takeAllDue(now)) this.#retryNow(attempt)
    for (const xid of this.#commitBatch.takeDue(now)) this.#readyXids.add(xid)
    const calls: BranchCall[] = []
    for (const xid of this.#readyXids) {
      if (this.#inFlightCount >= this.#maxCallsInFlight) break
      const transaction = this.#state.transactions.get(xid)
      const isDone = transaction === undefined || this.#takeCallsOf(transaction, calls, now)
      if (isDone) this.#readyXids.delete(xid)
    }
    return calls
  }

  /**
   * Returns the transactions past their timeout. The caller proposes a timeOut command for each.
   */
  takeTimeouts(now: number): string[] {
    return this.#timeouts.takeAllDue(now)
  }

  /**
   * Called when the journal was too busy for the timeOut command. Makes the timeout due again at
   * `untilMs`.
   */
  postponeTimeout(xid: string, untilMs: number): void {
    this.#timeouts.set(xid, untilMs)
  }

  /**
   * A resource manager for `resourceId` has connected: its waiting branches are retried
   * immediately.
   */
  resourceAvailable(resourceId: string, now: number): void {
    for (const breaker of this.#breakers.forResource(resourceId)) {
      for (const attempt of breaker.attempts) attempt.skipsBackoff ||= attempt.isInFlight
      for (const attempt of this.#breakers.onConnected(breaker, now)) this.#admit(attempt)
    }
  }

  /** Makes the batched AT commits due now. It is optional only because this type is released. */
  releaseBatch?(): void {
    this.#commitBatch.release()
  }

  /** An operator's retry: the branches of `xid` wait neither for their delay nor for a breaker. */
  retryImmediately(xid: string): void {
    for (const attempt of this.#attempts.get(xid)?.values() ?? []) {
      if (attempt.isInFlight) attempt.skipsBackoff = true
      else this.#admit(attempt)
    }
  }

  /** No call for `xid` begins until {@link unsuspend}: one of its branches is being resolved. */
  suspend(xid: string): void {
    this.#suspendedXids.add(xid)
  }

  unsuspend(xid: string): void {
    this.#suspendedXids.delete(xid)
    this.wake(xid)
  }

  wake(xid: string): void {
    this.#readyXids.add(xid)
  }

  /** Wall time in ms of the next attempt of a branch; null when none is scheduled. */
  nextAttemptAt(xid: string, branchId: number): number | null {
    const attempt = this.#attempts.get(xid)?.get(branchId)
    if (attempt === undefined || attempt.isInFlight) return null
    return this.#retries.dueAt(attempt) ?? attempt.breaker.nextProbeAt
  }

  /** The time in ms at which the branch's circuit breaker opened; null if it is closed. */
  breakerOpenSince(xid: string, branchId: number): number | null {
    return this.#attempts.get(xid)?.get(branchId)?.breaker.openSince ?? null
  }

  /**
   * Whether a commit is delayed by failures of other transactions. If so, its transaction manager
   * need not wait for phase two.
   */
  isDelayedByOthers(xid: string): boolean {
    const transaction = this.#state.transactions.get(xid)
    return transaction !== undefined && this.#delayedTransactions.has(transaction)
  }

  #onSettled(xid: string): void {
    this.#timeouts.delete(xid)
    if (!this.#state.transactions.has(xid)) this.lanes.leave(xid)
  }

  #enqueue(transaction: Transaction): void {
    this.order.join(transaction)
    this.lanes.join(transaction)
    const nextBranch =
      transaction.status === GlobalStatus.Committing && nextBranches(transaction)[0]
    const isBreakerOpen =
      nextBranch && laneOf(nextBranch) !== undefined && this.#breakers.isOpenFor(nextBranch)
    if (isBreakerOpen || this.order.isDelayedByOthers(transaction.xid, this.#delayedTransactions))
      this.#delayedTransactions.add(transaction)
  }

  #onDrive(xid: string, now: number): void {
    this.#timeouts.delete(xid)
    const transaction = this.#state.transactions.get(xid)
    if (transaction !== undefined) this.#enqueue(transaction)
    const isAsyncCommit = transaction?.status === GlobalStatus.AsyncCommitting
    if (!isAsyncCommit || !this.#commitBatch.keep(xid, now)) this.#readyXids.add(xid)
  }

  /**
   * Adds the transaction's due calls to `calls`. Returns false if the limit of calls in flight was
   * reached first.
   */
  #takeCallsOf(transaction: Transaction, calls: BranchCall[], now: number): boolean {
    const { xid } = transaction
    if (this.#suspendedXids.size > 0 && this.#suspendedXids.has(xid)) return true
    if (!this.mayCall(transaction)) return true
    for (const branch of nextBranches(transaction)) {
      if (this.order.findAhead(xid, branch) !== undefined) continue
      const { branchId } = branch
      let attempts = this.#attempts.get(xid)
      if (attempts?.has(branchId) === true) continue
      if (this.#inFlightCount >= this.#maxCallsInFlight) return false
      if (attempts === undefined) this.#attempts.set(xid, (attempts = new Map()))
      const breaker = this.#breakers.breakerFor(branch, isCommitting(transaction.status))
      const attempt = { xid, branchId, branch, isInFlight: false, skipsBackoff: false, breaker }
      attempts.set(branchId, attempt)
      breaker.attempts.add(attempt)
      if (!this.#breakers.enter(breaker, attempt, this.#takeAttemptKind(branch), now)) continue
      attempt.isInFlight = true
      this.#inFlightCount++
      calls.push(buildCall(transaction, branch))
    }
    return true
  }

  #takeAttemptKind(branch: Branch): AttemptKind {
    if (branch.failureCount === 0) return 'first'
    const isAdmitted = this.#bypassingBranches.delete(branch)
    return isAdmitted || branch.failureCount < failuresBeforeHold ? 'urgent' : 'retry'
  }

  /** If a call of the branch is in flight, its attempt is removed later, when the call returns. */
  #onResolved(xid: string, branchId: number): void {
    this.lanes.leave(xid, branchId)
    const attempt = this.#attempts.get(xid)?.get(branchId)
    if (attempt === undefined || attempt.isInFlight) return
    this.#retries.delete(attempt)
    this.#forget(attempt)
  }

  #onAttempted(effect: Extract<Effect, { kind: 'attempted' }>, now: number): void {
    const { xid, branchId, willRetry } = effect
    if (!willRetry) this.lanes.leave(xid, branchId)
    const attempt = this.#attempts.get(xid)?.get(branchId)
    if (attempt === undefined || !attempt.isInFlight) return
    attempt.isInFlight = false
    this.#inFlightCount--
    const transaction = this.#state.transactions.get(xid)
    const branch = transaction && findBranch(transaction, branchId)
    for (const nextAttempt of this.#breakers.leave(attempt.breaker, attempt, {
      isOk: !willRetry,
      now,
    })) {
      if (nextAttempt !== attempt) this.#admit(nextAttempt)
    }
    if (!willRetry || branch === undefined) {
      this.#forget(attempt)
      return
    }
    if (attempt.skipsBackoff) {
      this.#admit(attempt)
      return
    }
    this.#retries.set(attempt, now + retryDelayMs(branch, xid, this.#retryBackoff))
  }

  #admit(attempt: Attempt): void {
    if (attempt.branch.failureCount > 0) this.#bypassingBranches.add(attempt.branch)
    this.#retryNow(attempt)
  }

  /** Ends the wait: the branch may be called again if it is still open. */
  #retryNow(attempt: Attempt): void {
    this.#retries.delete(attempt)
    this.#forget(attempt)
    this.#readyXids.add(attempt.xid)
  }

  #forget(attempt: Attempt): void {
    const { xid, branchId, breaker } = attempt
    const attempts = this.#attempts.get(xid)
    attempts?.delete(branchId)
    if (attempts?.size === 0) this.#attempts.delete(xid)
    this.#breakers.forget(breaker, attempt)
  }
}

/**
 * The jitter is derived from the branch and the attempt number, so it is the same at every replay.
 */
function retryDelayMs(branch: Branch, xid: string, retry: BackoffOptions): number {
  const failures = Math.max(branch.failureCount, 1)
  return jitteredBackoffMs(`${xid}/${branch.branchId}`, failures, retry)
}

/** The branches that may be called now, in order, whether or not a call is in flight. */
export function nextBranches(transaction: Transaction): readonly Branch[] {
  const { status, branches, sagaCall } = transaction
  if (isCommitting(status)) {
    if (sagaCall !== null) return [sagaCall]
    const openBranches = branches.filter(needsPhaseTwo)
    const firstNonAtBranch = openBranches.find((branch) => branch.type !== BranchType.AT)
    if (firstNonAtBranch === undefined) return openBranches
    // Only a branch with a proof row can be committed again if another branch fails the transaction.
    return openBranches.filter((one) => one === firstNonAtBranch || one.xa?.hasProof === true)
  }
  if (!isRollingBack(status)) return []
  if (sagaCall !== null) return [sagaCall]
  const lastOpenBranch = branches.findLast(needsPhaseTwo)
  return lastOpenBranch === undefined ? [] : [lastOpenBranch]
}

function buildCall(transaction: Transaction, branch: Branch): BranchCall {
  return {
    xid: transaction.xid,
    branchId: branch.branchId,
    direction: isCommitting(transaction.status) ? 'commit' : 'rollback',
    branchType: branch.type,
    resourceId: branch.resourceId,
    clientId: branch.clientId,
    applicationData: applicationDataFor(transaction, branch),
    marks: branch.marks,
  }
}

function applicationDataFor(transaction: Transaction, branch: Branch): string {
  if (branch === transaction.sagaCall) return nameOf(GlobalStatus, transaction.status)
  const { repair, applicationData } = branch
  return repair === null ? applicationData : encodeRepair(repair.choice, repair.digest ?? '')
}

/**
 * Returns the outcome of a call that is unnecessary: the rollback of a branch that has no cancel.
 * Making the call would keep the rows of earlier branches locked while the branch's process is
 * down.
 */
export function findOutcomeWithoutCall(call: BranchCall): BranchOutcome | undefined {
  const { xid, branchId, direction, marks } = call
  if (direction === 'commit' || marks.hasCancel !== false) return undefined
  return { xid, branchId, status: BranchStatus.PhaseTwo_Rollbacked, error: '' }
}

/** The outcome of a call that failed: not connected, timed out, or an error response. */
export function failedOutcome(call: BranchCall, error: string): BranchOutcome {
  const status =
    call.direction === 'commit'
      ? BranchStatus.PhaseTwo_CommitFailed_Retryable
      : BranchStatus.PhaseTwo_RollbackFailed_Retryable
  return { xid: call.xid, branchId: call.branchId, status, error }
}
