/** The implementation of `ctx.access`, in the control plane and in every other process. */
import { callWithContext, isServiceToken } from '@settee/kit/internal'
import type { Access, Caller, Clock, Secret } from '@settee/kit/internal'
import { emptyPolicy, type Policy } from './core/policy.ts'
import { maxNameLength } from './core/rule-file.ts'
import { RuleSet } from './core/rule-set.ts'
import { createError, Permissions } from './permissions.ts'
import { createProver, hashToken, ProofVerifier } from './tokens.ts'

export interface PolicyAccessOptions {
  readonly clock: Clock
  /** The token of this process. */
  readonly token: string | Secret
  /** Only the control plane knows the hashes of the tokens. */
  readonly idOfTokenHash?: (tokenHash: string) => string | undefined
  /** Receives what a listener of `onChange` throws. */
  readonly onError: (error: unknown) => void
}

const forwardedNamePattern = /^[^*@\p{Cc}]+@[^*@\p{Cc}]+$/u

/** Its methods do not depend on `this`, so they may be passed as functions. */
export class PolicyAccess implements Access {
  policy: Policy = emptyPolicy
  readonly permissions = new Permissions()
  readonly verifier: ProofVerifier
  /** The hashes of the control plane's tokens for `/metrics`. */
  metricsTokenHashes: readonly string[] = []
  readonly #options: PolicyAccessOptions
  readonly #listeners = new Set<{ readonly listener: () => void }>()
  #revoked = new Set<string>()
  #prover = { token: '', prove: createProver('') }

  constructor(options: PolicyAccessOptions) {
    this.#options = options
    this.verifier = new ProofVerifier(options.clock)
  }

  /** The current token of this process. */
  get token(): string {
    const { token } = this.#options
    return typeof token === 'string' ? token : token.reveal()
  }

  readonly proofFor: Access['proofFor'] = (contract) => {
    const { token } = this
    if (token !== this.#prover.token) this.#prover = { token, prove: createProver(token) }
    return this.#prover.prove(contract)
  }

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

  readonly rangePermission: NonNullable<Access['rangePermission']> = (action, start, end) =>
    this.permissions.getForRange(action, { start, end })

  readonly callerOfToken = (token: string): Caller | undefined => {
    const id = this.#idOf(token)
    return id === undefined ? undefined : this.verifier.callerOfId(id)
  }

  readonly isTokenRevoked = (token: string): boolean => this.#revoked.has(this.#idOf(token) ?? '')

  #idOf(token: string): string | undefined {
    return isServiceToken(token) ? this.#options.idOfTokenHash?.(hashToken(token)) : undefined
  }

  readonly callerOfProof = (proof: string, contract: string): Caller | undefined =>
    this.verifier.callerOfProof(proof, contract)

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

  readonly isRevoked = (credential: string): boolean => this.#revoked.has(credential)

  readonly onChange = (listener: () => void): (() => void) => {
    const entry = { listener }
    this.#listeners.add(entry)
    return () => void this.#listeners.delete(entry)
  }
}
