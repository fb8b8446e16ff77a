/** Turns the proofs of release 0.2.0 off and on. */
import type { ApiCall, AppContext } from '@settee/boot/internal'
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import { oldProofsCredential as fingerprint } from '../core/policy.ts'
import type { AccessState, Change } from '../core/state.ts'
import { accessError } from '../errors.ts'
import type { PolicyAccess } from '../policy-access.ts'
import type { Reports } from '../server/reports.ts'

interface Components {
  readonly ctx: AppContext
  readonly state: AccessState
  readonly access: PolicyAccess
  readonly reports: Reports
  readonly commit: (change: Change) => Promise<void>
}

const maxNamedCount = 10

export function createOldProofHandlers(components: Components) {
  const { state, access, commit } = components
  return {
    async revokeOldProofs({ force }: { readonly force: boolean }, { describe }: ApiCall) {
      if (state.certificates.has(fingerprint)) return { acceptsOldProofs: false }
      const refusal = findRefusal(components, force)
      if (refusal !== undefined) throw accessError('SETTEE_ACCESS_REFUSED', refusal)
      await commit({ kind: 'revokeCertificate', fingerprint })
      access.acceptOldProofsBriefly()
      const undo = { method: 'restoreOldProofs', request: {} }
      describe({ message: 'turned off the proofs that do not expire', undo })
      return { acceptsOldProofs: false }
    },
    async restoreOldProofs(_request: unknown, { describe }: ApiCall) {
      if (!state.certificates.has(fingerprint)) return { acceptsOldProofs: true }
      await commit({ kind: 'restoreCertificate', fingerprint })
      const undo = { method: 'revokeOldProofs', request: {} }
      describe({ message: 'turned on the proofs that do not expire', undo })
      return { acceptsOldProofs: true }
    },
  }
}

function findRefusal({ ctx, reports }: Components, isForced: boolean): string | undefined {
  const node = describeEarlierNode(ctx.cluster?.peers)
  if (node !== undefined) return `release 0.2.0 does not know proofs that expire, and ${node}`
  const instances = reports.listInstances().filter(({ needsOldProofs }) => needsOldProofs)
  const names = [...new Set(instances.map(({ application }) => JSON.stringify(application)))]
  if (isForced || names.length === 0) return undefined
  return `processes of ${names.slice(0, maxNamedCount).join(', ')} are of release 0.2.0, and calls with a token from or to them would fail; upgrade them, or add --force`
}
