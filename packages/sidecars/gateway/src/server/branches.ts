/** What the coordinator of this control plane knows about the branches of gateways. */
import type { AppContext } from '@settee/boot/internal'
import { findCoordinator } from '@settee/tx/internal/module'
import type { Attempts } from '../sites/protocol.ts'
import { parseAction, resourcePrefix } from '../tcc/stored-action.ts'

/** The names of the sites at which actions have not ended. */
export function listPendingSites(ctx: AppContext): string[] {
  const names = new Set<string>()
  for (const { branches } of findCoordinator(ctx)?.state.transactions.values() ?? []) {
    for (const { resourceId, isEnded } of branches) {
      if (!isEnded && resourceId.startsWith(resourcePrefix))
        names.add(resourceId.slice(resourcePrefix.length))
    }
  }
  return [...names]
}

export function listAttempts(ctx: AppContext, xid: string, callId: string): Attempts {
  const all = findCoordinator(ctx)?.state.transactions.get(xid)?.branches ?? []
  const attempts = all.filter(
    ({ resourceId, applicationData }) =>
      resourceId.startsWith(resourcePrefix) && parseAction(applicationData)?.callId === callId,
  )
  return {
    branches: attempts.map(({ branchId, applicationData }) => ({
      branchId,
      // The rest has the caller's trace, whose baggage may be business data.
      applicationData: JSON.stringify({ actionContext: parseAction(applicationData) }),
    })),
  }
}
