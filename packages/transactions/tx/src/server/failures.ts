/**
 * The response to a request that the journal has not confirmed.
 *
 *     cause                                  exception code   executed   commit, rollback
 *     not the leader, or stopping            NotRaftLeader    no         get no response
 *     leadership, or the leader, was lost    IO               perhaps    get no response
 *     the journal has failed                 IO for a branch  perhaps    see below
 *     the journal is full or busy            of the request   no         see below
 *     an access rule refuses it              of the request   no         see below
 *
 * Without a response the connection is closed soon, and every client retries. Seata's clients never
 * read the result code of a commit, and treat the status UnKnown as success. From 2.0 they raise
 * CommitHeuristic for Finished, which is accurate; an older client must get no response at all.
 */
import type { SetteeError } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { isVersionAtLeast } from '../protocol/client-version.ts'
import { deniedCode } from '../protocol/denial.ts'
import {
  ExceptionCode,
  GlobalStatus,
  MessageType,
  ResultCode,
  toWireOrdinal,
  type RequestMessage,
  type ResponseMessage,
} from '../protocol/index.ts'

const notExecutedCode = 'SETTEE_TX_COORDINATOR_UNAVAILABLE'

const codesByError: Readonly<Record<string, ExceptionCode>> = {
  [notExecutedCode]: ExceptionCode.NotRaftLeader,
  SETTEE_TX_OUTCOME_UNKNOWN: ExceptionCode.IO,
  SETTEE_JOURNAL_NOT_LEADER: ExceptionCode.IO,
  SETTEE_JOURNAL_CLOSED: ExceptionCode.IO,
}
const brokenJournalCodes = new Set(['SETTEE_JOURNAL_FAILED', 'SETTEE_JOURNAL_APPLY_FAILED'])
const codesByRequestType: Readonly<Record<number, ExceptionCode>> = {
  [MessageType.GlobalBegin]: ExceptionCode.BeginFailed,
  [MessageType.BranchRegister]: ExceptionCode.BranchRegisterFailed,
}
/** A denial of these gets its own exception code, because those of a failed store invite a retry. */
const branchRequestTypes = new Set<number>([MessageType.BranchRegister, MessageType.BranchReport])

/** The error for a request that was not executed, so that any client may send it again. */
export function notExecuted(reason: string): SetteeError {
  return txError(notExecutedCode, `${reason}; nothing was done, try again`)
}

/** Recognises {@link notExecuted} by its text, because clients before 2.0 have no code for it. */
export function wasNotExecuted({ msg }: ResponseMessage): boolean {
  return msg.startsWith(`TransactionException[${notExecutedCode}:`)
}

/**
 * The failure response to a request of `type`; undefined if any response would mislead a client of
 * `version`.
 */
export function buildFailureResponse(
  type: RequestMessage['type'],
  error: SetteeError,
  version: string,
): ResponseMessage | undefined {
  const isCommit = type === MessageType.GlobalCommit
  const leadershipCode = codesByError[error.code]
  if (leadershipCode !== undefined && (isCommit || type === MessageType.GlobalRollback))
    return undefined
  if (isCommit && !isVersionAtLeast(version, 2, 0)) return undefined
  const mayBranchExist = type === MessageType.BranchRegister && brokenJournalCodes.has(error.code)
  const isBranchDenied = error.code === deniedCode && branchRequestTypes.has(type)
  const ownCode = isBranchDenied ? ExceptionCode.FailedToAddBranch : codesByRequestType[type]
  const storeCode = mayBranchExist ? ExceptionCode.IO : ownCode
  // The object has the fields of all response types. Each encoder reads only the fields of its own
  // type.
  return {
    type: type + 1,
    resultCode: ResultCode.Failed,
    msg: `TransactionException[${error.code}: ${error.message}]`,
    exceptionCode: toWireOrdinal(leadershipCode ?? storeCode ?? ExceptionCode.FailedStore, version),
    globalStatus: isCommit ? GlobalStatus.Finished : GlobalStatus.UnKnown,
    xid: '',
    extraData: '',
    branchId: 0,
    lockable: false,
  } as ResponseMessage
}

/** The response to a request whose reads the coordinator has not accepted; see protocol/reads.ts. */
export function buildReadRefusal(
  type: RequestMessage['type'],
  msg: string,
  version: string,
): ResponseMessage {
  const exceptionCode = toWireOrdinal(ExceptionCode.LockableCheckFailed, version)
  const fields = { globalStatus: GlobalStatus.Begin, branchId: 0, lockable: false }
  return {
    type: type + 1,
    resultCode: ResultCode.Failed,
    msg,
    exceptionCode,
    ...fields,
  } as ResponseMessage
}
