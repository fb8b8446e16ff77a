/**
 * Checks the invariants of a run. It observes the coordinator's committed state, the responses that
 * clients receive, and the writes to databases. The first violation is kept.
 */
import type { CoordinatorState, Transaction } from '@settee/tx/internal'
import { GlobalStatus, nameOf, parseLockKeys } from '@settee/tx/internal/protocol'
import type { ReservationStatus, Row, SimulatedDatabase, UndoRow } from './database.ts'
import { removeConstraintLocks } from '@settee/tx/internal/resource'
import { constraintUseOf } from './constraint.ts'

export interface Violation {
  /** Which rule was broken. */
  readonly invariant: string
  readonly text: string
  readonly xid: string
}

export type Decision = 'commit' | 'rollback'
/** The state of a branch's writes: awaiting phase two, undone, or permanent. */
export type Effect = 'done' | 'undone' | 'kept'
export type Answer = 'committed' | 'rolledBack' | 'unknown'

interface KnownBranch {
  readonly branchId: number
  readonly resourceId: string
  readonly rows: readonly string[]
}

/** Everything that the monitor has observed about a transaction. */
export interface KnownTransaction {
  readonly xid: string
  status: GlobalStatus
  decision: Decision | undefined
  isFinished: boolean
  /** How many branches the coordinator had when it was last seen. */
  branchCount: number
  /** The engine may reverse the direction of a saga, so its decision is not final. */
  mayTurn: boolean
  /** Registrations that were acknowledged. */
  readonly branches: KnownBranch[]
  readonly endedBranches: Set<number>
  /** The state of each branch that has written, by database and branch id. */
  readonly effects: Map<string, Effect>
}

export class Monitor {
  violation: Violation | undefined
  readonly known: Map<string, KnownTransaction> = new Map()
  /** Transactions whose commit has met a branch that was not ready. */
  readonly vetoed: Set<string> = new Set()
  /** The reserved xids that applications have taken, with the simulated time of their timeout. */
  readonly reserved: Map<string, number> = new Map()
  readonly withdrawnBranches: Set<number> = new Set()
  readonly #active = new Set<string>()
  /** Transactions with an acknowledged branch on the row. */
  readonly #rowUsers = new Map<string, Set<string>>()
  readonly #begun = new Set<string>()

  fail(invariant: string, text: string, xid = ''): void {
    this.violation ??= { invariant, text, xid }
  }

  check(condition: boolean, invariant: string, text: string, xid = ''): void {
    if (!condition) this.fail(invariant, text, xid)
  }

  knownOf(xid: string): KnownTransaction {
    let known = this.known.get(xid)
    if (known === undefined) {
      known = {
        xid,
        status: GlobalStatus.UnKnown,
        decision: undefined,
        isFinished: false,
        branchCount: 0,
        mayTurn: false,
        branches: [],
        endedBranches: new Set(),
        effects: new Map(),
      }
      this.known.set(xid, known)
    }
    return known
  }

  // ---- responses to the application -------------------------------------------------------

  onReserved(xid: string, timesOutAtMs: number): void {
    this.reserved.set(xid, timesOutAtMs)
    this.knownOf(xid)
    this.#active.add(xid)
  }

  /** Whether a reservation may be all that the coordinator has of the transaction. */
  isOnlyReserved(xid: string): boolean {
    const { decision, branchCount } = this.knownOf(xid)
    return this.reserved.has(xid) && decision === undefined && branchCount === 0
  }

  onWithdrawing(xid: string, branchId: number): void {
    const { branches } = this.knownOf(xid)
    const index = branches.findIndex((branch) => branch.branchId === branchId)
    if (index !== -1) branches.splice(index, 1)
    this.withdrawnBranches.add(branchId)
  }

  onBegun(xid: string): void {
    this.check(!this.#begun.has(xid), 'xids are unique', `${xid} was given twice`, xid)
    this.#begun.add(xid)
    this.check(
      this.known.has(xid),
      'acknowledged changes are kept',
      `${xid}: begin is not durable`,
      xid,
    )
  }

  onRegistered(
    xid: string,
    branch: { branchId: number; resourceId: string; lockKeys: string },
  ): void {
    const { branchId, resourceId, lockKeys } = branch
    const rows = parseLockKeys(removeConstraintLocks(lockKeys)).flatMap(({ table, keys }) =>
      keys.map((key) => `${resourceId}/${table}:${key}`),
    )
    const known = this.knownOf(xid)
    known.branches.push({ branchId, resourceId, rows })
    for (const row of rows) this.#takeRow(known, row)
  }

  onAnswer(xid: string, answer: Answer): void {
    const { decision, mayTurn } = this.knownOf(xid)
    if (mayTurn || answer === 'unknown') return
    if (answer === 'rolledBack' && this.isOnlyReserved(xid)) return
    const wanted: Decision = answer === 'committed' ? 'commit' : 'rollback'
    this.check(
      decision === wanted,
      'the response matches the outcome',
      `the manager received ${answer}, the decision is ${decision ?? 'open'}`,
      xid,
    )
  }

  #takeRow(known: KnownTransaction, row: string): void {
    let users = this.#rowUsers.get(row)
    if (users === undefined) this.#rowUsers.set(row, (users = new Set()))
    for (const xid of users) {
      const other = this.knownOf(xid)
      if (other === known) continue
      if (this.#hasLeft(other, row)) users.delete(xid)
      else if (!this.#hasLeft(known, row)) {
        this.fail('one holder for a row', `${row} was given to ${known.xid} and ${xid}`, known.xid)
      }
    }
    users.add(known.xid)
  }

  /** The transaction needs the row no more: it commits, or its branches on it have ended. */
  #hasLeft(known: KnownTransaction, row: string): boolean {
    if (known.isFinished || known.decision === 'commit') return true
    return known.branches.every(
      ({ branchId, rows }) => known.endedBranches.has(branchId) || !rows.includes(row),
    )
  }

