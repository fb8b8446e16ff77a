/** How a client with its own token identifies itself, in the `extraData` of its registration. */
import { isServiceToken } from '@settee/kit/internal'

/** The name for which the proof is made. @format */
export const proofAudience = 'settee.tx'

/**
 * Seata's `extraData` consists of lines of `key=value`.
 * @param proof a proof, or the token itself if the process cannot make proofs.
 */
export function encodeProof(proof: string | undefined): string {
  if (proof === undefined) return ''
  return `${isServiceToken(proof) ? 'settee-token' : 'settee-caller'}=${proof}\n`
}

export function decodeToken(extraData: string): string | undefined {
  return /^settee-token=(.*)$/m.exec(extraData)?.[1]
}

export function decodeProof(extraData: string): string | undefined {
  return /^settee-caller=(.*)$/m.exec(extraData)?.[1]
}
