/**
 * Decides which application gets the phase two of a new branch. That is the application that
 * registers it, except in Seata's remote form of TCC, where the caller registers a branch for the
 * provider's action.
 *
 * Seata's coordinator up to 1.6 chooses any other application with the same action name, and only in
 * phase two. This coordinator chooses at registration, and stores the choice as the branch's client.
 * So a cancel never reaches an unrelated action while the right application is down.
 */
import { refuse, type Refusal } from '../core/refusal.ts'
import { BranchType, ExceptionCode, type BranchRegisterRequest } from '../protocol/index.ts'
import type { Channel, ChannelTable } from './channel-table.ts'

/** Returns a connection of the branch's application, or the refusal if that is not certain. */
export function findBranchOwner<TableChannel extends Channel>(
  channels: ChannelTable<TableChannel>,
  registrant: TableChannel,
  { xid, branchType, resourceId, applicationData }: BranchRegisterRequest,
  mayServe?: (channel: TableChannel) => boolean,
): TableChannel | Refusal {
  if (branchType !== BranchType.TCC || channels.serves(registrant, resourceId)) return registrant
  // Only Seata's TCC interceptor and `remoteTcc` write this field.
  if (!applicationData.includes('"sys::prepare"')) return registrant
  const providers = channels.findProviders(resourceId, mayServe)
  if (providers.has(registrant.applicationId)) return registrant
  if (providers.size === 1) return providers.values().next().value!
  const names = Array.from(providers.keys(), (name) => `"${name}"`).join(', ')
  return refuse(
    ExceptionCode.FailedToAddBranch,
    `Failed to store branch xid = ${xid}`,
    providers.size === 0
      ? `no connected application provides the TCC action "${resourceId}"; start its provider, or correct the name`
      : `the applications ${names} all provide a TCC action "${resourceId}"; give each action its own name`,
  )
}
