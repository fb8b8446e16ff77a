/**
 * The coordinator's records of a global transaction and its branches. They are plain objects that
 * only the coordinator's transitions change. Snapshots store them as JSON, so field names must not
 * change. Based on GlobalSession and BranchSession in org.apache.seata.server.session.
 */
import type { RepairChoice } from '../api.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import { legacyBranchOptions, type BranchOptions } from './application-data.ts'
import type { TimelineEntry } from './timeline.ts'

/** One row of one database. */
export interface LockRow {
  readonly resourceId: string
  readonly table: string
  readonly key: string
}

/** One row under a global lock. */
export interface RowLock extends LockRow {
  readonly xid: string
  readonly branchId: number
  /** Wall time in ms at which it was taken. */
  readonly since: number
}

export interface Branch {
  readonly branchId: number
  /** The position in registration order, starting at 1. Rollback uses this number, never a time. */
  readonly order: number
  readonly type: BranchType
  readonly resourceId: string
  /**
   * `application:ip:port` of the process that registered the branch, followed by `#CALLER` if it had
   * a verified identity; see {@link splitClientId}.
   */
  readonly clientId: string
  /** The data that phase two sends back to the client; emptied when the transaction finishes. */
  applicationData: string
  /**
   * The options from the registration. Reports do not change them; they are cleared together with
   * applicationData.
   */
  marks: BranchOptions
  status: BranchStatus
  /** Whether the branch has finished phase two or needs none. */
  isEnded: boolean
  /** Rows that this branch was the first of its transaction to lock. */
  locks: readonly RowLock[]
  /** The branch also needs a row that an earlier branch has locked. */
  sharesLocks?: true
  /** Attempts of phase two that failed. */
  failureCount: number
  /** Wall time of the first failed attempt in ms; null when none failed. */
  failingSince: number | null
  lastError: string | null
  /** The statement that made the changes; '' if the client sent none. */
  readonly statement: string
  /** The resource manager's report of dirty rows, as JSON; '' if there is none. */
  dirty: string
  /** The operator's choice for the dirty rows; null if there is none. */
  repair: Repair | null
  /** Present only for an XA branch. */
  readonly xa?: XaFacts
}

/** Facts about an XA branch for the admin API. They are kept after the transaction finishes. */
interface XaFacts {
  /**
   * Wall time of the registration in ms. The branch may hold row locks from this time at the
   * latest.
   */
  readonly since: number
  /** Whether the client writes a proof row inside the branch. */
  readonly hasProof: boolean
  /** The end was inferred from XAER_NOTA; no database has confirmed it. */
  isPresumed?: true
}

export interface Repair {
  readonly choice: RepairChoice
  /** The operator who decided. */
  readonly by: string
  /** From the report on which the operator has decided. A later report does not replace it. */
  readonly digest?: string
}

/** The event that decided the end of a transaction. */
export type EndedBy = 'commit' | 'rollback' | 'timeout' | 'report' | 'veto'

export interface Ending {
  readonly by: EndedBy
  /** Wall time in ms. */
  readonly at: number
  readonly reason: string
  /** The commit has carried branches; see carried-commit.ts. */
  readonly hasCarried?: true
}

export interface Transaction {
  /** `address:transactionId`. */
  readonly xid: string
  readonly transactionId: number
  /** A transaction with a reserved xid may get its business key after its begin. */
  name: string
  readonly applicationId: string
  readonly transactionServiceGroup: string
  readonly timeoutMs: number
  /** Wall time in ms. */
  readonly beganAt: number
  /** The time since `beganAt` that does not count towards the timeout; see skip-time.ts. */
  skippedMs?: number
  status: GlobalStatus
  /**
   * False once the transaction manager has requested the end. No branch can register after that.
   */
  isActive: boolean
  /** The first decision to end the transaction; null while its status is Begin. */
  ending: Ending | null
  /** Wall time in ms at which the transaction finished or failed; null before. */
  endedAt: number | null
  /** All registered branches in order, including ended ones. */
  readonly branches: Branch[]
  /** How many branches were removed from that list; see withdrawal.ts. */
  withdrawnCount?: number
  /** How many branches have not ended. */
  openCount: number
  /** Saga: the one call that ends the whole transaction; null in other modes and before the end. */
  sagaCall: Branch | null
  /** Its idempotency key, until it has finished; see claims.ts. */
  claim?: { readonly key: string; readonly result: string }
  readonly timeline: TimelineEntry[]
  /** An operator has ended one of its branches without a call. */
  isResolved?: true
}

/** The outcome of a finished transaction, which is remembered longer than its details. */
export type EndRecord = Pick<
  Transaction,
  'xid' | 'applicationId' | 'timeoutMs' | 'beganAt' | 'status' | 'ending' | 'endedAt' | 'isResolved'
>

/** The branch id that represents a whole saga. */
export const sagaBranchId = -1

/** A transaction with this name prefix is a saga even before its first branch. */
export const sagaNamePrefix = '$Saga_'

