/**
 * The coordinator's durable state: unfinished transactions, a bounded history of finished
 * transactions, the outcomes of older transactions, and the lock table. Only the transitions in
 * this folder change the state; the shell and the read model only read it.
 */
import type { TimelineKind } from '../api.ts'
import { DisplacedIds, hashName, Queue } from '@settee/kit/internal'
import type { GlobalStatus } from '../protocol/status.ts'
import { Claims } from './claims.ts'
import { resolveLimits, type CoordinatorLimits, type CoordinatorOptions } from './limits.ts'
import { LockTable } from './lock-table.ts'
import { Reservations } from './reservations.ts'
import { appendEntry } from './timeline.ts'
import { applicationOf, type Branch, type EndRecord, type Transaction } from './transaction.ts'
import { UndoneChanges } from './undone-changes.ts'

const vetoFlag = 256

export class CoordinatorState {
  readonly limits: CoordinatorLimits
  /** Unfinished transactions by xid: begun, in phase two, or failed and waiting for an operator. */
  readonly transactions: Map<string, Transaction> = new Map()
  readonly locks: LockTable = new LockTable()
  readonly undoneChanges: UndoneChanges = new UndoneChanges()
  readonly claims: Claims = new Claims()
  readonly reservations: Reservations = new Reservations()
  /** The open branches whose applicationData exceeds `maxApplicationDataLength`, by id. */
  readonly largeContexts: Map<number, { application: string; sizeBytes: number }> = new Map()
  /** The highest transaction or branch id issued so far, including those of refused requests. */
  lastId = 0
  /** Counted since the journal began. */
  committedTotal = 0
  /** Counted since the journal began. */
  rolledBackTotal = 0
  /** Called in the middle of the command that finishes a transaction. It must change nothing. */
  onFinished: ((transaction: Transaction) => void) | undefined
  /** When each transaction id was erased, oldest first, for the archives of nodes that were away. */
  readonly erasures: Map<string, number> = new Map()
  /** Like `onFinished`, for an erasure. */
  onErased: ((erasure: { subject: string; at: number }) => void) | undefined
  readonly #history = new Map<string, Transaction>()
  readonly #historyOrder = new Queue<string>()
  readonly #ends = new Map<string, EndRecord>()
  readonly #endOrder = new Queue<string>()
  /**
   * A resolved branch may leave an undo log or a prepared XA branch, whose resource manager queries
   * the outcome much later. These outcomes are kept separately, so that ordinary traffic does not
   * evict them.
   */
  readonly #resolvedEnds = new Map<string, EndRecord>()
  /** The status of each outcome that has left `#ends`, plus {@link vetoFlag}. */
  readonly #displacedEnds = new DisplacedIds()
  readonly #hash = new Int32Array(3)
  /** Indexed by status. */
  readonly #countByStatus: number[] = []

  constructor(options: CoordinatorOptions = {}) {
    this.limits = resolveLimits(options)
  }

  get historySize(): number {
    return this.#history.size
  }

  /** A finished transaction that is still remembered. */
  finished(xid: string): Transaction | undefined {
    return this.#history.get(xid)
  }

  /** Finished transactions, in the order in which they finished. */
  history(): Iterable<Transaction> {
    return this.#history.values()
  }

  /** How a finished transaction ended; remembered for longer than the transaction itself. */
  endOf(xid: string): EndRecord | undefined {
    return this.recentEndOf(xid) ?? this.#findDisplacedEnd(xid)
  }

  /** Like {@link endOf}, but only among the fixed number of outcomes that have all their fields. */
  recentEndOf(xid: string): EndRecord | undefined {
    return this.#history.get(xid) ?? this.#ends.get(xid) ?? this.#resolvedEnds.get(xid)
  }

  /** Returns how many outcomes are remembered only because they are not old enough. */
  countDisplacedEnds(now: number): number {
    return this.#displacedEnds.countAt(now)
  }

  saveDisplacedEnds(): Uint8Array[] {
    return this.#displacedEnds.save()
  }

  restoreDisplacedEnds(blocks: readonly Uint8Array[]): void {
    this.#displacedEnds.restore(blocks)
  }

  /** The outcomes of transactions that have left the history, oldest first. */
  *ends(): Iterable<EndRecord> {
    yield* this.#resolvedEnds.values()
    yield* this.#ends.values()
  }

  /** How many unfinished transactions have the status. */
  countOf(status: GlobalStatus): number {
    return this.#countByStatus[status] ?? 0
  }

  add(transaction: Transaction): void {
    this.transactions.set(transaction.xid, transaction)
    this.#adjustCount(transaction.status, 1)
    if (transaction.claim !== undefined) this.claims.open(transaction)
    for (const branch of transaction.branches) this.countContext(branch)
  }

