/** The implementation of `ctx.access`, in the control plane and in every other process. */
import { callWithContext, isServiceToken } from '@settee/kit/internal'
import type { Access, Caller, Clock, InternalAccess, Secret } from '@settee/kit/internal'
import { emptyPolicy, oldProofsCredential, type Policy } from './core/policy.ts'
import { maxNameLength } from './core/rule-file.ts'
import { RuleSet } from './core/rule-set.ts'
import { createError, Permissions } from './permissions.ts'
import { ProofTime, type Epochs } from './proof-time.ts'
import { createEpochProver, hashToken, parseProof, ProofVerifier } from './tokens.ts'

export interface PolicyAccessOptions {
  readonly clock: Clock
  /** The token of this process. */
  readonly token: string | Secret
  /** Only the control plane knows the hashes of the tokens. */
  readonly idOfTokenHash?: (tokenHash: string) => string | undefined
  /** Receives what a listener of `onChange` throws. */
  readonly onError: (error: unknown) => void
}

const oldProofGraceMs = 5000
const forwardedNamePattern = /^[^*@\p{Cc}]+@[^*@\p{Cc}]+$/u

/** Its methods do not depend on `this`, so they may be passed as functions. */
export class PolicyAccess implements InternalAccess {
  policy: Policy = emptyPolicy
  readonly permissions = new Permissions()
  readonly verifier: ProofVerifier
  readonly time: ProofTime
  /** `time`, or in a worker thread a copy of it. */
  epochs: Epochs
  /** The hashes of the control plane's tokens for `/metrics`. */
  metricsTokenHashes: readonly string[] = []
  readonly #options: PolicyAccessOptions
  readonly #listeners = new Set<{ readonly listener: () => void }>()
  #revoked = new Set<string>()
  #services = new Set<string>()
  #acceptsOldProofs = true
  #oldProofsUntilMs = -Infinity
  #prover = { token: '', prove: createEpochProver('') }

  constructor(options: PolicyAccessOptions) {
    this.#options = options
    this.verifier = new ProofVerifier(options.clock)
    this.epochs = this.time = new ProofTime(options.clock)
  }

  /** The current token of this process. */
  get token(): string {
    const { token } = this.#options
    return typeof token === 'string' ? token : token.reveal()
  }

  readonly proofFor: Access['proofFor'] = (contract) => {
    const { token } = this
    if (token !== this.#prover.token) this.#prover = { token, prove: createEpochProver(token) }
    return this.#prover.prove(contract, this.epochs.current)
  }

  readonly proverOf = (token: string): Access['proofFor'] => {
    const prove = createEpochProver(token)
    return (contract) => prove(contract, this.epochs.current)
  }

  /** Call this when old proofs have just been revoked, because callers learn of it a little later. */
  acceptOldProofsBriefly(): void {
    this.#oldProofsUntilMs = this.#options.clock.monotonic() + oldProofGraceMs
  }

  #hasExpired(epoch: number | undefined): boolean {
    if (epoch !== undefined) return epoch < this.epochs.oldest
    return !this.#acceptsOldProofs && this.#options.clock.monotonic() >= this.#oldProofsUntilMs
  }

