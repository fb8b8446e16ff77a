/** Serves the requests that carry the plain reads of a transaction; see protocol/reads.ts. */
import type { SetteeError } from '@settee/kit/internal'
import { checkReads } from '../core/read-check.ts'
import { unmarkXid } from '../protocol/carried.ts'
import type { GlobalCommitRequest } from '../protocol/global-end.ts'
import {
  BranchStatus,
  BranchType,
  GlobalStatus,
  MessageType,
  type BranchRegisterRequest,
  type GlobalLockQueryRequest,
  type RequestMessage,
} from '../protocol/index.ts'
import {
  blockedData,
  encodeDependencies,
  encodeSuspects,
  hasReads,
  splitReads,
  type SentRead,
} from '../protocol/reads.ts'
import type { CoordinatorShell } from './coordinator.ts'
import type { RelatedIds } from './related-ids.ts'

type ReadRequest = BranchRegisterRequest | GlobalLockQueryRequest | GlobalCommitRequest

interface ReadContext {
  readonly shell: CoordinatorShell
  readonly relatedIds: RelatedIds | undefined
  readonly clientId: string
}

/** One of these functions is called, once. */
interface ReadOutcomes {
  /** Serves the request without its reads. @param dependsOn those for which a commit must wait. */
  readonly proceed: (request: ReadRequest, dependsOn: readonly string[]) => void
  /** Responds with LockableCheckFailed. */
  readonly refuse: (message: string) => void
  readonly fail: (error: SetteeError) => void
}

export function carriesReads(message: RequestMessage): message is ReadRequest {
  if (message.type === MessageType.GlobalCommit) return hasReads(message.extraData)
  return 'lockKey' in message && hasReads(message.applicationData)
}

export function serveReads(
  context: ReadContext,
  request: ReadRequest,
  outcomes: ReadOutcomes,
): void {
  const { shell, relatedIds } = context
  const isCommit = request.type === MessageType.GlobalCommit
  const sent = splitReads(isCommit ? request.extraData : request.applicationData)
  if (sent === undefined) return outcomes.refuse('the list of reads is malformed or too long')
  const plain = { ...request, [isCommit ? 'extraData' : 'applicationData']: sent.rest }
  const xid = unmarkXid(request.xid) ?? request.xid
  const resourceIdsOf = ({ resourceId, database }: SentRead): readonly string[] =>
    relatedIds?.idsOf(resourceId, database) ?? [resourceId]
  if (sent.rest === blockedData) {
    for (const rows of sent.reads) shell.giveWay(xid, resourceIdsOf(rows), rows)
    return outcomes.proceed(plain, [])
  }
  // After the decision, a request only asks for the outcome, or is refused as late.
  if (shell.statusOf(xid) !== GlobalStatus.Begin && shell.begins.findReserved(xid) === undefined)
    return outcomes.proceed(plain, [])
  const now = shell.now()
  const leadingSince = shell.idGap?.before ?? now
  const { reads, checkedAt } = sent
  const check = { reads, checkedAt, xid, now, leadingSince, resourceIdsOf }
  const { dependsOn, suspects } = checkReads(shell.state, check)
  if (suspects.length > 0) outcomes.refuse(encodeSuspects({ checkedAt: now, suspects }))
  else if (isCommit || sent.isEarly || dependsOn.length === 0) outcomes.proceed(plain, dependsOn)
  else
    storeDependencies(
      context,
      { xid, resourceId: reads[0]!.resourceId, dependsOn },
      { ...outcomes, onStored: () => outcomes.proceed(plain, []) },
    )
}

/**
 * Journals the dependencies of a called service's reads, because another process requests the
 * commit, perhaps of another leader. They are a branch without locks, which phase two does not call.
 */
function storeDependencies(
  { shell, clientId }: ReadContext,
  { xid, resourceId, dependsOn }: { xid: string; resourceId: string; dependsOn: readonly string[] },
  outcomes: ReadOutcomes & { readonly onStored: () => void },
): void {
  if (shell.begins.findReserved(xid) !== undefined && !shell.begins.isBeginning(xid))
    shell.begins.beginReserved(xid, '', () => {})
  const applicationData = encodeDependencies(dependsOn)
  shell.registerBranch(
    { xid, resourceId, clientId, branchType: BranchType.AT, lockKeys: '', applicationData },
    (refusal, error, branchId) => {
      if (error !== undefined) return outcomes.fail(error)
      if (refusal !== null) return outcomes.refuse(refusal.explanation || refusal.text)
      const report = { xid, branchId, status: BranchStatus.PhaseOne_Failed, applicationData: '' }
      shell.reportBranch(report, () => {})
      outcomes.onStored()
    },
    () => true,
  )
}
