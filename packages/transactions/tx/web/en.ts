/** The English messages of the transaction pages. `zh.ts` must have the same keys. */
import { manualSteps } from '../src/admin/manual-steps.ts'
import { stateLabels, xaOutcomeLabels } from '../src/labels.ts'

export const en = {
  'list.search': 'Filter by xid, key, name or application',
  'list.state': 'State',
  'list.countHint': 'Ended transactions are counted since the coordinator started',
  'list.all': 'All',
  'list.transaction': 'Transaction',
  'list.why': 'Reason',
  'list.began': 'Began',
  'list.duration': 'Duration',
  'list.older': 'Older',
  'list.newest': 'Newest',
  'list.remove.name': 'Only the name "{value}" (remove)',
  'list.remove.application': 'Only the application "{value}" (remove)',
  'list.remove.key': 'Only the key "{value}" (remove)',
  'list.remove.failingAt': 'Only failing at "{value}" (remove)',
  'list.emptyTitle': 'No transaction yet',
  'list.emptyHint': 'A service begins a transaction like this:',
  'list.noMatch': 'No transaction matches',
  'list.clearFilter': 'Show all',
  'list.waits': 'waiting for {target} since {time}',
  'list.held':
    'holds {count} row until an operator decides | holds {count} rows until an operator decides',

  ...stateLabels,

  'transaction.unnamed': 'Unnamed transaction',
  'transaction.gone': 'There is no transaction {xid}',
  'transaction.eraseEffect':
    'Its reasons, error messages and statements are removed for good. The xid, name, business key, statuses and times remain. Copies of the erased texts remain in logs, in traces, under Changes and in backups. The search shows errors from traces until these expire.',
  'transaction.goneHint':
    'It may be older than the archive, or in a gap of it, or the xid is mistyped.',
  'transaction.keyTimeline': 'Timeline of {key}',
  'transaction.began': 'Began',
  'transaction.ended': 'Ended',
  'transaction.duration': 'Duration',
  'transaction.timeout': 'Timeout',
  'branchKind.mq': 'Message',
  'branchKind.job': 'Job, saga or workflow',
  'transaction.traces': 'Traces',
  'transaction.showTraces': 'Show traces',
  'transaction.timeline': 'Timeline',
  'transaction.stillRunning': 'Still running',
  'transaction.stillWaiting': 'Still waiting for {target}',
  'transaction.repeated': '{count} times so far, last at {offset}',
  'transaction.branches': 'Branches',
  'transaction.noBranches': 'No branch has registered.',
  'transaction.rollbackOrder': 'Rollback goes from the last branch to the first.',
  'transaction.locks': 'Locked rows',
  'transaction.locksHeld': 'They stay locked until an operator decides.',
  'transaction.noLocks': 'No rows are locked.',

  'waiting.title': 'Waiting for {target} since {time}',
  'waiting.for': 'For {duration}',
  'waiting.attempts': 'tried {count} time | tried {count} times',
  'waiting.next': 'next attempt in {duration}',
  'waiting.trying': 'trying now',
  'waiting.hint':
    'The transaction continues automatically when {target} responds. No data is lost.',

  'stuck.commit': 'The commit is stuck at {resourceId} of {application}',
  'stuck.rollback': 'The rollback is stuck at {resourceId} of {application}',
  'stuck.since': 'Branch {branchId} has been failing since {time}',
  'stuck.hint':
    'Fix the cause and retry. If the branch can never succeed, resolve it and do its work manually.',
  'stuck.retry': 'Retry now',
  'stuck.retryTitle': 'Call this branch again now?',
  'stuck.retryHint': 'The coordinator calls the branch without waiting for its next attempt.',
  'stuck.resolve': 'Resolve',
  'stuck.resolveTitle': 'End this branch without calling it?',
  'stuck.commitEffect':
    'The transaction stays committed. Its other branches and the messages queued behind it continue. This cannot be undone.',
  'stuck.rollbackEffect':
    'The transaction stays rolled back. Its other branches are rolled back and release their locks. This cannot be undone.',
  'manual.confirm': manualSteps.confirm,
  'manual.cancel': manualSteps.cancel,
  'manual.message': manualSteps.message,
  'manual.job': manualSteps.job,
  'manual.atCommit': manualSteps.atCommit,
  'manual.atRollback': manualSteps.atRollback,
  'manual.xaCommit': manualSteps.xaCommit,
  'manual.xaRollback': manualSteps.xaRollback,
  'manual.sagaCommit': manualSteps.sagaCommit,
  'manual.sagaRollback': manualSteps.sagaRollback,

  'repair.title': ('Branch {order} of {target} cannot be rolled back: ' +
    '{count} row was changed outside the transaction | ' +
    'Branch {order} of {target} cannot be rolled back: ' +
    '{count} rows were changed outside the transaction') as string,
  'repair.titleUnknown': 'Branch {order} of {target} cannot be rolled back',
  'repair.hint':
    'These rows were changed outside global transactions. Choose which values to keep; all other rows of the branch are rolled back. The rows stay locked until then.',
  'repair.hintUnknown':
    'The application did not report which rows block the rollback. Correct them manually, then retry.',
  'repair.statement': 'The branch ran',
  'repair.column': 'Column',
  'repair.before': 'Before',
  'repair.after': 'After',
  'repair.now': 'Now',
  'repair.beforeHint':
    'Restore the values from before this transaction. The outside change is lost.',
  'repair.afterHint':
    'Restore the values that this transaction wrote. The outside change is lost, and the change of this failed transaction is not undone.',
  'repair.nowHint':
    'Keep what is in the database, including later edits. The change of this failed transaction is not undone, so correct the rows first. A row that equals "After" again is rolled back.',
  'repair.readAt': '"Now" was read at {time}, and does not show later edits.',
  'repair.checkedAt':
    '"Now" was read at {time}. If the rows have changed since, nothing is overwritten, and their new values appear here.',
  'repair.lost':
    'A row was deleted, and the undo log has only the columns above, so Settee cannot restore it. Insert the complete row yourself and retry, or leave it deleted with "Now".',
  'repair.retryHint':
    'A retry reads the rows again, and rolls the branch back if nothing blocks it.',
  'repair.noRow': 'no row',
  'repair.omitted': '{count} more row is not shown. | {count} more rows are not shown.',
  'repair.choose': 'Which values should the rows keep?',
  'repair.apply': 'Apply',
  'repair.confirm': 'Apply this to the database?',

  'orphan.title': 'Changes without a transaction',
  'orphan.cause':
    'The control plane has lost the transactions that made these changes, so it is unknown whether they were committed.',
  'orphan.advice':
    'Check whether the business operation was completed. If so, keep the changes; otherwise undo them.',
  'orphan.none': 'No changes without a transaction',
  'orphan.noneHint':
    'If the control plane loses its state, changes with an unknown outcome appear here within a minute.',
  'orphan.all': 'All {count} transactions',
  'orphan.only': 'Only transactions with a change in "{resource}" (remove)',
  'orphan.undo': 'Undo',
  'orphan.undoTitle':
    'Undo {count} change of {applications}? | Undo {count} changes of {applications}?',
  'orphan.undoHint': 'The rows are restored to their earlier values.',
  'orphan.keep': 'Keep',
  'orphan.keepTitle':
    'Keep {count} change of {applications}? | Keep {count} changes of {applications}?',
  'orphan.keepHint': 'The rows stay as they are, and their undo logs are deleted.',

  'end.committed': 'Committed by {actor} after {duration}',
  'end.rolledBack': 'Rolled back by {actor} after {duration}',
  'end.timedOut': 'Rolled back by the coordinator: it was not finished within {duration}',
  'end.failed': 'Stopped after {duration}; needs an operator',
  'end.settled': 'The last branch answered after {duration}.',
  'end.resolved': 'An operator resolved a branch manually.',
  'end.committing': '{actor} asked for the commit after {duration}',
  'end.rollingBack': '{actor} asked for the rollback after {duration}',
  'end.timingOut': 'Not finished within {duration}, so it is being rolled back',
  'end.running': 'Running for {duration}; rolled back if not finished in {left}',
  'end.overdue':
    'Running for {duration}; the timeout has passed and the rollback is about to start',
  'end.reason': '{message}: {reason}',

  'branch.resource': 'Resource',
  'branch.status': 'Status',
  'branch.attempts': 'Attempts',
  'branch.nextAttempt': 'Next attempt',
  'branch.inDuration': 'in {duration}',
  'branch.name': 'branch {order}',

  'xa.locked': 'Locked since {time}',
  ...xaOutcomeLabels,
  'xa.title': 'Branch {order} of {target} cannot be ended as decided',
  'xa.hint':
    'Correct its rows in the database, then continue the transaction. Its other open branches keep their locks until then.',
  'xa.continue': 'Continue',
  'xa.effect': 'The rows stay as they are now; nothing is written.',
  'xa.confirm': 'Are the rows of this branch correct now?',
  'xa.orphan': 'A prepared XA branch: its rows are locked. Keep commits it, Undo rolls it back.',

  'lock.table': 'Table',
  'lock.key': 'Key',
  'lock.resource': 'Resource',
  'lock.branch': 'Branch',

  'kind.begun': 'Begun',
  'kind.branchRegistered': 'Branch registered',
  'kind.branchRefused': 'Branch refused',
  'kind.lockWaited': 'Waited for a lock',
  'kind.branchReported': 'Branch reported',
  'kind.commitRequested': 'Commit requested',
  'kind.rollbackRequested': 'Rollback requested',
  'kind.timedOut': 'Timed out',
  'kind.branchCommitted': 'Branch committed',
  'kind.branchRolledBack': 'Branch rolled back',
  'kind.branchRetry': 'Branch failed or did not answer; tried again',
  'kind.branchFailed': 'Branch failed permanently',
  'kind.branchResolved': 'Branch resolved manually',
  'kind.resumed': 'Resumed',
  'kind.ended': 'Ended',
} as const
