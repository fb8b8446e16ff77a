/**
 * The admin views of the coordinator: lists, details and counts. They are pure functions of the
 * state and of the {@link RetrySchedule}. The shapes are those of the HTTP API: times in ms, ids as
 * decimal strings, statuses by name.
 */
import { describeLockTable } from '../protocol/constraint-lock.ts'
import { MinHeap } from '@settee/kit/internal'
import type {
  Branch as BranchView,
  TimelineEntry as TimelineView,
  TransactionCounts,
  TransactionDetail,
  TransactionPage,
  TransactionState,
  TransactionSummary,
} from '../api.ts'
import { BranchStatus, BranchType, GlobalStatus, nameOf } from '../protocol/status.ts'
import { splitName } from '../protocol/transaction-name.ts'
import { readDirtyRows } from './dirty-rows.ts'
import type { CommitOrder } from './commit-order.ts'
import { nextBranches } from './phase-two.ts'
import { isRepairable } from './repair.ts'
import type { CoordinatorState } from './state.ts'
import type { TimelineEntry } from './timeline.ts'
import {
  applicationOf,
  isFailed,
  isRetrying,
  lockCountOf,
  splitClientId,
  type Branch,
  type Transaction,
} from './transaction.ts'
import { viewXa } from './xa-outcome.ts'

export interface TransactionQuery {
  readonly state?: TransactionState | undefined
  /** A part of the xid, the name or the application. */
  readonly text?: string
  /** Matches only this exact xid or business key. */
  readonly belongsTo?: string
  /** `name`, `application` and `key` match only whole values. */
  readonly name?: string | undefined
  readonly application?: string | undefined
  readonly key?: string | undefined
  /** Matches only if an open branch at this resource has failed. */
  readonly failingAt?: string | undefined
  /** Omits transactions that finished before this time, in ms. */
  readonly since?: number
  /** Omits transactions that began at or after this time, in ms. */
  readonly until?: number
  /** Default 50, at most 500. */
  readonly limit?: number
  /** The `next` value of the previous page. */
  readonly before?: string | undefined
}

/** The retry times of phase two; implemented by {@link PhaseTwo}. */
export interface RetrySchedule {
  readonly order?: Pick<CommitOrder, 'findAhead' | 'isDelayedByOthers'>
  nextAttemptAt(xid: string, branchId: number): number | null
  /** The time in ms at which the branch's circuit breaker opened; null if it is closed. */
  breakerOpenSince(xid: string, branchId: number): number | null
}

const noSchedule: RetrySchedule = { nextAttemptAt: () => null, breakerOpenSince: () => null }

const defaultPageSize = 50
const maxPageSize = 500

/** Returns a page of transactions, newest first, including finished transactions. */
export function listTransactions(
  state: CoordinatorState,
  query: TransactionQuery = {},
  schedule: RetrySchedule = noSchedule,
): TransactionPage {
  const limit = Math.min(Math.max(query.limit ?? defaultPageSize, 1), maxPageSize)
  const youngest = selectTransactions(state, query, limit + 1)
  const page = youngest.slice(0, limit)
  return {
    items: page.map((transaction) => summarize(transaction, schedule)),
    next: youngest.length > limit ? String((page.at(-1) as Transaction).transactionId) : null,
    historyLimit: state.limits.maxFinishedTransactions,
  }
}

/** Returns the youngest `count` matching transactions, newest first. */
export function selectTransactions(
  state: CoordinatorState,
  query: TransactionQuery,
  count: number,
): Transaction[] {
  // A heap of the youngest transactions so far, so that one pass is enough for any number of them.
  const youngestHeap = new MinHeap<Transaction>()
  for (const source of [state.transactions.values(), state.history()]) {
    for (const transaction of source) {
      if (!matches(transaction, query)) continue
      youngestHeap.push(transaction.transactionId, transaction)
      if (youngestHeap.length > count) youngestHeap.pop()
    }
  }
  const oldestFirst: Transaction[] = []
  for (let one = youngestHeap.pop(); one !== undefined; one = youngestHeap.pop())
    oldestFirst.push(one)
  return oldestFirst.reverse()
}

