/**
 * Why a registration was refused. In frames of version 1, which Settee's clients send, Seata's
 * response has no field for a reason, so the reason follows the coordinator's version. Seata's
 * clients only log the version of a refusal.
 */
import type { InternalAccess } from '@settee/kit/internal'
import { decodeProof } from './proof.ts'

/** @format */
const separator = '; refused: '

/** The reason for a known token whose proof is too old, or of a form that is turned off. @format */
export const outdatedProofReason =
  'the proof of its token is out of date; check that this process reaches the HTTP API of the control plane'

/** The reason for refusing a client whose proof or token in `extraData` identifies nobody. */
export function explainUnknownCaller(access: InternalAccess, extraData: string): string {
  return access.explainProof?.(decodeProof(extraData) ?? '') === undefined
    ? 'the token of this process is unknown or revoked; give it a new one'
    : outdatedProofReason
}

/** Returns the field `version` of a response; `reason` is '' if the client is accepted. */
export function appendRefusal(version: string, reason: string): string {
  return reason === '' ? version : version + separator + reason
}

/** Returns '' if the coordinator has given no reason. */
export function readRefusal(response: { readonly msg: string; readonly version: string }): string {
  const { msg, version } = response
  const index = version.indexOf(separator)
  return index === -1 ? msg : version.slice(index + separator.length)
}
