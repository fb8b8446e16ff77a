/**
 * Maps the status in the coordinator's response to the result of a commit or rollback request.
 *
 *     status in the response                            commit                rollback
 *     Committed, AsyncCommitting, Committing,           done                  ROLLBACK_FAILED
 *       CommitRetrying, StopCommitOrCommitRetry
 *     CommitFailed, CommitRetryTimeout                  COMMIT_FAILED         ROLLBACK_FAILED
 *     Rollbacked, Rollbacking, RollbackRetrying,        ROLLED_BACK           done
 *       StopRollbackOrRollbackRetry
 *     TimeoutRollbacked, TimeoutRollbacking,            ROLLED_BACK           done
 *       TimeoutRollbackRetrying
 *     RollbackFailed, RollbackRetryTimeout,             ROLLED_BACK           ROLLBACK_FAILED
 *       TimeoutRollbackFailed
 *     Finished, Deleting                                OUTCOME_UNKNOWN       done
 *     result Failed with TimeoutRollbacking: a veto     ROLLED_BACK
 *       with LockKeyConflict: its reads are undone      LOCK_CONFLICT
 *     CommitFailed with FailedToAddBranch               COMMIT_FAILED
 *     Begin with GlobalTransactionStatusInvalid         PROPAGATION
 *     UnKnown, Begin, or result Failed                  retry                 retry
 *
 * Once phase two has begun, the outcome is decided and the coordinator continues until it is
 * reached. Some texts come from DefaultGlobalTransaction and TransactionalTemplate in
 * org.apache.seata.tm.api.
 */
import type { SetteeError } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import {
  ExceptionCode,
  GlobalStatus,
  nameOf,
  ResultCode,
  type GlobalCommitResponse,
  type GlobalRollbackResponse,
  type TransactionResult,
} from '../protocol/index.ts'
import { readConflictError } from './lock-conflict.ts'

type Ending =
  | 'undecided'
  | 'committed'
  | 'commitFailed'
  | 'rolledBack'
  | 'timedOut'
  | 'rollbackFailed'
  | 'gone'

const endings: Readonly<Record<GlobalStatus, Ending>> = {
  [GlobalStatus.UnKnown]: 'undecided',
  [GlobalStatus.Begin]: 'undecided',
  [GlobalStatus.Committing]: 'committed',
  [GlobalStatus.CommitRetrying]: 'committed',
  [GlobalStatus.AsyncCommitting]: 'committed',
  [GlobalStatus.Committed]: 'committed',
  [GlobalStatus.StopCommitOrCommitRetry]: 'committed',
  [GlobalStatus.CommitFailed]: 'commitFailed',
  [GlobalStatus.CommitRetryTimeout]: 'commitFailed',
  [GlobalStatus.Rollbacking]: 'rolledBack',
  [GlobalStatus.RollbackRetrying]: 'rolledBack',
  [GlobalStatus.Rollbacked]: 'rolledBack',
  [GlobalStatus.StopRollbackOrRollbackRetry]: 'rolledBack',
  [GlobalStatus.TimeoutRollbacking]: 'timedOut',
  [GlobalStatus.TimeoutRollbackRetrying]: 'timedOut',
  [GlobalStatus.TimeoutRollbacked]: 'timedOut',
  [GlobalStatus.RollbackFailed]: 'rollbackFailed',
  [GlobalStatus.RollbackRetryTimeout]: 'rollbackFailed',
  [GlobalStatus.TimeoutRollbackFailed]: 'rollbackFailed',
  [GlobalStatus.Finished]: 'gone',
  [GlobalStatus.Deleting]: 'gone',
}

type EndResponse = GlobalCommitResponse | GlobalRollbackResponse

/** Returns a retryable error if the response does not give the outcome. */
export function findUndecidedError(response: EndResponse): SetteeError | undefined {
  if (endingOf(response) !== 'undecided' || areReadsRefused(response)) return undefined
  const status = nameOf(GlobalStatus, response.globalStatus)
  return txError(
    'SETTEE_TX_STORE_FAILED',
    response.msg === '' ? `the coordinator answered with status ${status}` : response.msg,
  )
}

/** Whether the coordinator has refused a request because of the reads that it carries. */
export function areReadsRefused({ exceptionCode }: TransactionResult): boolean {
  return exceptionCode === ExceptionCode.LockableCheckFailed
}

