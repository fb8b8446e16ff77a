/** Identifies the caller of one request to a contract, from its headers and its connection. */
import type { Socket } from 'node:net'
import { unescape as decodePercent } from 'node:querystring'
import { callerProofHeader, forwardedCallerHeader, openAccess } from '@settee/kit/internal'
import type {
  Access,
  Caller,
  Clock,
  InternalAccess,
  PeerCertificate,
  SetteeError,
} from '@settee/kit/internal'
import { originOf } from './admission.ts'
import { callerOfCertificate, isCertificateRevoked } from './caller.ts'
import { wireError } from './errors.ts'

/**
 * Names the contract for which the proof was made. Dubbo copies the attachments of a request into
 * the calls that its handler makes, and such a proof must not count as a wrong one. @format
 */
export const proofContractHeader = 'settee-caller-contract'

/** A handler never sees these headers, so that it cannot log them or pass them on. */
export const callerHeaders: readonly string[] = [
  callerProofHeader,
  forwardedCallerHeader,
  proofContractHeader,
]

export interface RequestHeaders {
  header(name: string): string | undefined
}

/** The callers that have used one connection. */
export class ConnectionCallers {
  readonly certificate: Caller | undefined
  readonly #peer: PeerCertificate | undefined
  /** The one token of all requests so far. Null if the connection has carried other callers too. */
  #token: string | null | undefined
  readonly #onFirstToken: (() => void) | undefined

  constructor(peer: PeerCertificate | undefined, onFirstToken?: () => void) {
    this.#peer = peer
    this.certificate = peer && callerOfCertificate(peer)
    this.#onFirstToken = onFirstToken
  }

  /** @param token the credential of a request's proof; null if it has none. */
  add(token: string | null): void {
    if (this.#token === token) return
    this.#token = this.#token === undefined ? token : null
    if (this.#token !== null) this.#onFirstToken?.()
  }

  /** A proxy's connection outlives the token of one of its callers, because the others need it. */
  isRevoked(access: Access): boolean {
    if (this.#peer !== undefined && isCertificateRevoked(access, this.#peer)) return true
    return typeof this.#token === 'string' && access.isRevoked(this.#token)
  }
}

const callersBySocket = new WeakMap<Socket, ConnectionCallers>()

/** The callers of an accepted socket. It is destroyed if the token of its only caller is revoked. */
export function callersOfSocket(access: Access, socket: Socket): ConnectionCallers {
  const known = callersBySocket.get(socket)
  if (known !== undefined) return known
  const callers = new ConnectionCallers(originOf(socket).certificate, () => {
    if (socket.destroyed) return
    const stop = access.onChange(() => {
      if (callers.isRevoked(access)) socket.destroy()
    })
    socket.once('close', stop)
  })
  callersBySocket.set(socket, callers)
  return callers
}

/**
 * Returns the caller that the request's proof names, or else the connection's certificate; and if
 * that is a trusted proxy, the caller behind it. A process without rules cannot verify proofs, and
 * ignores them.
 *
 * @param contract the interface name, without version and group.
 * @param isRunning whether the request was admitted before. Its proof may then have expired.
 * @returns SETTEE_WIRE_BAD_PROOF or the error of `checkProofLimit`, if the request must be refused.
 */
export function findCaller(
  access: Access,
  contract: string,
  request: RequestHeaders,
  connection: ConnectionCallers,
  isRunning = false,
): Caller | SetteeError | undefined {
  if (access === openAccess) return connection.certificate
  const proof = request.header(callerProofHeader)
  const owner =
    proof === undefined
      ? undefined
      : (access as InternalAccess).callerOfProof(proof, contract, isRunning)
  if (owner === undefined && proof !== undefined) {
    const limitError = access.checkProofLimit?.(proof)
    if (limitError !== undefined) return limitError
    const provenContract = request.header(proofContractHeader) ?? ''
    if (provenContract === '' || provenContract === encodeURI(contract)) {
      return badProof(access, contract, proof)
    }
    // This caches a proof that was passed on, so that its next use is not a failed signature check.
    access.callerOfProof(proof, decodePercent(provenContract))
  }
  connection.add(owner?.credential ?? null)
  const caller = owner ?? connection.certificate
  const forwardedName = caller && request.header(forwardedCallerHeader)
  return forwardedName === undefined ? caller : access.callerBehind(caller!, forwardedName)
}

function badProof(access: InternalAccess, contract: string, proof: string): SetteeError {
  const reason =
    access.explainProof?.(proof) ??
    "the caller's token is revoked or unknown here; check SETTEE_TOKEN of the caller, and that the provider reaches the same control plane"
  const message = `the call of "${contract}" is refused, because ${reason}`
  const details = access.needsExpiry?.(proof) ? { needsExpiry: true } : {}
  return wireError('SETTEE_WIRE_BAD_PROOF', message, { status: 401, details })
}

/** Processes learn of a new token once a second. This is below the default timeout of a call. */
const maxWaitMs = 2000
const maxWaitingRequests = 256
const maxRememberedProofs = 1024

/** Lets requests with an unknown proof wait, because the token may have been created just now. */
export class ProofWaiter {
  readonly #access: Access
  readonly #clock: Clock
  /** Waiting has not helped these proofs, so they are refused at once. */
  readonly #failedProofs = new Set<string>()
  #waitingCount = 0

  constructor(access: Access, clock: Clock) {
    this.#access = access
    this.#clock = clock
  }

  /** Resolves when `findCaller` should be asked once more. Undefined if the request must not wait. */
  wait(contract: string, request: RequestHeaders): Promise<void> | undefined {
    const proof = request.header(callerProofHeader)!
    const key = JSON.stringify([contract, proof.slice(0, 256)])
    if (this.#failedProofs.has(key) || this.#waitingCount >= maxWaitingRequests) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock.after(maxWaitMs, () => {
      if (this.#failedProofs.size >= maxRememberedProofs) this.#failedProofs.clear()
      this.#failedProofs.add(key)
      resolve()
    })
    const stop = this.#access.onChange(() => {
      if (this.#access.callerOfProof(proof, contract) !== undefined) resolve()
    })
    this.#waitingCount++
    return promise.then(() => {
      this.#waitingCount--
      timer.cancel()
      stop()
    })
  }
}
