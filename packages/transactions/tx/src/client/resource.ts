/**
 * The application-side interfaces between a database and the coordinator.
 *
 * A {@link Resource} is one database under global transactions; it commits and rolls back branches
 * on request. It registers its branches through the {@link BranchPort}, which calls the
 * coordinator. Based on io.seata.core.model.{Resource, ResourceManagerInbound,
 * ResourceManagerOutbound}.
 */
import type { Clock, Logger, Meter, Random, Tracer } from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import type { ChangedRows, RepairChoice } from '../api.ts'
import type { ChangedColumns, ReadRows } from '../protocol/reads.ts'
import type { BranchStatus, BranchType } from '../protocol/status.ts'
import type { ReadSet } from './read-set.ts'
import type { SnapshotPort } from './snapshots.ts'

export interface BranchRegistration {
  readonly xid: string
  readonly branchType: BranchType
  readonly resourceId: string
  /** `table:pk1,pk2;table2:pk`; parts of a composite key are joined by `_`. */
  readonly lockKeys: string
  /** Longest wait for a global lock that another transaction holds, in ms; 0 means no wait. */
  readonly lockWaitMs: number
  /**
   * True if the caller holds database row locks while it waits. It is then refused immediately if
   * the holder is rolling back, because the rollback needs those rows.
   */
  readonly holdsRowLocks: boolean
  /**
   * The statement without its values, shown to transactions that wait for its rows. Default none.
   */
  readonly statement?: string
  /** A JSON-compatible value that the coordinator stores for phase two. Default none. */
  readonly actionContext?: unknown
  /** Branches with the same key are confirmed in the order of their commits. Default none. */
  readonly orderKey?: string | undefined
  /**
   * The part of the resource that the branch uses, if parts can fail independently. Default none.
   */
  readonly lane?: string | undefined
  /** False if the rollback has nothing to do and needs no call. Default true. */
  readonly hasCancel?: boolean
  /**
   * True if the branch registers before its work and reports PhaseOne_Done after it. A commit
   * without that report becomes a rollback. Default false.
   */
  readonly reportsPhaseOne?: boolean
}

export interface BranchPort {
  /**
   * Registers a branch and takes its global locks.
   * @returns the branch id.
   * @throws SETTEE_TX_LOCK_CONFLICT when another transaction holds a row for longer than
   *   `lockWaitMs`, SETTEE_TX_BRANCH_REFUSED when the transaction is unknown or not in Begin.
   */
  registerBranch(registration: BranchRegistration): Promise<Long>
  /** Reports the result of a branch's phase one to the coordinator. */
  reportBranch(
    xid: string,
    branch: {
      readonly branchId: Long
      readonly branchType: BranchType
      readonly resourceId: string
      readonly status: BranchStatus
      /** Default none. */
      readonly applicationData?: string
      /** The context is that of the registration, so a large one is not sent again. */
      readonly isUnchanged?: boolean
      /**
       * Repeats the registration's context, because Seata's coordinator keeps only the report's
       * data.
       */
      readonly actionContext?: object
    },
  ): Promise<void>
  /**
   * Whether no global transaction other than `xid` holds one of `lockKeys`.
   * @param stamp identifies the database, so that its locks count under any resource id.
   */
  isLockable(xid: string, resourceId: string, lockKeys: string, stamp?: string): Promise<boolean>
}

/** Identifies the branch of an undo log. */
export interface UndoLogKey {
  readonly xid: string
  readonly branchId: number
  readonly ageMs: number
}

export interface Resource {
  readonly resourceId: string
  readonly branchType: BranchType
  /**
   * Commits that the resource accepts in addition to `maxRunningBranches`, because it batches them.
   * Default 0.
   */
  readonly maxBatchedCommits?: number
  /** Phase two, commit. Idempotent. Resolves with the status to report; rejects to be retried. */
  commitBranch(xid: string, branchId: Long, applicationData?: string): Promise<BranchStatus>
  /**
   * Phase two, rollback. Idempotent. Resolves with the status to report; rejects to be retried.
   *
   * @param choice the operator's decision for a branch with dirty rows.
   */
  rollbackBranch(
    xid: string,
    branchId: Long,
    choice?: RepairChoice,
    applicationData?: string,
  ): Promise<BranchStatus>
  /**
   * Deletes rollback markers older than `saveDays` days. Undo logs that may still be needed are
   * kept.
   */
  deleteUndoLogs(saveDays: number): Promise<void>
  /**
   * Lists up to `limit` undo logs of open branches that are at least `ageMs` old, oldest first. Ids
   * above `Number.MAX_SAFE_INTEGER` belong to another coordinator, which may still be running; they
   * are skipped and do not count towards the limit.
   */
  findUndoLogs?(ageMs: number, limit: number): Promise<readonly UndoLogKey[]>
  /** The rows that a branch's undo log would restore. */
  describeBranch?(xid: string, branchId: Long): Promise<ChangedRows>
  /** Finishes pending work, such as queued deletions of undo logs. */
  close(): Promise<void>
}

