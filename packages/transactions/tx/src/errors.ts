/** The error codes of `tx`. */
import {
  branchErrors,
  defineErrors,
  type ErrorFactory,
  type SetteeError,
} from '@settee/kit/internal'

/** The error codes of global transactions, each with its meaning and whether it is retryable. */
export const txErrors = {
  ...branchErrors,
  // Errors of both client and coordinator.
  SETTEE_TX_BAD_MESSAGE: {
    retryable: false,
    summary: 'The bytes are not a valid message of the Seata protocol.',
  },
  SETTEE_TX_BEGIN_FAILED: {
    retryable: true,
    summary: 'The coordinator did not begin the global transaction.',
  },
  SETTEE_TX_BRANCH_REFUSED: {
    retryable: false,
    summary: 'The coordinator refused a branch: the global transaction is unknown or ending.',
  },
  SETTEE_TX_LOCK_CONFLICT: {
    retryable: true,
    summary: 'Another global transaction holds a row; try again after it has ended.',
  },
  SETTEE_TX_OUTCOME_UNKNOWN: {
    retryable: false,
    summary: 'The coordinator did not answer; the outcome is decided there and will be applied.',
  },
  SETTEE_TX_DIRTY_DATA: {
    retryable: false,
    summary: 'A row was changed outside global transactions, so it cannot be rolled back.',
  },
  SETTEE_TX_BAD_UNDO_LOG: {
    retryable: false,
    summary: 'An undo log cannot be read.',
  },
  SETTEE_TX_BAD_RECORD: {
    retryable: false,
    summary: 'This version of the coordinator cannot read a journal record or snapshot.',
  },
  SETTEE_TX_REPAIR_REFUSED: {
    retryable: false,
    summary: 'The branch cannot be repaired, retried or resolved in its current state.',
  },
  SETTEE_TX_ERASE_REFUSED: {
    retryable: false,
    summary: 'The transaction has not finished.',
  },
  SETTEE_TX_STORE_FAILED: {
    retryable: true,
    summary: 'The coordinator cannot write its journal and refuses new work.',
  },

  // Errors of the client.
  SETTEE_TX_COORDINATOR_UNAVAILABLE: {
    retryable: true,
    summary: 'The coordinator could not be reached in time; nothing was sent.',
  },
  SETTEE_TX_TIMEOUT: {
    retryable: true,
    summary:
      'The timeout of the global transaction or of the request had passed; nothing was sent.',
  },
  SETTEE_TX_REGISTRATION_REFUSED: {
    retryable: false,
    summary: 'The coordinator does not accept this application.',
  },
  SETTEE_TX_BRANCH_UNCONFIRMED: {
    retryable: true,
    summary: 'A branch registration got no response; the local transaction must roll back.',
  },
  SETTEE_TX_COMMIT_FAILED: {
    retryable: false,
    summary: 'The commit is decided, but a branch cannot be committed without an operator.',
  },
  SETTEE_TX_ROLLBACK_FAILED: {
    retryable: false,
    summary: 'The rollback could not be delivered, or a branch cannot be rolled back.',
  },
  SETTEE_TX_CLOSED: { retryable: false, summary: 'The transaction client was closed.' },

  // XA mode.
  SETTEE_TX_XA_UNAVAILABLE: {
    retryable: false,
    summary: 'The database version or settings, or the length of the xid, do not allow XA.',
  },
  SETTEE_TX_HEURISTIC: {
    retryable: false,
    summary: 'An XA branch was ended outside Settee, possibly against the decided outcome.',
  },

  // The barrier.
  SETTEE_TX_BARRIER_MISSING: {
    retryable: false,
    summary:
      'The table of the barrier was never created, or has been dropped; the message has the remedy.',
  },
  SETTEE_TX_BARRIER_REFUSED: {
    retryable: false,
    summary: 'The work arrived after its cancel, or a confirm arrived without its try.',
  },
  SETTEE_TX_BARRIER_NO_RESULT: {
    retryable: false,
    summary:
      'A barrier has a record of the work, but not the result that a repeated step asks for.',
  },
  SETTEE_TX_BARRIER_TORN: {
    retryable: false,
    summary: 'A Redis script failed after it had written; an operator must revert its writes.',
  },
  SETTEE_TX_BARRIER_ROLLED_BACK: {
    retryable: true,
    summary: 'The work in a barrier caught an error that aborted its local transaction.',
  },

  // The pool of a SQLite database.
  SETTEE_TX_SQLITE_UNUSABLE: {
    retryable: false,
    summary: 'The SQLite database cannot be put under global transactions.',
  },
  SETTEE_TX_POOL_OVERLOADED: {
    retryable: true,
    summary: 'Too many callers wait for the writer of the database.',
  },
  SETTEE_TX_POOL_TIMEOUT: {
    retryable: true,
    summary: 'The writer of the database did not become free in time, or was held too long.',
  },
  SETTEE_TX_POOL_CLOSED: {
    retryable: false,
    summary: 'The pool was closed.',
  },
} as const

/** A code in {@link txErrors}. */
export type TxErrorCode = keyof typeof txErrors

export const txError: ErrorFactory<TxErrorCode> = defineErrors(txErrors)

export function badOption(message: string): SetteeError {
  return txError('SETTEE_TX_BAD_OPTION', message)
}
