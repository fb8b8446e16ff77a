/**
 * Service tokens, and the proofs by which a caller identifies itself to a provider.
 *
 *     token       settee_svc1_SEED       SEED: the 32 bytes of an Ed25519 private key, in base64url
 *     proof       2.ID.EPOCH.SIGNATURE   ID: of the token; it signs the epoch and the contract's name
 *     old proof   1.ID.SIGNATURE         it never expires; see `oldProofsCredential`
 */
import {
  createPrivateKey,
  createPublicKey,
  hash,
  randomBytes,
  sign,
  verify,
  type KeyObject,
} from 'node:crypto'
import {
  isServiceToken,
  remember,
  serviceTokenPrefix,
  systemClock,
  type Caller,
  type Clock,
} from '@settee/kit/internal'
import type { PublicToken } from './core/policy.ts'
import { maxNameLength } from './core/rule-file.ts'
import { ProofTime } from './proof-time.ts'

/** The PKCS #8 encoding of an Ed25519 key, up to its seed (RFC 8410). */
const privateKeyHeader = Buffer.from('302e020100300506032b657004220420', 'hex')
const proofPattern = /^([12])\.([0-9a-f]{16})\.(?:(0|[1-9]\d{0,11})\.)?([\w-]{86})$/
const maxCachedProofs = 20_000
/** The signature checks that may fail in a second, for one token and in total. */
const maxFailuresPerToken = 50
const maxFailures = 500

export function generateToken(): string {
  return serviceTokenPrefix + randomBytes(32).toString('base64url')
}

export function hashToken(token: string): string {
  return hash('sha256', token)
}

/** Returns the id and the public key of a service token. */
export function describeToken(token: string): Omit<PublicToken, 'service'> {
  const publicKey = createPublicKey(privateKeyOf(token)).export({ format: 'jwk' }).x!
  return { id: hash('sha256', publicKey).slice(0, 16), publicKey }
}

function privateKeyOf(token: string): KeyObject {
  const seed = Buffer.from(token.slice(serviceTokenPrefix.length), 'base64url')
  const key = Buffer.concat([privateKeyHeader, seed])
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' })
}

/** The two forms begin differently, so the signature of one is never valid for the other. */
function signedBytesOf(contract: string, epoch: number | undefined): Buffer {
  const form = epoch === undefined ? '1' : `2 ${epoch}`
  return Buffer.from(`settee-caller ${form} ${contract}`)
}

function isWellFormed(token: string): boolean {
  return isServiceToken(token) && /^[\w-]{43}$/.test(token.slice(serviceTokenPrefix.length))
}

/**
 * Signs a challenge that is new for each connection, so the signature need not expire. It has the
 * form of an old proof. Returns undefined without a service token.
 */
export function signChallenge(token: string, challenge: string): string | undefined {
  if (!isWellFormed(token)) return undefined
  const signature = sign(null, signedBytesOf(challenge, undefined), privateKeyOf(token))
  return `1.${describeToken(token).id}.${signature.toString('base64url')}`
}

/** For a process without the control plane's time: makes proofs by this machine's clock. */
export function createProver(token: string): (contract: string) => string | undefined {
  const [prove, time] = [createEpochProver(token), new ProofTime(systemClock)]
  return (contract) => prove(contract, time.current)
}

/** The returned function makes the proofs of this token, or undefined if it is no service token. */
export function createEpochProver(
  token: string,
): (contract: string, epoch: number) => string | undefined {
  if (!isWellFormed(token)) return () => undefined
  const [key, { id }] = [privateKeyOf(token), describeToken(token)]
  const proofs = new Map<string, string>()
  let cachedEpoch = -1
  return (contract, epoch) => {
    if (epoch !== cachedEpoch) proofs.clear()
    cachedEpoch = epoch
    let proof = proofs.get(contract)
    if (proof !== undefined) return proof
    const signature = sign(null, signedBytesOf(contract, epoch), key).toString('base64url')
    proof = `2.${id}.${epoch}.${signature}`
    if (contract.length <= maxNameLength) remember(proofs, maxCachedProofs, contract, proof)
    return proof
  }
}

interface ParsedProof {
  readonly id: string
  /** Undefined for an old proof. */
  readonly epoch: number | undefined
  readonly signature: string
}