export function isSaga(transaction: Transaction): boolean {
  const first = transaction.branches[0]
  if (first !== undefined) return first.type === BranchType.SAGA
  return transaction.name.startsWith(sagaNamePrefix)
}

/** Whether the transaction is still in Begin and past its timeout. */
export function isTimedOut(transaction: Transaction, now: number): boolean {
  return (
    transaction.status === GlobalStatus.Begin &&
    now - timeoutStartOf(transaction) > transaction.timeoutMs
  )
}

/** Whether phase two is committing. */
export function isCommitting(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.Committing ||
    status === GlobalStatus.CommitRetrying ||
    status === GlobalStatus.AsyncCommitting
  )
}

/** Whether phase two is rolling back. */
export function isRollingBack(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.Rollbacking ||
    status === GlobalStatus.RollbackRetrying ||
    isTimeoutRollback(status)
  )
}

/** Whether phase two is rolling back because of the timeout. */
export function isTimeoutRollback(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.TimeoutRollbacking || status === GlobalStatus.TimeoutRollbackRetrying
  )
}

/** Phase two has failed at least once and is being retried. */
export function isRetrying(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.CommitRetrying ||
    status === GlobalStatus.RollbackRetrying ||
    status === GlobalStatus.TimeoutRollbackRetrying
  )
}

/** Whether the transaction has stopped and needs an operator. It keeps its locks until then. */
export function isFailed(status: GlobalStatus): boolean {
  return (
    status === GlobalStatus.CommitFailed ||
    status === GlobalStatus.RollbackFailed ||
    status === GlobalStatus.TimeoutRollbackFailed
  )
}

/**
 * Whether phase two must call the branch. A branch that failed in phase one has already rolled back
 * in its database, and a read-only XA branch has nothing to end. A failed TCC try is still called,
 * because it may have done some of its work.
 */
export function needsPhaseTwo(branch: Branch): boolean {
  if (branch.type === BranchType.TCC && branch.marks !== legacyBranchOptions) return !branch.isEnded
  if (branch.isEnded || branch.status === BranchStatus.PhaseOne_Failed) return false
  return !(branch.status === BranchStatus.PhaseOne_RDONLY && branch.type === BranchType.XA)
}

/**
 * Whether committing with this branch would be a partial commit. Java clients do not report
 * success, so a missing report counts as a failure only if the branch set `reportsPhaseOne`. An AT
 * branch never prevents the commit: it registers after its work, a failure leaves no changes, and
 * the application may have repeated the work.
 */
export function vetoesCommit({ type, status, marks }: Branch): boolean {
  if ((type !== BranchType.TCC && type !== BranchType.XA) || marks === legacyBranchOptions)
    return false
  if (status === BranchStatus.PhaseOne_Done || status === BranchStatus.PhaseOne_RDONLY) return false
  const hasFailed =
    status === BranchStatus.PhaseOne_Failed || status === BranchStatus.PhaseOne_Timeout
  return hasFailed || marks.reportsPhaseOne === true
}

/** The time from which the transaction's timeout is counted, in ms. */
export function timeoutStartOf({ beganAt, skippedMs = 0 }: Transaction): number {
  return beganAt + skippedMs
}

/** The application in a client id `application:ip:port`; '' for the call that ends a saga. */
export function applicationOf({ clientId }: Pick<Branch, 'clientId'>): string {
  const { processId } = splitClientId(clientId)
  const match = beforeIpv4.exec(processId) ?? beforeIpv6.exec(processId)
  return match?.[1] ?? processId
}

/**
 * Separates the process from the hash of its verified name, which is '' for an anonymous client. The
 * hash follows the port, where no client can write. @format
 */
export function splitClientId(clientId: string): { processId: string; callerHash: string } {
  const hashAt = clientId.lastIndexOf('#')
  return hashAt > clientId.lastIndexOf(':')
    ? { processId: clientId.slice(0, hashAt), callerHash: clientId.slice(hashAt + 1) }
    : { processId: clientId, callerHash: '' }
}

// These patterns match the address at the end, because application names may also contain colons.
const beforeIpv4 = /^(.*):(?:\d+\.){3}\d+:\d+$/
const beforeIpv6 = /^(.*?):[\da-f]*:[\da-f:]*(?:%\w+)?:\d+$/i

/** How many branches have registered so far, including withdrawn ones. */
export function countRegistrations({ branches, withdrawnCount = 0 }: Transaction): number {
  return branches.length + withdrawnCount
}

export function findBranch(transaction: Transaction, branchId: number): Branch | undefined {
  if (branchId === sagaBranchId) return transaction.sagaCall ?? undefined
  return transaction.branches.find((branch) => branch.branchId === branchId)
}

/** How many rows the transaction has under global locks. */
export function lockCountOf(transaction: Transaction): number {
  let count = 0
  for (const branch of transaction.branches) count += branch.locks.length
  return count
}