  // ---- the coordinator's state ------------------------------------------------------------

  /** Checks the committed state after it has changed. */
  observe(state: CoordinatorState): void {
    for (const transaction of state.transactions.values()) {
      this.#active.add(transaction.xid)
      this.#observeTransaction(transaction)
    }
    for (const xid of this.#active) {
      if (state.transactions.has(xid)) continue
      this.#observeFinished(state, xid)
      if (!this.isOnlyReserved(xid)) this.#active.delete(xid)
    }
  }

  /** After a restart, everything that was observed before must still exist unchanged. */
  observeRestart(state: CoordinatorState): void {
    for (const known of this.known.values()) {
      const { xid } = known
      const transaction = state.transactions.get(xid)
      if (transaction === undefined) {
        this.#observeFinished(state, xid)
        continue
      }
      const text = 'it had finished before the restart'
      this.check(!known.isFinished, 'nothing durable is lost', text, xid)
      for (const { branchId } of known.branches) {
        const isThere = transaction.branches.some((branch) => branch.branchId === branchId)
        this.check(isThere, 'acknowledged changes are kept', `branch ${branchId} is gone`, xid)
      }
      this.#observeTransaction(transaction)
    }
  }

  /** The history has it in full, or has forgotten all but its end. */
  #observeFinished(state: CoordinatorState, xid: string): void {
    const finished = state.finished(xid)
    if (finished !== undefined) {
      this.#observeTransaction(finished)
      this.#checkBranchEnds(finished)
      return
    }
    const end = state.endOf(xid)
    if (end === undefined && this.isOnlyReserved(xid)) return
    if (end === undefined) this.fail('nothing durable is lost', 'it has vanished', xid)
    else this.#decide(this.knownOf(xid), end.status)
  }

  /** Each branch has ended, and phase two has ended it at most once. */
  #checkBranchEnds({ xid, branches, timeline }: Transaction): void {
    for (const { branchId, isEnded } of branches) {
      const ends = timeline.filter(
        ({ kind, branchId: of }) =>
          of === branchId && (kind === 'branchCommitted' || kind === 'branchRolledBack'),
      )
      const text = `branch ${branchId} has ended ${ends.length} times`
      this.check(isEnded && ends.length <= 1, 'a branch ends once', text, xid)
    }
  }

  #observeTransaction(transaction: Transaction): void {
    const { xid, status, ending, beganAt, timeoutMs, branches } = transaction
    const known = this.knownOf(xid)
    known.mayTurn = transaction.name.startsWith('$Saga_')
    if (known.decision !== undefined && !known.mayTurn) {
      const text = `branch ${branches.length} came after the ${known.decision}`
      this.check(branches.length === known.branchCount, 'no late branch', text, xid)
    }
    known.branchCount = branches.length
    this.#decide(known, status)
    if (ending?.by === 'veto') this.vetoed.add(xid)
    const isLate = ending?.by === 'commit' && ending.at - beganAt > timeoutMs
    this.check(!isLate, 'no commit after the timeout', `ended at ${ending?.at}`, xid)
    for (const { branchId, isEnded } of branches) {
      if (isEnded) known.endedBranches.add(branchId)
      else if (known.endedBranches.has(branchId)) {
        this.fail('a branch ends once', `branch ${branchId} is open again`, xid)
      }
    }
  }

  #decide(known: KnownTransaction, status: GlobalStatus): void {
    const { xid } = known
    const decision = decisionOf(status)
    if (decision !== known.decision) {
      const name = nameOf(GlobalStatus, status)
      const text = `${known.decision} became ${decision ?? 'open'} (${name})`
      this.check(known.decision === undefined || known.mayTurn, 'a decision is final', text, xid)
      known.decision = decision
    }
    known.status = status
    known.isFinished ||= isOver(status)
    const isStuck =
      status === GlobalStatus.RollbackFailed ||
      status === GlobalStatus.TimeoutRollbackFailed ||
      status === GlobalStatus.CommitFailed
    this.check(!isStuck, 'phase two needs no operator', nameOf(GlobalStatus, status), xid)
  }

  /** Locks belong to transactions that need them, and each to a branch. */
  checkLocks(state: CoordinatorState): void {
    let count = 0
    for (const lock of state.locks) {
      count++
      const holder = state.transactions.get(lock.xid)
      if (holder === undefined) {
        this.fail('no lock outlives its transaction', `${lock.table}:${lock.key}`, lock.xid)
      } else if (decisionOf(holder.status) === 'commit') {
        this.fail('a commit frees its rows', `${lock.table}:${lock.key}`, lock.xid)
      }
    }
    const owned = [...state.transactions.values()].reduce(
      (sum, { branches }) => sum + branches.reduce((rows, { locks }) => rows + locks.length, 0),
      0,
    )
    this.check(owned === count, 'locks belong to branches', `${count} locked, ${owned} owned`)
  }

  // ---- what databases write ---------------------------------------------------------------

  /**
   * Checks the writes of a local transaction before it commits, and records the effects of
   * branches.
   */
  onCommit(database: SimulatedDatabase, writes: ReadonlyMap<string, Row | undefined>): void {
    for (const [key, row] of writes) {
      const old = database.rows.get(key)
      const xid = key.split('/')[1] as string
      if (row?.kind === 'undo' && !row.isRollbackMarker) this.#onPhaseOne(database, row)
      if (row?.kind === 'xa') this.knownOf(xid).effects.set(`${database.name}/${key}`, 'done')
      if (row?.kind === 'reservation') this.#onReservation(database, key, row.status)
      if (row !== undefined || old === undefined) continue
      if (old.kind === 'xa') {
        this.#onEffect(`${database.name}/${key}`, xid, writes.has('account/xa') ? 'kept' : 'undone')
      }
      if (old.kind !== 'undo' || old.isRollbackMarker) continue
      const isUndone = old.changes.some(({ account }) => writes.has(`account/${account}`))
      this.#onEffect(effectKey(database, old), xid, isUndone ? 'undone' : 'kept')
    }
  }

  /**
   * No transaction may write a row that another undecided transaction may still have to restore.
   */
  #onPhaseOne(database: SimulatedDatabase, row: UndoRow): void {
    this.knownOf(row.xid).effects.set(effectKey(database, row), 'done')
    const accounts = new Set(row.changes.map(({ account }) => account))
    for (const other of database.rows.values()) {
      if (other.kind !== 'undo' || other.isRollbackMarker || other.xid === row.xid) continue
      if (this.knownOf(other.xid).decision === 'commit') continue
      const breaksUndo = usesConstraint(row, 'await') && usesConstraint(other, 'hold')
      this.check(!breaksUndo, 'no constraint rejects an undo', `that of ${other.xid}`, row.xid)
      const shared = other.changes.find(({ account }) => accounts.has(account))
      if (shared === undefined) continue
      const text = `${shared.account} of ${database.name} belongs to ${other.xid} still`
      this.fail('no dirty write', text, row.xid)
    }
  }

  #onReservation(database: SimulatedDatabase, key: string, status: ReservationStatus): void {
    const xid = key.split('/')[1] as string
    const effect = `${database.name}/${key}`
    const before = this.knownOf(xid).effects.get(effect)
    const isInOrder = before === (status === 'tried' ? undefined : 'done')
    this.check(isInOrder, 'a branch ends once', `${effect} is ${status}, and was ${before}`, xid)
    if (status === 'tried') this.knownOf(xid).effects.set(effect, 'done')
    else this.#onEffect(effect, xid, status === 'confirmed' ? 'kept' : 'undone')
  }

  /** Phase two makes a branch's writes permanent or undoes them. */
  #onEffect(key: string, xid: string, effect: Effect): void {
    const { decision, effects } = this.knownOf(xid)
    effects.set(key, effect)
    const wanted: Decision = effect === 'undone' ? 'rollback' : 'commit'
    const text = `${key} is ${effect}, the decision is ${decision ?? 'open'}`
    this.check(decision === wanted, 'phase two follows the decision', text, xid)
  }
}

function usesConstraint({ changes }: UndoRow, use: 'hold' | 'await'): boolean {
  return changes.some(({ before, after }) => constraintUseOf(after - before) === use)
}

function effectKey(database: SimulatedDatabase, row: UndoRow): string {
  return `${database.name}/${row.branchId}`
}

export function decisionOf(status: GlobalStatus): Decision | undefined {
  switch (status) {
    case GlobalStatus.Committing:
    case GlobalStatus.CommitRetrying:
    case GlobalStatus.AsyncCommitting:
    case GlobalStatus.Committed:
    case GlobalStatus.CommitFailed:
      return 'commit'
    case GlobalStatus.Begin:
    case GlobalStatus.UnKnown:
      return undefined
    default:
      return 'rollback'
  }
}

function isOver(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.Committed ||
    status === GlobalStatus.Rollbacked ||
    status === GlobalStatus.TimeoutRollbacked ||
    status === GlobalStatus.Finished
  )
}
