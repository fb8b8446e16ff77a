/** The state machine of rule files, service tokens and revoked certificates. It has no secrets. */
import { refuseNewerVersion, refuseUnknownKind } from '@settee/kit/internal'
import { emptyPolicy, updateFor, type Lost, type Policy, type PolicyUpdate } from './policy.ts'
import type { PublicToken, Stamps } from './policy.ts'
import type { RuleFile } from './rule-file.ts'
import type { NamedRuleFile } from './rule-set.ts'
import { listNames } from './unused-names.ts'

/** @format */
export interface StoredFile extends NamedRuleFile {
  /** The version of all rules that last changed this file, so it is not reused after a deletion. */
  readonly version: number
  readonly changedAt: number
}

/** @format */
export interface StoredToken extends PublicToken {
  readonly tokenHash: string
  readonly createdAt: number
  readonly revokedAt: number | null
}

/** `stamp` is the least stamp that the change may get. @format */
export type Command = { readonly at: number; readonly stamp: number } & Change

export type Change =
  | {
      /** The first kind has the meaning of release 0.2.0, if that differs; see `findNewFeature`. */
      readonly kind: 'setFile' | 'setFileOfFormat2'
      readonly name: string
      /** Null deletes the file. */
      readonly rules: RuleFile | null
      readonly ifVersion: number
      /** See {@link settleNames}. */
      readonly settled?: readonly string[]
    }
  | { readonly kind: 'addToken'; readonly token: Omit<StoredToken, 'createdAt' | 'revokedAt'> }
  | { readonly kind: 'revokeToken'; readonly id: string }
  | { readonly kind: 'revokeCertificate' | 'restoreCertificate'; readonly fingerprint: string }
  | { readonly kind: 'publish' }

type FileChange = Extract<Change, { readonly name: string }>

/** The record that adds to `settledNames`. @format */
export function settleNames(ids: readonly string[]): Change {
  return { kind: 'setFile', name: '', rules: null, ifVersion: -1, settled: ids }
}

const kinds: Record<Change['kind'], true> = {
  setFile: true,
  setFileOfFormat2: true,
  addToken: true,
  revokeToken: true,
  revokeCertificate: true,
  restoreCertificate: true,
  publish: true,
}

const snapshotFormat = 2
/** With these limits, the whole policy fits into one frame of the connection for settings. */
export const limits = {
  maxFiles: 1000,
  /** The length of all rule files as JSON, in UTF-16 code units. */
  maxRulesLength: 500_000,
  maxTokens: 5000,
  /** Beyond it the oldest are forgotten. An unknown token is refused like a revoked one. */
  maxRevokedTokens: 5000,
  maxRevokedCertificates: 10_000,
  /** The changes of each part that are remembered. An older stamp never counts as lost. */
  maxStamps: 100_000,
} as const

export class AccessState {
  files = new Map<string, StoredFile>()
  /** By id. The revoked ones are in the order of their revocation. */
  tokens = new Map<string, StoredToken>()
  /** The time of each revocation, by fingerprint. */
  certificates = new Map<string, number>()
  /** A part is replaced by a new object when it changes. */
  policy: Policy = emptyPolicy
  /** The stamps that each part has had since the last `publish`, in ascending order. */
  stamps: Record<keyof Policy, number[]> = { rules: [0], credentials: [0] }

  /** The ids of the names in rules that have matched something, or that an operator has accepted. */
  settledNames = new Set<string>()

  /** See `PolicyUpdate`. */
  origin = 0

  /** The response to a process that has these stamps. */
  updateFor(known: Stamps): PolicyUpdate {
    return { ...updateFor(known, this.policy, this.findLost(known)), origin: this.origin }
  }

  /** A stamp that this state has never had comes from a change that a restore has removed. */
  findLost({ rulesStamp, credentialsStamp }: Stamps): Lost {
    const isLost = (stamps: readonly number[], stamp: number): boolean =>
      stamp > stamps[0]! && stamps.findLast((one) => one <= stamp) !== stamp
    return {
      rules: isLost(this.stamps.rules, rulesStamp),
      credentials: isLost(this.stamps.credentials, credentialsStamp),
    }
  }

  /** @returns why the change would be refused; undefined if it would be applied. */
  findRefusal(change: Change): string | undefined {
    if ('name' in change) return change.settled ? undefined : this.#findFileRefusal(change)
    if (change.kind === 'addToken' && this.policy.credentials.keys.length >= limits.maxTokens)
      return `${limits.maxTokens} service tokens are the limit; revoke those that are not in use`
    const isFull = this.certificates.size >= limits.maxRevokedCertificates
    if (change.kind === 'revokeCertificate' && isFull)
      return `${limits.maxRevokedCertificates} revoked certificates are the limit; restore those that have expired`
    return undefined
  }