/** Does not check the signature. */
export function parseProof(proof: string): ParsedProof | undefined {
  const [, form, id, epoch, signature] = proofPattern.exec(proof) ?? []
  if (form !== (epoch === undefined ? '1' : '2')) return undefined
  return { id: id!, epoch: epoch === undefined ? undefined : Number(epoch), signature: signature! }
}

/** A proof whose signature is correct. It may have expired. */
export interface VerifiedProof extends Pick<ParsedProof, 'epoch'> {
  readonly contract: string
  readonly caller: Caller
}

interface Signer {
  readonly caller: Caller
  readonly publicKey: string
  /** The epochs and contracts for which the cache has this token's proof. */
  readonly provenContracts: Set<string>
}

/** Checks proofs. It caches only correct ones, so wrong ones cannot displace them. */
export class ProofVerifier {
  /** The number of signatures that have been checked. */
  checkCount = 0
  readonly #clock: Clock
  readonly #proofs = new Map<string, VerifiedProof>()
  #signers = new Map<string, Signer>()
  #failures = { untilMs: -Infinity, count: 0, countsById: new Map<string, number>() }

  constructor(clock: Clock) {
    this.#clock = clock
  }

  setKeys(keys: readonly PublicToken[]): void {
    const toSigner = ({ id, service, publicKey }: PublicToken): Signer =>
      this.#signers.get(id) ?? {
        caller: { name: service, verifiedBy: 'token', credential: id },
        publicKey,
        provenContracts: new Set(),
      }
    this.#signers = new Map(keys.map((key) => [key.id, toSigner(key)]))
    for (const [proof, { caller }] of this.#proofs)
      if (!this.#signers.has(caller.credential)) this.#proofs.delete(proof)
  }

  callerOfId(id: string): Caller | undefined {
    return this.#signers.get(id)?.caller
  }

  /** Checks only the signature, and not the expiry. */
  callerOfProof(proof: string, contract: string): Caller | undefined {
    return this.verify(proof, contract)?.caller
  }

  verify(proof: string, contract: string): VerifiedProof | undefined {
    const cached = this.#proofs.get(proof)
    if (cached !== undefined) return cached.contract === contract ? cached : undefined
    const { id = '', epoch, signature = '' } = parseProof(proof) ?? {}
    const signer = this.#signers.get(id)
    // Ed25519 is deterministic, so a token has only one proof for an epoch and a contract.
    const subject = `${epoch} ${contract}`
    if (signer === undefined || signer.provenContracts.has(subject)) return undefined
    if (contract.length > maxNameLength) return undefined
    if (!this.#verify(signer, signedBytesOf(contract, epoch), signature)) return undefined
    if (this.#proofs.size >= maxCachedProofs) {
      this.#proofs.clear()
      for (const { provenContracts } of this.#signers.values()) provenContracts.clear()
    }
    const verified = { contract, epoch, caller: signer.caller }
    this.#proofs.set(proof, verified)
    signer.provenContracts.add(subject)
    return verified
  }

  /** Does not read the clock, so that it agrees with the preceding `callerOfProof`. */
  isUnchecked(proof: string): boolean {
    const { id = '' } = parseProof(proof) ?? {}
    return this.#signers.has(id) && !this.#proofs.has(proof) && this.#isAtLimit(id)
  }

  #isAtLimit(id: string): boolean {
    const { count, countsById } = this.#failures
    return count >= maxFailures || (countsById.get(id) ?? 0) >= maxFailuresPerToken
  }

  #verify({ caller: { credential: id }, publicKey }: Signer, signed: Buffer, text: string) {
    const signature = Buffer.from(text, 'base64url')
    // Another spelling of a correct signature would take the place of the real proof in the cache.
    if (signature.toString('base64url') !== text) return false
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#failures.untilMs)
      this.#failures = { untilMs: nowMs + 1000, count: 0, countsById: new Map() }
    if (this.#isAtLimit(id)) return false
    this.checkCount++
    const key = { key: { kty: 'OKP', crv: 'Ed25519', x: publicKey }, format: 'jwk' } as const
    if (verify(null, signed, key, signature)) return true
    const failures = this.#failures
    failures.count++
    failures.countsById.set(id, (failures.countsById.get(id) ?? 0) + 1)
    return false
  }
}
