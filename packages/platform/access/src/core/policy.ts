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
    /** Set in some responses and caches of releases up to 0.4.0. It then replaces `files`. */
    readonly fullFiles?: readonly NamedRuleFile[]
  }
  readonly credentials: {
    readonly stamp: number
    /** The tokens that have not been revoked. */
    readonly keys: readonly PublicToken[]
    /** Token ids and certificate fingerprints. */
    readonly revoked: readonly string[]
    /** In a process with lost credentials: the stamp of those that it has added to its own. */
    readonly mergedStamp?: number
  }
}

/** The content of the cache file. @format */
export interface CachedPolicy extends Policy {
  /** See {@link PolicyUpdate}. Absent if release 0.2.0 has written the file. */
  readonly origin?: number | undefined
  /** How far the control plane's time was ahead of this machine's wall clock, in ms. */
  readonly timeOffsetMs?: number | undefined
}

/** What every process may know of a service token. @format */
export interface PublicToken {
  readonly id: string
  readonly service: string
  /** An Ed25519 key in base64url. */
  readonly publicKey: string
}

/**
 * While this is among the revoked credentials, proofs that do not expire are not accepted,
 * and processes of 0.4.0 stop sending them. It is stored like a certificate's fingerprint. @format
 */
export const oldProofsCredential = 'old-proofs'

export const emptyPolicy: Policy = {
  rules: { stamp: 0, version: 0, files: [] },
  credentials: { stamp: 0, keys: [], revoked: [] },
}

/** The stamps of the parts that a process has. @format */
export interface Stamps {
  readonly rulesStamp: number
  readonly credentialsStamp: number
  /** See `Policy.credentials`. */
  readonly mergedStamp?: number | undefined
}

/** For each part, whether the process has a change that the control plane has lost. @format */
export type Lost = Readonly<Record<keyof Policy, boolean>>

/** The response to a report: the parts that are newer than those of the process. @format */
export interface PolicyUpdate extends Partial<Policy>, Stamps {
  readonly format: number
  readonly lost?: Lost
  /**
   * The stamp of the control plane's first change, or 0 before it. It tells control planes apart, and
   * stays the same after a restore.
   */
  readonly origin?: number
  /** The control plane's time, by which proofs expire. */
  readonly time?: number
  /** The SHA-256 hashes of the control plane's `--metrics-token`, which processes accept too. */
  readonly metricsTokenHashes?: readonly string[]
  /** The sequence number of the last batch of traffic that has been counted. */
  readonly sequence?: number | undefined
}

export function stampsOf({ rules, credentials }: Policy): Stamps {
  const { stamp: credentialsStamp, mergedStamp } = credentials
  return { rulesStamp: rules.stamp, credentialsStamp, mergedStamp }
}

export function updateFor(known: Stamps, policy: Policy, lost: Lost): PolicyUpdate {
  const { rules, credentials } = policy
  const credentialsStamp = (lost.credentials && known.mergedStamp) || known.credentialsStamp
  return {
    format: policyFormat,
    ...stampsOf(policy),
    lost,
    ...(!lost.rules && rules.stamp > known.rulesStamp && { rules }),
    ...(credentials.stamp > credentialsStamp && { credentials }),
  }
}

/**
 * Returns the policy of a process after an update; an unchanged part stays the same object. Lost
 * credentials are united with the offered ones, so that both lost and new revocations apply.
 */
export function applyUpdate(own: Policy, update: PolicyUpdate): Policy {
  const rules = update.rules && update.rules.stamp > own.rules.stamp ? update.rules : own.rules
  const [kept, offered] = [own.credentials, update.credentials]
  const isLost = update.lost?.credentials === true
  const knownStamp = (isLost && kept.mergedStamp) || kept.stamp
  if (offered === undefined || offered.stamp <= knownStamp) return { rules, credentials: kept }
  if (!isLost) return { rules, credentials: offered }
  const revoked = new Set([...kept.revoked, ...offered.revoked])
  const keysById = new Map([...kept.keys, ...offered.keys].map((key) => [key.id, key]))
  const keys = [...keysById.values()].filter(({ id }) => !revoked.has(id))
  const credentials = { ...kept, keys, revoked: [...revoked], mergedStamp: offered.stamp }
  return { rules, credentials }
}

/** Whether a cached policy has no change in common with the control plane that has sent `update`. */
export function isOfOtherControlPlane(
  cached: CachedPolicy,
  { origin, lost }: PolicyUpdate,
): boolean {
  if (origin === undefined || !(lost?.rules === true || lost?.credentials === true)) return false
  if (cached.origin !== undefined) return cached.origin !== origin
  return origin === 0 || origin > Math.max(cached.rules.stamp, cached.credentials.stamp)
}

/** Whether `one` has a change that `other` lacks. */
export function isAhead(one: Stamps, other: Stamps): boolean {
  return one.rulesStamp > other.rulesStamp || one.credentialsStamp > other.credentialsStamp
}