/** The details of one transaction; null if it is unknown or no longer in the history. */
export function describeTransaction(
  state: CoordinatorState,
  xid: string,
  schedule: RetrySchedule,
): TransactionDetail | null {
  const transaction = state.transactions.get(xid) ?? state.finished(xid)
  return transaction === undefined ? null : viewTransaction(transaction, schedule)
}

export function viewTransaction(
  transaction: Transaction,
  schedule: RetrySchedule,
): TransactionDetail {
  return {
    ...summarize(transaction, schedule),
    branches: transaction.branches.map((_, index) => viewBranch(transaction, index, schedule)),
    locks: transaction.branches.flatMap((branch) =>
      branch.locks.map(({ resourceId, table, key, branchId, since }) => ({
        resourceId,
        table: describeLockTable(table),
        key,
        branchId: String(branchId),
        since,
      })),
    ),
    timeline: transaction.timeline.map((entry) => viewEntry(transaction, entry)),
  }
}

function viewEntry(transaction: Transaction, entry: TimelineEntry): TimelineView {
  const { at, kind, branchId, status, reason } = entry
  // Only a branch that an operator has resolved ends with a reason.
  const isResolved = (kind === 'branchCommitted' || kind === 'branchRolledBack') && reason !== ''
  return {
    at,
    kind: isResolved ? 'branchResolved' : kind,
    branchId: branchId === null ? null : String(branchId),
    actor: isResolved ? 'coordinator' : actorOf(transaction, entry),
    status: status === null ? null : nameOf(GlobalStatus, status),
    reason,
  }
}

/**
 * The actor of an entry: the transaction manager, the branch's resource manager, or the
 * coordinator.
 */
function actorOf(transaction: Transaction, { kind, branchId }: TimelineEntry): string {
  switch (kind) {
    case 'begun':
    case 'commitRequested':
    case 'rollbackRequested':
      return transaction.applicationId
    case 'branchRegistered':
    case 'branchReported':
    case 'branchCommitted':
    case 'branchRolledBack':
    case 'branchFailed': {
      const branch = transaction.branches.find((one) => one.branchId === branchId)
      return branch ? splitClientId(branch.clientId).processId : transaction.applicationId
    }
    default:
      return 'coordinator'
  }
}

/**
 * Counts for the overview.
 *
 * @param since the totals when this process started; the state's totals cover the whole journal.
 */
export function countTransactions(
  state: CoordinatorState,
  lockWaiterCount: number,
  since: { readonly committedTotal: number; readonly rolledBackTotal: number },
): TransactionCounts {
  let retryingCount = 0
  let failedCount = 0
  for (const status of Object.values(GlobalStatus)) {
    if (isRetrying(status)) retryingCount += state.countOf(status)
    else if (isFailed(status)) failedCount += state.countOf(status)
  }
  return {
    activeCount: state.transactions.size - retryingCount - failedCount,
    retryingCount,
    failedCount,
    committedTotal: state.committedTotal - since.committedTotal,
    rolledBackTotal: state.rolledBackTotal - since.rolledBackTotal,
    lockCount: state.locks.size,
    lockWaiterCount,
  }
}

export function matches(transaction: Transaction, query: TransactionQuery): boolean {
  const { state, text = '', belongsTo, before } = query
  if (before !== undefined && transaction.transactionId >= Number(before)) return false
  if (state !== undefined && stateOf(transaction.status) !== state) return false
  if (!isInRange(transaction, query) || !hasNames(transaction, query)) return false
  if (query.failingAt && !isFailingAt(transaction, query.failingAt)) return false
  const { xid, name, applicationId } = transaction
  if (belongsTo !== undefined) return xid === belongsTo || splitName(name).key === belongsTo
  return xid.includes(text) || name.includes(text) || applicationId.includes(text)
}

function isFailingAt({ branches, sagaCall }: Transaction, resourceId: string): boolean {
  return [...branches, sagaCall].some(
    (one) => one?.resourceId === resourceId && !one.isEnded && one.failureCount > 0,
  )
}

function isInRange(transaction: Transaction, query: TransactionQuery): boolean {
  const { beganAt, endedAt, status } = transaction
  const { since = 0, until = Infinity } = query
  // A failed transaction has an end time, but it stays open until an operator acts.
  return beganAt < until && (endedAt === null || endedAt >= since || isFailed(status))
}