export type LockRequest = Pick<BranchRegistration, 'resourceId' | 'lockKeys' | 'lockWaitMs'> &
  Partial<Pick<BranchRegistration, 'holdsRowLocks'>>

export interface HeldLocks {
  /** The transaction that holds the locks, for {@link BranchPort.isLockable}. */
  readonly xid: string
  release(): void
}

/** The services that a package needs to put a resource under the transactions of a `Tx`. */
export interface ResourceHost {
  /** Where the resource registers its branches. */
  readonly port: BranchPort
  readonly clock: Clock
  readonly random: Random
  readonly tracer: Tracer
  readonly meter: Meter
  /** Default: the process's logger. */
  readonly log?: Logger
  /**
   * Registers the resource with the coordinator, which then sends it commit and rollback requests.
   *
   * @throws SETTEE_TX_BAD_OPTION when its id is in use in this process.
   */
  add(resource: Resource): void
  /** Connects `port` in a process that registers branches but may have no resource of its own. */
  connect?(): void
  /**
   * A local alternative to `reportsPhaseOne`, available if this process began the transaction.
   * Unless the returned function has been called, `tx.run` rolls back instead of committing, with
   * an error that names `work`.
   *
   * @param settled if the work is still running, `tx.run` waits for this, at most until its timeout.
   * @returns undefined if another process began the transaction and will commit it.
   */
  holdCommit?(
    xid: string | undefined,
    work: string,
    settled?: Promise<unknown>,
  ): (() => void) | undefined
  /**
   * Waits in the coordinator's queue for global locks, for work outside global transactions.
   *
   * @throws SETTEE_TX_LOCK_CONFLICT after `lockWaitMs`; SETTEE_TX_BEGIN_FAILED.
   */
  readonly holdLocks?: ((request: LockRequest) => Promise<HeldLocks>) | undefined
}

/** A registration with the fields that only Settee's own resources set. */
export interface InternalRegistration extends BranchRegistration {
  /** See `BranchLocation`. Default none. */
  readonly stamp?: string | undefined
  /** Default: any row of the locked tables may have been deleted. */
  readonly changes?: ChangedColumns | undefined
  /** See `BranchLocation`. Default false. */
  readonly isExtended?: true | undefined
  /**
   * The right that the confirm will need. Settee's coordinator refuses the branch with
   * SETTEE_ACCESS_DENIED if this service lacks it. Default none.
   */
  readonly requiredRight?: readonly [action: 'send' | 'enqueue', resource: string] | undefined
}

/** What Settee's own messages and jobs use besides. Every {@link ResourceHost} fits this type. */
export interface InternalResourceHost extends ResourceHost {
  /**
   * Keeps a TCC branch without a cancel in memory, so that the commit of `tx.run` registers it.
   *
   * @returns false or undefined if the caller must register the branch.
   */
  holdBranch?(registration: BranchRegistration): Promise<boolean> | undefined
  /** Collects the caller's plain reads in the transaction `xid`; undefined if they are not checked. */
  readonly readSetOf?: (xid: string | undefined) => ReadSet | undefined
  /**
   * Tells the coordinator that a statement of `xid` seems to wait for the database's locks on `rows`,
   * so that a local transaction that has them, and waits for `xid`, gives way. Never rejects.
   */
  readonly reportBlocked?: (xid: string, rows: readonly ReadRows[]) => Promise<void>
  /** For reads across shards. */
  readonly snapshots?: SnapshotPort
  /** Whether `tx.run` runs `xid` in this process, and its coordinator has offered withdrawal. */
  canWithdraw?(xid: string): boolean
  /**
   * Removes an AT branch that has not written and never will, and frees the locks that no other
   * branch of the transaction may need. Once it has resolved, a later commit does not call the
   * branch. Idempotent. A coordinator that can no longer withdraw keeps the locks until the end.
   *
   * @throws the errors of {@link BranchPort.reportBranch}. The branch may then still exist.
   */
  withdrawBranch?(xid: string, branch: { branchId: Long; resourceId: string }): Promise<void>
}

/** The members of `Tx` that resources use. */
export interface TransactionHost {
  readonly resources: ResourceHost
}
