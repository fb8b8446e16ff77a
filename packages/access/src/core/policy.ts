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

/** The stamps of the parts that a process has. @format */
export interface Stamps {
  readonly rulesStamp: number
  readonly credentialsStamp: number
}

/** The response to a report: the parts that are newer than those of the process. @format */
export interface PolicyUpdate extends Partial<Policy>, Stamps {
  readonly format: number
  /** The sequence number of the last batch of traffic that has been counted. */
  readonly sequence?: number | undefined
}

export function stampsOf({ rules, credentials }: Policy): Stamps {
  return { rulesStamp: rules.stamp, credentialsStamp: credentials.stamp }
}

export function updateFor(known: Stamps, policy: Policy): PolicyUpdate {
  const { rules, credentials } = policy
  return {
    format: policyFormat,
    ...stampsOf(policy),
    ...(rules.stamp > known.rulesStamp && { rules }),
    ...(credentials.stamp > known.credentialsStamp && { credentials }),
  }
}

/** Whether `one` has a change that `other` lacks. */
export function isAhead(one: Stamps, other: Stamps): boolean {
  return one.rulesStamp > other.rulesStamp || one.credentialsStamp > other.credentialsStamp
}