  #findFileRefusal({ name, rules, ifVersion }: FileChange): string | undefined {
    const version = this.files.get(name)?.version ?? 0
    if (version !== ifVersion)
      return `the rule file "${name}" is at version ${version}, not ${ifVersion}; check its changes, and try again`
    if (rules === null) return undefined
    const others = [...this.files.values()].filter((file) => file.name !== name)
    if (others.length >= limits.maxFiles) return `${limits.maxFiles} rule files are the limit`
    const { length } = JSON.stringify([rules, ...others.map((file) => file.rules)])
    if (length > limits.maxRulesLength)
      return `all rule files would have ${length} characters as JSON, and ${limits.maxRulesLength} are the limit; use prefixes such as order*`
    return undefined
  }

  /** @returns why the command is refused; undefined if it was applied. */
  apply(command: Command): string | undefined {
    refuseUnknownKind('a record of the access rules', command.kind, kinds)
    const refusal = this.findRefusal(command)
    if (refusal !== undefined) return refusal
    if ('name' in command && command.settled) {
      this.#keepSettled([...this.settledNames, ...command.settled])
      return undefined
    }
    const { rules } = this.policy
    const nextStamp = (part: keyof Policy): number => {
      const [stamps, stamp] = [
        this.stamps[part],
        Math.max(command.stamp, this.policy[part].stamp + 1),
      ]
      this.origin ||= stamp
      if (command.kind === 'publish') stamps.length = 0
      if (stamps.push(stamp) > limits.maxStamps) stamps.shift()
      return stamp
    }
    if ('name' in command) {
      const [{ name, at: changedAt }, version] = [command, rules.version + 1]
      const format = command.kind === 'setFileOfFormat2' && ({ format: 2 } as const)
      if (command.rules === null) this.files.delete(name)
      else this.files.set(name, { name, rules: command.rules, version, changedAt, ...format })
      this.#keepSettled([...this.settledNames])
      this.#publishRules(nextStamp('rules'), version)
      return undefined
    }
    if (command.kind === 'publish') this.#publishRules(nextStamp('rules'), rules.version)
    else this.#changeCredentials(command)
    this.#publishCredentials(nextStamp('credentials'))
    // Here releases up to 0.4.0 may have given unchanged rules a new stamp, which processes keep.
    if (command.kind === 'addToken' && this.#hasFormat2) nextStamp('rules')
    return undefined
  }

  get #hasFormat2(): boolean {
    return this.files.values().some(({ format }) => format === 2)
  }

  /** Forgets the names that no file has. */
  #keepSettled(ids: readonly string[]): void {
    const names = ids.length === 0 ? [] : [...this.files.values()].flatMap(listNames)
    this.settledNames = new Set(ids).intersection(new Set(names.map(({ id }) => id)))
  }

  #changeCredentials(command: Command): void {
    const { tokens, certificates } = this
    if (command.kind === 'addToken')
      tokens.set(command.token.id, { ...command.token, createdAt: command.at, revokedAt: null })
    if (command.kind === 'revokeCertificate' && !certificates.has(command.fingerprint))
      certificates.set(command.fingerprint, command.at)
    if (command.kind === 'restoreCertificate') certificates.delete(command.fingerprint)
    const token = command.kind === 'revokeToken' ? tokens.get(command.id) : undefined
    if (token?.revokedAt !== null) return
    tokens.delete(token.id)
    tokens.set(token.id, { ...token, revokedAt: command.at })
    const revoked = [...tokens.values()].filter(({ revokedAt }) => revokedAt !== null)
    if (revoked.length > limits.maxRevokedTokens) tokens.delete(revoked[0]!.id)
  }

  #publishRules(stamp: number, version: number): void {
    const files = [...this.files.keys()].toSorted().map((name) => {
      const { rules, format } = this.files.get(name)!
      return { name, rules, ...(format && { format }) }
    })
    this.policy = { ...this.policy, rules: { stamp, version, files } }
  }

  #publishCredentials(stamp: number): void {
    const keys: PublicToken[] = []
    const revoked = [...this.certificates.keys()]
    for (const { id, service, publicKey, revokedAt } of this.tokens.values()) {
      if (revokedAt === null) keys.push({ id, service, publicKey })
      else revoked.push(id)
    }
    this.policy = { ...this.policy, credentials: { stamp, keys, revoked } }
  }

  toSnapshot() {
    return {
      format: snapshotFormat,
      version: this.policy.rules.version,
      rulesStamp: this.policy.rules.stamp,
      credentialsStamp: this.policy.credentials.stamp,
      stamps: this.stamps,
      ...(this.origin > 0 && { origin: this.origin }),
      ...(this.settledNames.size > 0 && { settledNames: [...this.settledNames] }),
      files: [...this.files.values()],
      tokens: [...this.tokens.values()],
      certificates: [...this.certificates],
    }
  }

  restore(snapshot: ReturnType<AccessState['toSnapshot']>): void {
    refuseNewerVersion('the snapshot of the access rules', snapshot.format, snapshotFormat)
    this.files = new Map(snapshot.files.map((file) => [file.name, file]))
    this.tokens = new Map(snapshot.tokens.map((token) => [token.id, token]))
    this.stamps = snapshot.stamps
    this.settledNames = new Set(snapshot.settledNames)
    // Release 0.2.0 stores no origin.
    const oldest = Object.values(this.stamps).flatMap((list) => list.find((one) => one > 0) ?? [])
    this.origin = snapshot.origin ?? (oldest.length === 0 ? 0 : Math.min(...oldest))
    this.certificates = new Map(snapshot.certificates)
    this.#publishRules(snapshot.rulesStamp, snapshot.version)
    this.#publishCredentials(snapshot.credentialsStamp)
  }
}