function hasNames(transaction: Transaction, { name, application, key }: TransactionQuery): boolean {
  if (application && transaction.applicationId !== application) return false
  if (!name && !key) return true
  const parts = splitName(transaction.name)
  return (!name || parts.name === name) && (!key || parts.key === key)
}

function stateOf(status: GlobalStatus): TransactionState {
  if (isRetrying(status)) return 'retrying'
  if (isFailed(status)) return 'failed'
  if (status === GlobalStatus.Committed) return 'committed'
  return status === GlobalStatus.Rollbacked ||
    status === GlobalStatus.TimeoutRollbacked ||
    status === GlobalStatus.Finished
    ? 'rolledBack'
    : 'active'
}

export function summarize(transaction: Transaction, schedule: RetrySchedule): TransactionSummary {
  return {
    xid: transaction.xid,
    ...splitName(transaction.name),
    application: transaction.applicationId,
    state: stateOf(transaction.status),
    status: nameOf(GlobalStatus, transaction.status),
    beganAt: transaction.beganAt,
    endedAt: transaction.endedAt,
    timeoutMs: transaction.timeoutMs,
    branchCount: transaction.branches.length,
    lockCount: lockCountOf(transaction),
    reason: transaction.ending?.reason ?? '',
    ...describeWait(transaction, schedule),
  }
}

type Wait = Pick<TransactionSummary, 'waitingFor' | 'waitingTarget' | 'waitingSince'>

/**
 * Describes a wait behind an earlier commit with the same order key, but only if failures delay
 * that commit.
 */
function describeOrderWait(
  { xid, ending }: Transaction,
  nextBranch: Branch | undefined,
  { order }: RetrySchedule,
): Wait {
  const blockingTransaction =
    nextBranch && order?.isDelayedByOthers(xid) === true
      ? order.findAhead(xid, nextBranch)
      : undefined
  return {
    waitingFor: blockingTransaction
      ? `waiting for ${blockingTransaction.xid}, which has committed earlier with its order key`
      : null,
    waitingTarget: blockingTransaction?.applicationId ?? null,
    waitingSince: (blockingTransaction && ending?.at) ?? null,
  }
}

/** Describes the first branch that has failed in phase two, or that an open breaker holds back. */
function describeWait(transaction: Transaction, schedule: RetrySchedule): Wait {
  const { xid, applicationId } = transaction
  const callableBranches = nextBranches(transaction)
  const branch =
    callableBranches.find(({ failureCount }) => failureCount > 0) ??
    callableBranches.find(({ branchId }) => schedule.breakerOpenSince(xid, branchId) !== null)
  const openSince = branch && schedule.breakerOpenSince(xid, branch.branchId)
  const since = branch?.failingSince ?? openSince ?? null
  if (branch === undefined || since === null)
    return describeOrderWait(transaction, callableBranches[0], schedule)
  const target = applicationOf(branch) || applicationId
  const nextAt = schedule.nextAttemptAt(xid, branch.branchId)
  const parts = [
    `waiting for ${target} RM (resource ${branch.resourceId}) since ${formatTime(since)}`,
    `attempt ${branch.failureCount + 1}`,
    nextAt === null ? '' : `next try at ${formatTime(nextAt)}`,
    openSince == null ? '' : 'breaker open: the waiting branches are tried one at a time',
    branch.lastError === null ? '' : `last error: ${branch.lastError}`,
  ]
  return {
    waitingFor: parts.filter((part) => part !== '').join(', '),
    waitingTarget: target,
    waitingSince: since,
  }
}

/** Formats a recorded time; no clock is read. */
function formatTime(at: number): string {
  return new Date(at).toISOString()
}

function viewBranch(transaction: Transaction, index: number, schedule: RetrySchedule): BranchView {
  const branch = transaction.branches[index]!
  return {
    branchId: String(branch.branchId),
    order: index + 1,
    type: nameOf(BranchType, branch.type) as keyof typeof BranchType,
    ...viewXa(branch),
    resourceId: branch.resourceId,
    clientId: splitClientId(branch.clientId).processId,
    status: nameOf(BranchStatus, branch.status),
    attemptCount: branch.failureCount,
    nextAttemptAt: schedule.nextAttemptAt(transaction.xid, branch.branchId),
    lastError: branch.lastError,
    statement: branch.statement,
    dirty: readDirtyRows(branch.dirty),
    isRepairable: isRepairable(transaction, branch),
  }
}
