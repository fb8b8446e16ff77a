/** What a process needs to identify callers and to decide: the rules and the credentials. */
import type { NamedRuleFile } from './rule-set.ts'

/** The version of the policy's format, in responses and in the cache file. */
export const policyFormat = 1

/**
 * Each of the two parts has a stamp, which is 0 before its first change and grows with each change.
 * It is at least the time of the change, so a control plane that was restored from a backup does
 * not use a stamp twice. @format
 */
export interface Policy {
  readonly rules: {
    readonly stamp: number
    /** The number of changes, for operators. */
    readonly version: number
    readonly files: readonly NamedRuleFile[]
  }
  readonly credentials: {
    readonly stamp: number
    /** The tokens that have not been revoked. */
    readonly keys: readonly PublicToken[]
    /** Token ids and certificate fingerprints. */
    readonly revoked: readonly string[]
  }
}

/** What every process may know of a service token. @format */
export interface PublicToken {
  readonly id: string
  readonly service: string
  /** An Ed25519 key in base64url. */
  readonly publicKey: string
}

export const emptyPolicy: Policy = {
  rules: { stamp: 0, version: 0, files: [] },
  credentials: { stamp: 0, keys: [], revoked: [] },
}
