/** Serves a status request, whose extra data may also carry a notice, a claim or a request for a snapshot. */
import { messageOf } from '@settee/kit/internal'
import { answered } from '../core/result.ts'
import { txError } from '../errors.ts'
import { decodeClaim, encodeHolder } from '../protocol/claim.ts'
import { leavingSoon, searchArchive } from '../protocol/global-end.ts'
import { manualCommitNotice } from '../protocol/offers.ts'
import { decodeSnapshotRequest, encodeSnapshotMessage } from '../protocol/snapshot.ts'
import { GlobalStatus } from '../protocol/status.ts'
import { findArchivedStatus } from './archived-status.ts'
import type { ClientRights } from './client-rights.ts'
import type { CoordinatorShell } from './coordinator.ts'
import { allowManualCommit } from './manual-commits.ts'
import { findStatus } from './reserved-requests.ts'
import type { Reply } from './settle-waiters.ts'

interface Client {
  readonly applicationId: string
  readonly rights: ClientRights
  readonly role: Parameters<typeof findStatus>[2]
}

/** One of these functions is called, once. */
interface Responses {
  readonly reply: Reply
  /** Only a response with the result Failed can have a text. */
  readonly sendText: (text: string) => void
}

export function serveStatus(
  shell: CoordinatorShell,
  { applicationId, rights, role }: Client,
  { xid, extraData }: { readonly xid: string; readonly extraData: string },
  { reply, sendText }: Responses,
): void {
  const request = decodeSnapshotRequest(extraData)
  if (request !== undefined) {
    const denial = request.kind === 'pause' ? rights.checkPause(request) : undefined
    if (denial !== undefined) return reply(denial, undefined)
    return shell.snapshots.serve(request, (error, response) =>
      response === undefined ? reply(error, undefined) : sendText(encodeSnapshotMessage(response)),
    )
  }
  const claim = shell.hasFormat6 ? decodeClaim(extraData) : undefined
  if (claim !== undefined) {
    return shell.begins.claim(xid, claim, applicationId, (error, result) =>
      result?.holder === undefined ? reply(error, result) : sendText(encodeHolder(result.holder)),
    )
  }
  if (extraData === leavingSoon) shell.releaseBatch()
  if (extraData === manualCommitNotice) allowManualCommit(shell.state.transactions.get(xid))
  // Another node may have taken over unnoticed.
  shell.confirm((failure) => {
    if (failure !== undefined) return reply(failure, undefined)
    const status = findStatus(shell, xid, role)
    if (status !== GlobalStatus.Finished || extraData !== searchArchive)
      return reply(undefined, answered(status))
    findArchivedStatus(shell.archive, xid).then(
      (archivedStatus) => reply(undefined, answered(archivedStatus)),
      (error: unknown) => reply(txError('SETTEE_TX_STORE_FAILED', messageOf(error)), undefined),
    )
  })
}
