/**
 * What a client is told of a request that the journal has not confirmed.
 *
 *     why                                    exception code   carried out   commit, rollback
 *     no leader here, or it is stopping      NotRaftLeader    no            get no answer
 *     the lead, or the leader, was lost      IO               perhaps       get no answer
 *     the journal has failed                 IO for a branch  perhaps       see below
 *     it is full or busy                     of the request   no            see below
 *
 * Without an answer the connection is closed soon, and every client asks again. Seata's clients
 * never read the result code of a commit, and take the status UnKnown for success. From 2.0 on they
 * raise CommitHeuristic for Finished, which is true; an older one must get no answer at all.
 */
import type { SetteeError } from '@settee/kit'
import { txError } from '../errors.ts'
import { isVersionAtLeast } from '../protocol/client-version.ts'
import {
  ExceptionCode,
  GlobalStatus,
  MessageType,
  ResultCode,
  toWireOrdinal,
  type RequestMessage,
  type ResponseMessage,
} from '../protocol/index.ts'

const untakenCode = 'SETTEE_TX_COORDINATOR_UNAVAILABLE'

const codesOfErrors: Readonly<Record<string, ExceptionCode>> = {
  [untakenCode]: ExceptionCode.NotRaftLeader,
  SETTEE_TX_OUTCOME_UNKNOWN: ExceptionCode.IO,
  SETTEE_JOURNAL_NOT_LEADER: ExceptionCode.IO,
  SETTEE_JOURNAL_CLOSED: ExceptionCode.IO,
}
const brokenJournal = new Set(['SETTEE_JOURNAL_FAILED', 'SETTEE_JOURNAL_APPLY_FAILED'])
const codesOfRequests: Readonly<Record<number, ExceptionCode>> = {
  [MessageType.GlobalBegin]: ExceptionCode.BeginFailed,
  [MessageType.BranchRegister]: ExceptionCode.BranchRegisterFailed,
}

/** For a request of which nothing was carried out, so that any client may send it again. */
export function untaken(why: string): SetteeError {
  return txError(untakenCode, `${why}; nothing was done, try again`)
}

/** By its text, since clients before 2.0 have no code for it. */
export function isUntaken({ msg }: ResponseMessage): boolean {
  return msg.startsWith(`TransactionException[${untakenCode}:`)
}

/** The answer to a request of `type`; undefined when any would mislead a client of `version`. */
export function failedAnswer(
  type: RequestMessage['type'],
  error: SetteeError,
  version: string,
): ResponseMessage | undefined {
  const isCommit = type === MessageType.GlobalCommit
  const ofLeaving = codesOfErrors[error.code]
  if (ofLeaving !== undefined && (isCommit || type === MessageType.GlobalRollback)) return undefined
  if (isCommit && !isVersionAtLeast(version, 2, 0)) return undefined
  const mayExist = type === MessageType.BranchRegister && brokenJournal.has(error.code)
  const ofStore = mayExist ? ExceptionCode.IO : codesOfRequests[type]
  // Each encoder takes the fields that its message has.
  return {
    type: type + 1,
    resultCode: ResultCode.Failed,
    msg: `TransactionException[${error.code}: ${error.message}]`,
    exceptionCode: toWireOrdinal(ofLeaving ?? ofStore ?? ExceptionCode.FailedStore, version),
    globalStatus: isCommit ? GlobalStatus.Finished : GlobalStatus.UnKnown,
    xid: '',
    extraData: '',
    branchId: 0,
    lockable: false,
  } as ResponseMessage
}
