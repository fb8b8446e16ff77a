/**
 * The reasons and errors that the coordinator stores in its journal or sends as text, and that the
 * console translates. Resource managers (`at`, `xa`) format their reasons from this catalog too.
 * A value named `error` may itself be one of these messages.
 */
import { defineMessageCatalog, type MessageCatalog } from '@settee/kit/internal/messages'

const definitions = {
  // Reasons in the timeline.
  'tx.timedOut': { text: 'not ended within {timeoutMs} ms' },
  'tx.commitAfterTimeout': { text: 'the commit came after the timeout' },
  'tx.phaseOneIncomplete': {
    text: 'phase one of branch {branchId} of {resourceId} has not succeeded',
  },
  'tx.lockWaited': { text: 'waited {waitedMs} ms for a row of {resourceId}' },
  'tx.branchRefused': { text: 'the branch of {clientId} in {resourceId} was refused: {error}' },
  'tx.readRolledBack': { text: 'it has read rows that {xid} had changed, and that is rolled back' },
  'tx.readUndecided': {
    text: 'it has read rows that {xid} had changed, and that has not ended in time',
  },
  'tx.readDeadlock': {
    text: 'it has read rows that {xid} had changed, and that is waiting for its locks',
  },
  'tx.readEachOther': {
    text: 'it and another transaction have read each other\'s changes; they can commit together after "settee format raise"',
  },
  'tx.sagaReport': { text: 'reported by the saga engine' },
  'tx.restart': { text: 'restart' },
  'tx.notConnected': {
    text: 'not connected: no process of "{application}" serves "{resourceId}"',
    former: ['not connected: {application} with {resourceId}'],
  },
  'tx.onlyOlderClients': {
    text: 'only Java clients serve "{resourceId}", and they cannot end this branch safely; start a process of "{application}" that uses Settee',
    former: [
      'only Java clients or releases before 0.4.0 serve "{resourceId}", and they cannot end this branch safely; start a process of "{application}" with 0.4.0 or later',
    ],
  },
  'tx.branchNeedsOperator': {
    text: '"{resourceId}" cannot end branch {branchId} without an operator: {error}',
    former: ['{resourceId} cannot end branch {branchId}; a person must settle it: {error}'],
  },
  // The timeline search derives these two messages from Seata's status names.
  'tx.rollbackFailed': { text: 'rollback failed' },
  'tx.commitFailed': { text: 'commit failed' },

  // Operator actions.
  'tx.retried': { text: 'retried by {by}' },
  'tx.retriedWithNote': { text: 'retried by {by}: {error}' },
  'tx.resolved': { text: 'resolved by {by}: {error}' },
  'tx.repaired': { text: '{by} repairs the rows of branch {branchId} to "{choice}"' },
  'tx.repairedWithNote': {
    text: '{by} repairs the rows of branch {branchId} to "{choice}": {error}',
  },
  'tx.unknownTransaction': { text: 'there is no transaction {xid}' },
  'tx.laterBranchFirst': {
    text: 'a later branch must be rolled back first',
    former: ['a later branch must be rolled back before'],
  },
  'tx.rollbackNotFailed': { text: 'only a rollback that has failed may be repaired' },
  'tx.choiceImpossible': {
    text: 'the undo log cannot restore these values; correct the rows manually, and then retry or keep them as they are',
  },
  'tx.resolvedInstead': { text: 'an operator has resolved the branch instead' },
  'tx.outcomeLost': { text: 'the transaction no longer has a record of this attempt' },
  'tx.unknownOrphan': { text: 'branch {branchId} of {xid} is not listed as an orphan any more' },
  'tx.orphanUnchanged': { text: 'the change of {xid} in "{resourceId}" stays as it is: {error}' },
  'tx.orphanDirty': { text: 'its rows have been changed since; keep it, or correct them first' },

  // Refusals. Seata's clients expect this wrapper; Settee's explanation follows Seata's text.
  'tx.refusal': { text: 'TransactionException[{error}]' },
  'tx.explainedRefusal': { text: 'TransactionException[{error} ({why})]' },
  // Clients of all releases parse these three messages up to the xid; see client/lock-conflict.ts.
  'tx.rowHeld': {
    text: 'row {row} of {resourceId} is held by xid = {xid} branchId = {branchId} (transaction "{name}" of "{application}"), locked by {service}, for {heldMs} ms',
    former: [
      'row {row} of {resourceId} is held by xid = {xid} branchId = {branchId} (transaction {name} of {application}), locked by {service}, for {heldMs} ms',
    ],
  },
  'tx.rowHeldByRollback': {
    text: 'row {row} of {resourceId} is held by xid = {xid} branchId = {branchId} (transaction "{name}" of "{application}"), which is rolling back, locked by {service}, for {heldMs} ms',
  },
  'tx.rowHeldByFailure': {
    text: 'row {row} of {resourceId} is held by xid = {xid} branchId = {branchId} (transaction "{name}" of "{application}"), which has failed and needs an operator, locked by {service}, for {heldMs} ms',
  },

  // Errors of the client, which become the reason of a rollback.
  'tx.lockConflict': {
    text: 'could not acquire a global lock: {error}; run the transaction again when the holder has ended, or raise lockWaitMs',
  },
  'tx.lockHeldByFailure': {
    text: 'could not acquire a global lock: {error}; an operator must repair or resolve the holder first, see settee incidents',
  },
  'tx.readConflict': { text: '{xid} cannot commit: {error}; run the whole transaction again' },
  'tx.readTableRolledBack': {
    text: 'it has read rows of {table} that {xid} had changed, and that is rolled back',
  },
  'tx.readMaybeRolledBack': {
    text: 'it has read rows of {table}, and the coordinator cannot rule out that a change of them was rolled back',
  },
  'tx.gaveWay': {
    text: 'the holder waits for a row that this local transaction has locked: {error}',
  },
  'tx.deadlock': { text: 'could not acquire a global lock because of a deadlock: {error}' },
  'tx.queryFailed': { text: 'a query has failed' },
  'tx.callFailed': { text: 'a call in the global transaction {xid} failed: {error}' },
  // The text up to the semicolon is Seata's.
  'tx.clientTimedOut': {
    text: 'client detected transaction timeout before commit, so change to rollback, xid = {xid}; the work took longer than its timeoutMs of {timeoutMs}',
  },

  // After a message whose code starts with `database.`, the coordinator asks another process.
  'database.other': {
    text: 'the database that was reached as "{resourceId}" has no record of this branch, and is not known to be the one in which it ran; start a process that connects to that database, or resolve the branch if a restore or failover has lost its changes',
  },
  'database.unusable': { text: 'no pool of the process can write to the database: {error}' },
  // `@settee/drivers` cannot import this package, so it builds these two texts itself.
  'database.notConnected': {
    text: 'no connection to the database: {error}; the branch is tried again',
  },
  'database.timedOut': {
    text: 'the database did not answer within {limitMs} ms, so the connection to it was closed; the branch is tried again',
    former: ['the database did not answer within {limitMs} ms, so {advice}'],
  },

  // AT mode.
  'at.rolledBackEarly': {
    text: 'branch {branchId} of {xid} was rolled back before its local transaction committed; the global transaction has ended, so begin a new one',
  },
  'at.branchNotUndone': {
    text: 'the branch cannot be undone: {error}; remove the cause and retry the transaction, or choose which values its rows keep',
    former: [
      'the branch cannot be undone: {error}; remove the cause and run settee tx retry, or choose in the console which values its rows keep',
      'the branch cannot be undone: {error}; choose in {advice}',
    ],
  },
  'at.statementNotUndone': {
    text: 'the {sqlType} of {table} cannot be undone: {error}; remove the cause and retry the transaction, or choose which values its rows keep',
    former: [
      'the {sqlType} of {table} cannot be undone: {error}; remove the cause and run settee tx retry, or choose in the console which values its rows keep',
      'the {sqlType} of {table} cannot be undone: {error}; choose in {advice}',
    ],
  },
  'at.rowsChanged': { text: 'its rows were changed since' },
  'at.rowsChangedAgain': {
    text: 'the rows have changed again, so nothing was written; check their new values and decide again',
  },
  'at.tableChanged': { text: 'the table was dropped or altered' },
  'at.rowsReferenced': {
    text: 'rows of {table} now reference its rows',
    former: ['rows of {table} point at its rows by now'],
  },
  'at.parentMissing': { text: 'its rows reference rows of {table} that no longer exist' },
  'at.valueAssigned': { text: 'a trigger overwrites the restored value of {column}' },
  'at.keyAssigned': { text: 'a trigger changes the key of a restored row' },
  'at.uniqueValueTaken': { text: 'another row has taken its unique value' },

  // XA mode.
  'xa.committedOutside': {
    text: 'branch {branchId} of {xid} must be rolled back, but its proof row shows that it was committed; revert its changes manually',
    former: [
      'branch {branchId} of {xid} was to be rolled back, but somebody has committed it, {advice}',
    ],
  },
  'xa.rolledBackOutside': {
    text: 'branch {branchId} of {xid} must be committed, but it is not prepared and has no proof row (kept for {proofDays} days): it was rolled back, or the database has lost it; apply its changes manually',
    former: [
      'branch {branchId} of {xid} was to be committed, but it is not prepared and has no proof row (kept for {proofDays} days): {advice}',
    ],
  },
  'xa.outcomeUnknown': {
    text: 'branch {branchId} of {xid} is not prepared, and its client writes no proof: it may have been committed, rolled back or never prepared; check whether its changes exist',
    former: [
      'branch {branchId} of {xid} is not prepared, and its client writes no proof: {advice}',
    ],
  },
} as const

/** The stored and sent messages of global transactions, by stable code. */
export const txMessageCatalog: MessageCatalog<typeof definitions> =
  defineMessageCatalog(definitions)