/** Returns the error for a commit that did not succeed. The response must not be undecided. */
export function findCommitError(
  xid: string,
  response: GlobalCommitResponse,
): SetteeError | undefined {
  if (endingOf(response) === 'committed') return undefined
  const status = nameOf(GlobalStatus, response.globalStatus)
  const details = { details: { xid, status } }
  switch (endingOf(response)) {
    case 'vetoed':
      if (response.exceptionCode === ExceptionCode.LockKeyConflict) {
        const error = txMessageCatalog.identify(response.msg)?.values['why'] ?? response.msg
        return readConflictError(xid, error)
      }
      return txError('SETTEE_TX_ROLLED_BACK', response.msg, { details: { xid } })
    case 'incomplete':
      return txError('SETTEE_TX_COMMIT_FAILED', response.msg, details)
    case 'notOwner':
      return txError('SETTEE_TX_PROPAGATION', response.msg, { details: { xid } })
    case 'timedOut':
      return txError(
        'SETTEE_TX_ROLLED_BACK',
        `Global transaction[${xid}] is timeout and will be rollback[TC]. Its work took longer ` +
          'than timeoutMs: make it faster or raise timeoutMs',
        details,
      )
    case 'rolledBack':
    case 'rollbackFailed':
      return txError(
        'SETTEE_TX_ROLLED_BACK',
        `Global transaction[${xid}] was rolled back by another client before its commit arrived; ` +
          `its status is ${status}`,
        details,
      )
    case 'commitFailed':
      return txError(
        'SETTEE_TX_COMMIT_FAILED',
        `Global transaction[${xid}] must be committed, but a branch cannot commit (${status}); an ` +
          'operator must resolve it in the console',
        details,
      )
    default:
      return txError(
        'SETTEE_TX_OUTCOME_UNKNOWN',
        `Global transaction[${xid}] not found, may be rollbacked.`,
        details,
      )
  }
}

/** Returns the error for a rollback that did not succeed. The response must not be undecided. */
export function findRollbackError(
  xid: string,
  response: GlobalRollbackResponse,
): SetteeError | undefined {
  const status = nameOf(GlobalStatus, response.globalStatus)
  const details = { details: { xid, status } }
  switch (endingOf(response)) {
    case 'committed':
    case 'commitFailed':
      return txError(
        'SETTEE_TX_ROLLBACK_FAILED',
        `Global transaction[${xid}] cannot be rolled back: it was committed (${status})`,
        details,
      )
    case 'rollbackFailed':
      return txError(
        'SETTEE_TX_ROLLBACK_FAILED',
        `a branch of Global transaction[${xid}] cannot be rolled back (${status}); an operator must ` +
          'repair or resolve it in the console',
        details,
      )
    default:
      return undefined
  }
}

/** The progress of a rollback in this status. */
export function rollbackStatusOf(status: GlobalStatus): 'finished' | 'unfinished' | 'failed' {
  if (status === GlobalStatus.Rollbacked || status === GlobalStatus.TimeoutRollbacked)
    return 'finished'
  // An operator has stopped the retries.
  if (status === GlobalStatus.StopRollbackOrRollbackRetry) return 'failed'
  const ending = endings[status]
  if (ending === 'gone') return 'finished'
  return ending === 'rolledBack' || ending === 'timedOut' ? 'unfinished' : 'failed'
}

export function endingOfStatus(status: GlobalStatus): Ending {
  return endings[status]
}

function endingOf(response: EndResponse): Ending | 'vetoed' | 'notOwner' | 'incomplete' {
  if (response.resultCode === ResultCode.Success) return endings[response.globalStatus]
  if (response.globalStatus === GlobalStatus.TimeoutRollbacking) return 'vetoed'
  const lacksBranches = response.exceptionCode === ExceptionCode.FailedToAddBranch
  if (lacksBranches && response.globalStatus === GlobalStatus.CommitFailed) return 'incomplete'
  const isInvalid = response.exceptionCode === ExceptionCode.GlobalTransactionStatusInvalid
  if (isInvalid && response.globalStatus === GlobalStatus.Begin) return 'notOwner'
  return response.exceptionCode === ExceptionCode.GlobalTransactionNotExist ? 'gone' : 'undecided'
}