  countContext(branch: Branch): void {
    if (branch.applicationData.length <= this.limits.maxApplicationDataLength) return
    const sizeBytes = Buffer.byteLength(branch.applicationData)
    this.largeContexts.set(branch.branchId, { application: applicationOf(branch), sizeBytes })
  }

  /** @param applicationData must not exceed `maxApplicationDataLength`. */
  replaceContext(branch: Branch, applicationData: string): void {
    if (this.largeContexts.size > 0) this.largeContexts.delete(branch.branchId)
    branch.applicationData = applicationData
  }

  setStatus(transaction: Transaction, status: GlobalStatus): void {
    this.#adjustCount(transaction.status, -1)
    transaction.status = status
    this.#adjustCount(status, 1)
  }

  /** Moves a transaction to the history. A full history evicts its oldest transaction. */
  archive(transaction: Transaction): void {
    this.transactions.delete(transaction.xid)
    this.#adjustCount(transaction.status, -1)
    this.claims.finish(transaction)
    this.remember(transaction)
    this.onFinished?.(transaction)
  }

  /** Puts a finished transaction at the end of the history. */
  remember(transaction: Transaction): void {
    this.#history.set(transaction.xid, transaction)
    this.#historyOrder.push(transaction.xid)
    while (this.#historyOrder.length > this.limits.maxFinishedTransactions) {
      const oldestXid = this.#historyOrder.shift() as string
      this.rememberEnd(this.#history.get(oldestXid) as Transaction, transaction.endedAt ?? 0)
      this.#history.delete(oldestXid)
    }
  }

  /** Remembers an outcome. At the limit, the oldest one is reduced to its status. */
  rememberEnd(end: EndRecord, now = end.endedAt ?? 0): void {
    const { xid, applicationId, timeoutMs, beganAt, status, ending, endedAt } = end
    const record = { xid, applicationId, timeoutMs, beganAt, status, ending, endedAt }
    if (end.isResolved === true) {
      const resolvedEnds = this.#resolvedEnds.set(xid, { ...record, isResolved: true })
      if (resolvedEnds.size > this.limits.maxRememberedEnds)
        resolvedEnds.delete(resolvedEnds.keys().next().value!)
      return
    }
    this.#ends.set(xid, record)
    this.#endOrder.push(xid)
    while (this.#endOrder.length > this.limits.maxRememberedEnds) {
      const oldest = this.#ends.get(this.#endOrder.shift() as string)!
      this.#ends.delete(oldest.xid)
      this.#displacedEnds.advance(now)
      const flag = oldest.ending?.by === 'veto' ? vetoFlag : 0
      this.#displacedEnds.add(hashName(oldest.xid, this.#hash), oldest.status + flag)
    }
  }

  /** Adds a timeline entry. Pass `status` if the entry changed it. */
  note(
    transaction: Transaction,
    kind: TimelineKind,
    entry: { at: number; branchId?: number; status?: GlobalStatus; reason?: string },
  ): void {
    const { at, branchId = null, status = null, reason = '' } = entry
    appendEntry(
      transaction.timeline,
      { at, kind, branchId, status, reason: this.clip(reason) },
      this.limits.maxTimelineEntries,
    )
  }

  /** Truncates a reason or error text to `maxReasonLength`. */
  clip(text: string): string {
    const { maxReasonLength } = this.limits
    return text.length <= maxReasonLength ? text : `${text.slice(0, maxReasonLength)}…`
  }

  clear(): void {
    this.transactions.clear()
    this.locks.clear()
    this.largeContexts.clear()
    this.undoneChanges.reset({ endedAt: 0, lastId: 0 })
    this.reservations.blocks = []
    this.claims.restore([], [])
    this.lastId = 0
    this.committedTotal = 0
    this.rolledBackTotal = 0
    this.erasures.clear()
    this.#history.clear()
    this.#historyOrder.clear()
    this.#ends.clear()
    this.#endOrder.clear()
    this.#resolvedEnds.clear()
    this.#displacedEnds.restore([])
    this.#countByStatus.length = 0
  }

  /** The times of the result are 0. */
  #findDisplacedEnd(xid: string): EndRecord | undefined {
    const value = this.#displacedEnds.get(hashName(xid, this.#hash))
    if (value === undefined) return undefined
    const status = (value % vetoFlag) as GlobalStatus
    const reason = 'a branch did not report success'
    const ending = value < vetoFlag ? null : ({ by: 'veto', at: 0, reason } as const)
    return { xid, applicationId: '', timeoutMs: 0, beganAt: 0, status, ending, endedAt: 0 }
  }

  #adjustCount(status: GlobalStatus, delta: number): void {
    this.#countByStatus[status] = this.countOf(status) + delta
  }
}
