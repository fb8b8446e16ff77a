/** Serves a client's request to commit. */
import { refuse } from '../core/refusal.ts'
import { refused } from '../core/result.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { ownerOnly, type GlobalCommitRequest } from '../protocol/global-end.ts'
import { ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import { commitCarrying } from './carried-requests.ts'
import type { CoordinatorShell } from './coordinator.ts'
import type { Reply } from './settle-waiters.ts'

type Client = Parameters<typeof commitCarrying>[1] & { readonly applicationId: string }

/** @param request `dependsOn` lists the open transactions whose changes the client has read. */
export function serveCommit(
  shell: CoordinatorShell,
  client: Client,
  request: Pick<GlobalCommitRequest, 'xid' | 'extraData'> & {
    readonly dependsOn: readonly string[]
  },
  reply: Reply,
): void {
  const { extraData, dependsOn } = request
  const carryingXid = unmarkXid(request.xid)
  const xid = carryingXid ?? request.xid
  const open = extraData === ownerOnly ? shell.state.transactions.get(xid) : undefined
  if (open?.status === GlobalStatus.Begin && open.applicationId !== client.applicationId) {
    const refusal = refuse(
      ExceptionCode.GlobalTransactionStatusInvalid,
      `Global transaction[${xid}] was not committed`,
      `"${open.applicationId}" began it, so "${client.applicationId}" may only roll it back`,
    )
    return reply(undefined, { ...refused(refusal), status: GlobalStatus.Begin })
  }
  const isCarrying = carryingXid !== undefined
  const run = (): void =>
    isCarrying ? commitCarrying(shell, client, { xid, extraData }, reply) : shell.commit(xid, reply)
  shell.dependentCommits.commit({ xid, dependsOn, isCarrying, run, reply })
}
