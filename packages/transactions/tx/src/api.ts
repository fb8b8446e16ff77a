/** The coordinator's admin API, which the console and the command line call. */
import { forOperators, countUpTo, withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { ArchiveStatus, erasureFields, timeRangeFields } from '@settee/boot/internal/archive-api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

/** The groups by which the list is filtered. */
export const TransactionState = v.picklist([
  'active',
  'retrying',
  'committed',
  'rolledBack',
  'failed',
])
export type TransactionState = ShownBy<typeof TransactionState>

export const TransactionSummary = v.object({
  xid: v.string(),
  name: v.string(),
  /** The business key, such as `order-42`; empty if the application gave none. */
  key: v.string(),
  application: v.string(),
  state: TransactionState,
  /** Seata's name of the status, such as `AsyncCommitting` or `TimeoutRollbackRetrying`. */
  status: v.string(),
  beganAt: v.number(),
  endedAt: v.nullable(v.number()),
  timeoutMs: v.number(),
  branchCount: v.number(),
  lockCount: v.number(),
  /** The reason for the rollback; empty if there is no rollback or no reason was given. */
  reason: forOperators(v.string()),
  /** A description of what phase two is waiting for; null if it is not waiting. */
  waitingFor: v.nullable(forOperators(v.string())),
  /** The application that must respond, such as `account`; null if phase two is not waiting. */
  waitingTarget: v.nullable(v.string()),
  /** The time of the first failed call to that application; null if phase two is not waiting. */
  waitingSince: v.nullable(v.number()),
})
export type TransactionSummary = ShownBy<typeof TransactionSummary>

export const TransactionPage = v.object({
  items: v.array(TransactionSummary),
  /** Pass this as `before` to get the next, older page; null on the last page. */
  next: v.nullable(v.string()),
  /** The maximum number of finished transactions that the coordinator keeps in memory. */
  historyLimit: v.number(),
  archive: v.optional(ArchiveStatus),
})
export type TransactionPage = ShownBy<typeof TransactionPage>

/**
 * The row values to keep: the values from before the branch, the values that the branch wrote, or
 * the current values.
 */
export const RepairChoice = v.picklist(['before', 'after', 'now'])
export type RepairChoice = ShownBy<typeof RepairChoice>

const Cells = v.record(v.string(), v.nullable(v.string()))
export type Cells = ShownBy<typeof Cells>

export const ChangedRow = v.object({
  tableName: v.string(),
  sqlType: v.picklist(['INSERT', 'UPDATE', 'DELETE']),
  /** Values by column, keys first, as the database prints them; absent where the row did not exist. */
  before: v.optional(Cells),
  after: v.optional(Cells),
})
export type ChangedRow = ShownBy<typeof ChangedRow>

export const ChangedRows = v.object({
  rows: v.array(ChangedRow),
  /** The number of changed rows that `rows` omits. */
  omittedRows: v.number(),
})
export type ChangedRows = ShownBy<typeof ChangedRows>

export const DirtyRow = v.object({
  ...ChangedRow.entries,
  now: v.optional(Cells),
  /** The SQL that an operator would run for each choice; empty if the choice changes nothing. */
  sql: v.object({ before: v.string(), after: v.string(), now: v.string() }),
})
export type DirtyRow = ShownBy<typeof DirtyRow>

/** Rows that were changed outside global transactions after the branch wrote them. */
export const DirtyRows = v.object({
  code: v.string(),
  message: v.string(),
  rows: v.array(DirtyRow),
  /** The number of dirty rows that `rows` omits. */
  omittedRows: v.number(),
  /**
   * Covers the values of all dirty rows. A repair writes nothing if they have changed since. Absent
   * if the application uses a release that does not compare them.
   */
  digest: v.optional(v.string()),
})
export type DirtyRows = ShownBy<typeof DirtyRows>

/**
 * The outcome of an XA branch. Clients compare these values, so they never change: `needs a person`
 * means that an operator must act, and `settled by hand` that an operator has resolved the branch.
 */
export const XaOutcome = v.picklist([
  'locked',
  'committed (proof)',
  'committed',
  'rolled back',
  'no changes',
  'not found',
  'presumed ended',
  'needs a person',
  'settled by hand',
])
export type XaOutcome = ShownBy<typeof XaOutcome>

export const Branch = v.object({
  branchId: v.string(),
  /** The position in registration order, starting at 1. Rollback runs in reverse order. */
  order: v.number(),
  type: v.picklist(['AT', 'TCC', 'SAGA', 'XA', 'SAGA_ANNOTATION']),
  /** Present only for XA branches. */
  outcome: v.optional(XaOutcome),
  /** Present only while `outcome` is `locked`. */
  lockedSince: v.optional(v.number()),
  resourceId: v.string(),
  /** `application:ip:port` of the process that registered the branch, or provides its remote action. */
  clientId: v.string(),
  status: v.string(),
  attemptCount: v.number(),
  nextAttemptAt: v.nullable(v.number()),
  lastError: v.nullable(v.string()),
  /** The statement that made the changes, shortened and without values; empty if unknown. */
  statement: v.string(),
  /** The dirty rows that block the rollback; null if there are none or none were reported. */
  dirty: v.nullable(DirtyRows),
  /** Whether the branch can be repaired now: its rollback (for XA, also its commit) has stopped. */
  isRepairable: v.boolean(),
})
export type Branch = ShownBy<typeof Branch>

export const Lock = v.object({
  resourceId: v.string(),
  table: v.string(),
  key: v.string(),
  branchId: v.string(),
  /** The time at which the lock was acquired. */
  since: v.number(),
})
export type Lock = ShownBy<typeof Lock>

/** The kinds of timeline entry. The set is closed, so that the console can translate every kind. */
export const TimelineKind = v.picklist([
  'begun',
  'branchRegistered',
  'branchRefused',
  'lockWaited',
  'branchReported',
  'commitRequested',
  'rollbackRequested',
  'timedOut',
  'branchCommitted',
  'branchRolledBack',
  'branchRetry',
  'branchFailed',
  'branchResolved',
  'resumed',
  'ended',
])
export type TimelineKind = ShownBy<typeof TimelineKind>

export const TimelineEntry = v.object({
  at: v.number(),
  kind: TimelineKind,
  branchId: v.nullable(v.string()),
  /** An application, the `application:ip:port` of a branch, or `coordinator`. */
  actor: v.string(),
  /** The transaction's status after this entry; null if the entry did not change it. */
  status: v.nullable(v.string()),
  /** The actor's reason or the error text; empty if there is neither. */
  reason: forOperators(v.string()),
})
export type TimelineEntry = ShownBy<typeof TimelineEntry>

/** A branch whose phase two keeps failing and blocks its transaction. */
export const StuckBranch = v.object({
  xid: v.string(),
  /**
   * A Seata saga is ended by a single call for all its branches, so there this is the transaction
   * id.
   */
  branchId: v.string(),
  name: v.string(),
  key: v.string(),
  direction: v.picklist(['commit', 'rollback']),
  type: Branch.entries.type,
  /** The application that must respond. */
  application: v.string(),
  resourceId: v.string(),
  /** The time of the first failure. */
  since: v.number(),
  attemptCount: v.number(),
  lastError: forOperators(v.string()),
})
export type StuckBranch = ShownBy<typeof StuckBranch>

export const FailingBranch = v.object({
  ...StuckBranch.entries,
  /**
   * Whether the branch has been failing for longer than `tx.stuck-after`, or is no longer retried.
   */
  isStuck: v.boolean(),
  /**
   * For TCC, messages and jobs: the JSON that holds the context for confirm and cancel. For XA: the
   * statement that ends the prepared branch.
   */
  data: v.string(),
  /** The work that an operator must do manually after resolving the branch. */
  manualStep: v.string(),
})
export type FailingBranch = ShownBy<typeof FailingBranch>

export const TransactionDetail = v.object({
  ...TransactionSummary.entries,
  /** Present only while a branch can be retried or resolved. */
  failingBranch: v.optional(FailingBranch),
  /** Present if the transaction was read from the archive. */
  isArchived: v.optional(v.boolean()),
  branches: v.array(Branch),
  locks: v.array(Lock),
  timeline: v.array(TimelineEntry),
})
export type TransactionDetail = ShownBy<typeof TransactionDetail>

export const TransactionCounts = v.object({
  /** Begun and neither committed nor rolled back yet. */
  activeCount: v.number(),
  /** In phase two and waiting for a resource manager. */
  retryingCount: v.number(),
  /** Stopped in a state that needs an operator. */
  failedCount: v.number(),
  /** Counted since this process started. */
  committedTotal: v.number(),
  rolledBackTotal: v.number(),
  lockCount: v.number(),
  lockWaiterCount: v.number(),
})
export type TransactionCounts = ShownBy<typeof TransactionCounts>

/** An application that has not responded yet, and the number of transactions waiting for it. */
export const Wait = v.object({
  /** The application of the resource manager, such as `account`. */
  target: v.string(),
  transactionCount: v.number(),
  /** The start of the longest of these waits. */
  since: v.number(),
})
export type Wait = ShownBy<typeof Wait>

export const SeriesPoint = v.object({
  at: v.number(),
  committedPerSecond: v.number(),
  rolledBackPerSecond: v.number(),
})
export type SeriesPoint = ShownBy<typeof SeriesPoint>

export const TransactionOverview = v.object({
  counts: TransactionCounts,
  /** The applications that phase two is waiting for: at most 10, the longest wait first. */
  waits: v.array(Wait),
  /** One point a second, oldest first, at most 120. */
  series: v.array(SeriesPoint),
})
export type TransactionOverview = ShownBy<typeof TransactionOverview>

/** A branch whose transaction the coordinator no longer knows. An operator undoes or keeps it. */
export const OrphanedBranch = v.object({
  resourceId: v.string(),
  xid: v.string(),
  branchId: v.string(),
  /**
   * AT has left an undo log. XA has left a prepared transaction, whose locked rows are not listed.
   */
  type: v.picklist(['AT', 'XA']),
  /** The application that found the branch. */
  application: v.string(),
  /** When the change was made. */
  since: v.number(),
  ...ChangedRows.entries,
})
export type OrphanedBranch = ShownBy<typeof OrphanedBranch>

const xid = v.pipe(v.string(), v.maxLength(128), v.description('Id of the transaction.'))
const branchId = v.pipe(
  v.string(),
  v.regex(/^\d{1,20}$/, 'must be the id of a branch'),
  v.description('Id of the branch.'),
)

const filter = (summary: string) =>
  v.optional(v.pipe(v.string(), v.maxLength(200), v.description(summary)))

const contract = defineContract('settee.Tx', {
  overview: method({
    http: 'GET /overview',
    summary: 'Show transaction counts, throughput, and the applications that phase two waits for.',
    request: v.object({}),
    response: TransactionOverview,
  }),
  transactions: method({
    http: 'GET /transactions',
    summary: 'List transactions, including archived ones, newest first.',
    request: v.object({
      state: v.optional(TransactionState),
      text: v.optional(
        v.pipe(
          v.string(),
          v.maxLength(200),
          v.description('Part of an xid, a name, a business key or an application.'),
        ),
        '',
      ),
      name: filter('List only the transactions with this name.'),
      application: filter('List only the transactions that this application began.'),
      key: filter('List only the transactions with this business key.'),
      failingAt: filter('List only the open transactions that have failed at this resource.'),
      ...timeRangeFields,
      limit: countUpTo(200, 50),
      before: v.optional(
        v.pipe(
          v.string(),
          v.regex(/^\d{1,20}$/, 'must be the "next" value of a page'),
          v.description('The "next" value of a page; lists the transactions older than that page.'),
        ),
      ),
    }),
    response: TransactionPage,
  }),
  transaction: method({
    http: 'GET /transactions/:xid',
    role: 'operator',
    summary: 'Show a transaction with its branches, locks and timeline.',
    request: v.object({ xid }),
    response: TransactionDetail,
  }),
  repairBranch: method({
    http: 'POST /transactions/:xid/branches/:branchId/repair',
    summary: 'Choose which row values a stopped branch keeps, and resume its transaction.',
    request: v.object({
      xid,
      branchId,
      choice: RepairChoice,
    }),
    response: TransactionDetail,
  }),
  stuck: method({
    http: 'GET /stuck',
    summary: 'List the branches whose commit or rollback is stuck, oldest first.',
    request: v.object({
      resource: v.optional(
        v.pipe(v.string(), v.description('List only the branches of this resource.')),
      ),
      limit: countUpTo(10_000, 200),
      after: v.optional(
        v.pipe(
          v.string(),
          v.regex(/^\d{1,16}\/\d{1,20}$/, 'must be SINCE/BRANCHID of a listed branch'),
          v.description('SINCE/BRANCHID of the last branch of a page; lists the next page.'),
        ),
      ),
    }),
    response: v.array(StuckBranch),
  }),
  retry: method({
    http: 'POST /transactions/:xid/retry',
    summary: 'Retry the failing branch of a transaction immediately.',
    request: v.object({ xid }),
    response: TransactionDetail,
  }),
  erase: method({
    http: 'POST /transactions/:xid/erase',
    summary:
      'Erase the reasons, errors and statements of a finished transaction. This cannot be undone.',
    request: v.object({ xid }),
    response: v.object({ xid: v.string(), ...erasureFields }),
  }),
  resolve: method({
    http: 'POST /transactions/:xid/branches/:branchId/resolve',
    summary: 'End a failing branch without calling it; do its work manually. Requires a reason.',
    request: v.object({ xid, branchId }),
    response: v.object({
      xid: v.string(),
      /** The transaction's status after the branch was resolved. */
      status: v.string(),
      ...v.pick(FailingBranch, ['branchId', 'resourceId', 'data', 'manualStep']).entries,
    }),
  }),
  orphans: method({
    http: 'GET /orphans',
    role: 'operator',
    summary: 'List undo logs and prepared XA branches whose transaction is no longer known.',
    request: v.object({}),
    response: v.array(OrphanedBranch),
  }),
  settleOrphan: method({
    http: 'POST /orphans/:xid/:branchId',
    summary: 'Undo or keep the changes of an orphaned branch. This cannot be reverted.',
    request: v.object({
      xid,
      branchId,
      resourceId: v.pipe(
        v.string(),
        v.description('The database, as "settee tx orphans" shows it.'),
      ),
      choice: v.picklist(['undo', 'keep']),
    }),
    response: v.array(OrphanedBranch),
  }),
})

const requestOf = (action: { readonly xid: string }): { xid: string } => ({ xid: action.xid })

export const txApi = withPreconditions(contract, {
  repairBranch: {
    read: 'transaction',
    request: requestOf,
    select({ branches }, action) {
      const branch = branches.find((one) => one.branchId === action.branchId)
      return branch && [branch.isRepairable, branch.dirty?.digest ?? branch.attemptCount]
    },
  },
  retry: {
    read: 'transaction',
    request: requestOf,
    select: ({ failingBranch }) => failingBranch?.branchId ?? '',
  },
  resolve: {
    read: 'transaction',
    request: requestOf,
    select: ({ status, failingBranch }) => [status, failingBranch?.branchId ?? ''],
  },
  settleOrphan: {
    read: 'orphans',
    select: (orphans, action) => orphans.find((one) => isSameOrphan(one, action))?.type,
  },
})

type OrphanKey = Pick<OrphanedBranch, 'resourceId' | 'xid' | 'branchId'>

export function isSameOrphan(one: OrphanKey, other: OrphanKey): boolean {
  return (
    one.xid === other.xid && one.branchId === other.branchId && one.resourceId === other.resourceId
  )
}
