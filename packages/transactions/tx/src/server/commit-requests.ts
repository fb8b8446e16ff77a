/** Serves a client's request to commit. */
import { refuse } from '../core/refusal.ts'
import { refused } from '../core/result.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { ownerOnly, type GlobalCommitRequest } from '../protocol/global-end.ts'
import { ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import { commitCarrying } from './carried-requests.ts'
import type { CoordinatorShell } from './coordinator.ts'
import { isBegunByRun } from './manual-commits.ts'
import type { Reply } from './settle-waiters.ts'

type Client = Parameters<typeof commitCarrying>[1] & { readonly applicationId: string }

/** @param request `dependsOn` lists the open transactions whose changes the client has read. */
export function serveCommit(
  shell: CoordinatorShell,
  client: Client,
  request: Pick<GlobalCommitRequest, 'xid' | 'extraData'> & {
    readonly dependsOn: readonly string[]
  },
  sendReply: Reply,
): void {
  const { extraData, dependsOn } = request
  const carryingXid = unmarkXid(request.xid)
  const xid = carryingXid ?? request.xid
  const reply: Reply = (error, result) => {
    const refusal = result?.refusal === null ? shell.snapshots.findInvisibleCommit(xid) : null
    sendReply(error, refusal === null ? result : { ...result!, refusal })
  }
  const problem = extraData === ownerOnly ? findOwnerProblem(shell, client, xid) : undefined
  if (problem !== undefined) {
    const refusal = refuse(
      ExceptionCode.GlobalTransactionStatusInvalid,
      `Global transaction[${xid}] was not committed`,
      problem,
    )
    return reply(undefined, { ...refused(refusal), status: GlobalStatus.Begin })
  }
  const isCarrying = carryingXid !== undefined
  const run = (): void =>
    isCarrying ? commitCarrying(shell, client, { xid, extraData }, reply) : shell.commit(xid, reply)
  shell.dependentCommits.commit({ xid, dependsOn, isCarrying, run, reply })
}

/** Returns why the client must not commit the transaction with `tx.commit`. */
function findOwnerProblem(
  shell: CoordinatorShell,
  client: Client,
  xid: string,
): string | undefined {
  const transaction = shell.state.transactions.get(xid)
  if (transaction !== undefined && transaction.status !== GlobalStatus.Begin) return undefined
  if (transaction !== undefined && transaction.applicationId !== client.applicationId)
    return `"${transaction.applicationId}" began it, so "${client.applicationId}" may only roll it back`
  return isBegunByRun(shell, xid) ? 'tx.run began it, and commits it when its work ends' : undefined
}