  readonly explainProof = (proof: string): string | undefined => {
    const parsed = parseProof(proof)
    if (parsed === undefined || !this.verifier.callerOfId(parsed.id)) return undefined
    if (!this.#hasExpired(parsed.epoch)) return undefined
    return parsed.epoch === undefined
      ? 'proofs that do not expire are turned off; check that the caller reaches the control plane, or upgrade it'
      : "the caller's proof has expired; check that the caller reaches the control plane"
  }

  readonly needsExpiry = (proof: string): boolean =>
    this.explainProof(proof) !== undefined && parseProof(proof)!.epoch === undefined

  readonly isMetricsToken = (token: string): boolean =>
    this.metricsTokenHashes.includes(hashToken(token))

  /** Applies the parts that are not the same objects as before, and notifies the listeners. */
  setPolicy(policy: Policy): void {
    const { rules, credentials } = policy
    if (rules !== this.policy.rules)
      this.permissions.setRules(new RuleSet(rules.fullFiles ?? rules.files))
    if (credentials !== this.policy.credentials) {
      this.verifier.setKeys(credentials.keys)
      this.#revoked = new Set(credentials.revoked)
      this.#services = new Set(credentials.keys.map(({ service }) => service))
      const acceptsOldProofs = !this.#revoked.has(oldProofsCredential)
      const isChange =
        this.policy.credentials.keys.length > 0 && this.#acceptsOldProofs && !acceptsOldProofs
      // The control plane passes through this change again whenever it reads its journal.
      if (isChange && this.#options.idOfTokenHash === undefined) this.acceptOldProofsBriefly()
      this.#acceptsOldProofs = acceptsOldProofs
    }
    this.policy = policy
    // A copy, because a listener may add another.
    for (const entry of Array.from(this.#listeners)) {
      try {
        if (this.#listeners.has(entry)) callWithContext({}, entry.listener)
      } catch (error) {
        this.#options.onError(error)
      }
    }
  }

  readonly permission: Access['permission'] = (action, resource, member) =>
    this.permissions.get(action, resource, member)

  readonly rangePermission: NonNullable<InternalAccess['rangePermission']> = (action, start, end) =>
    this.permissions.getForRange(action, { start, end })

  readonly callerOfToken = (token: string): Caller | undefined => {
    const id = this.#idOf(token)
    return id === undefined ? undefined : this.verifier.callerOfId(id)
  }

  readonly isTokenRevoked = (token: string): boolean => this.#revoked.has(this.#idOf(token) ?? '')

  #idOf(token: string): string | undefined {
    return isServiceToken(token) ? this.#options.idOfTokenHash?.(hashToken(token)) : undefined
  }

  readonly callerOfProof: InternalAccess['callerOfProof'] = (
    proof,
    contract,
    ignoresExpiry = false,
  ) => {
    const verified = this.verifier.verify(proof, contract)
    return verified && (ignoresExpiry || !this.#hasExpired(verified.epoch))
      ? verified.caller
      : undefined
  }

  readonly hasToken = (service: string): boolean => this.#services.has(service)

  readonly callerOfSignature = (signature: string, challenge: string): Caller | undefined =>
    this.verifier.callerOfProof(signature, challenge)

  readonly checkProofLimit: NonNullable<Access['checkProofLimit']> = (proof) => {
    if (!this.verifier.isUnchecked(proof)) return undefined
    const message = "too many wrong proofs have arrived, so the caller's was not checked; try again"
    return createError('SETTEE_ACCESS_PROOF_UNCHECKED', message, {})
  }

  readonly callerBehind = (proxy: Caller, name: string): Caller => {
    const isTrusted =
      this.permissions.rules.isProxy(proxy.name) &&
      name.length <= maxNameLength &&
      forwardedNamePattern.test(name)
    return isTrusted ? { name, verifiedBy: 'proxy', credential: proxy.credential } : proxy
  }

  get hasProxies(): boolean {
    return this.permissions.rules.hasEnforcedProxies
  }

  readonly isNamed = ({ name }: Caller): boolean => this.permissions.rules.isNamed(name)

  readonly isEnforced: NonNullable<Access['isEnforced']> = (action, resource) =>
    this.permissions.rules.isEnforced(action, resource)

  readonly hasOwnRule: NonNullable<InternalAccess['hasOwnRule']> = (action, resource) =>
    this.permissions.rules.hasOwnRule(action, resource)

  readonly isRevoked = (credential: string): boolean => this.#revoked.has(credential)

  readonly onChange = (listener: () => void): (() => void) => {
    const entry = { listener }
    this.#listeners.add(entry)
    return () => void this.#listeners.delete(entry)
  }
}
