/** Chooses the connection for a phase-two call, among those that the access rules allow it to. */
import type { BranchCall } from '../core/phase-two.ts'
import type { CoordinatorState } from '../core/state.ts'
import { applicationOf, sagaBranchId, splitClientId } from '../core/transaction.ts'
import type { ChannelTable } from './channel-table.ts'
import type { Session } from './session.ts'

/**
 * Prefers a client that has the right to the resource. Otherwise the call goes to the application that
 * has registered the branch, even if it has lost the right since.
 */
export function findSession(
  channels: ChannelTable<Session>,
  state: CoordinatorState,
  call: BranchCall,
  isWanted: (session: Session) => boolean = () => true,
): Session | undefined {
  const { resourceId } = call
  const find = (hasRight: (session: Session) => boolean): Session | undefined =>
    channels.find(call, (session) => isWanted(session) && hasRight(session))
  const best = channels.find(call, isWanted)
  if (best === undefined) return undefined
  if (best.rights.isBoundToCaller(resourceId)) {
    const { callerHash } = splitClientId(call.clientId)
    // A branch without a caller may be from before its service had an identity.
    if (callerHash !== '') return find(({ rights }) => rights.callerHash === callerHash)
  }
  if (!best.rights.restrictsResources) return best
  // The connection that has registered the branch may hold its local transaction.
  if (best.clientId === call.clientId) return best
  const rightful = find(({ rights }) => !rights.checkResource(resourceId))
  const transaction = state.transactions.get(call.xid)
  // An orphan has no record of who has registered it.
  if (rightful !== undefined || transaction === undefined) return rightful
  const clientId =
    call.branchId === sagaBranchId
      ? (transaction.branches[0]?.clientId ?? `${transaction.applicationId}:0.0.0.0:0`)
      : call.clientId
  const application = applicationOf({ clientId })
  return find(
    ({ rights, applicationId }) =>
      (rights.callerHash !== '' || applicationId === application) &&
      !rights.checkBranch({ resourceId, clientId }),
  )
}
