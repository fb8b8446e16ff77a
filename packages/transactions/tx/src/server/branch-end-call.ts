/** The coordinator's phase-two call to a resource manager. */
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import type { BranchOutcome } from '../core/commands.ts'
import { failedOutcome, type BranchCall } from '../core/phase-two.ts'
import {
  BranchStatus,
  MessageType,
  nameOf,
  ResultCode,
  type ResponseMessage,
} from '../protocol/index.ts'
import { SeataCall, type AnsweredRequest } from '../protocol/peer.ts'

/**
 * The timeout for the response of a resource manager, in ms. Seata's equivalent:
 * rpcTcRequestTimeout.
 */
export const branchCallTimeoutMs = 15_000

/** One attempt to end a branch. */
export class BranchEndCall extends SeataCall {
  readonly message: AnsweredRequest
  readonly timeoutMs = branchCallTimeoutMs
  readonly #call: BranchCall
  readonly #done: (outcome: BranchOutcome) => void

  constructor(call: BranchCall, done: (outcome: BranchOutcome) => void) {
    super()
    const { xid, branchId, branchType, resourceId, applicationData } = call
    this.#call = call
    this.#done = done
    this.message = {
      type: call.direction === 'commit' ? MessageType.BranchCommit : MessageType.BranchRollback,
      xid,
      branchId,
      branchType,
      resourceId,
      applicationData,
    }
  }

  onAnswer(response: ResponseMessage): void {
    if (
      response.type !== MessageType.BranchCommitResult &&
      response.type !== MessageType.BranchRollbackResult
    ) {
      return
    }
    // An unretryable status arrives as a failed result, because only a failed result can carry a
    // reason.
    const isUnretryable =
      response.branchStatus === BranchStatus.PhaseTwo_CommitFailed_Unretryable ||
      response.branchStatus === BranchStatus.PhaseTwo_RollbackFailed_Unretryable
    if (response.resultCode === ResultCode.Failed && !isUnretryable) {
      return this.#done(failedOutcome(this.#call, response.msg))
    }
    const { xid, branchId } = this.#call
    const isEnded =
      response.branchStatus === BranchStatus.PhaseTwo_Committed ||
      response.branchStatus === BranchStatus.PhaseTwo_Rollbacked
    const error = isEnded ? '' : response.msg || nameOf(BranchStatus, response.branchStatus)
    this.#done({ xid, branchId, status: response.branchStatus, error })
  }

  onFailure(error: SetteeError): void {
    this.#done(failedOutcome(this.#call, isSetteeError(error) ? error.message : messageOf(error)))
  }
}
