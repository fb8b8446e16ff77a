/** Identifies the service at the other end of an accepted connection. */
import { hash } from 'node:crypto'
import type { Socket } from 'node:net'
import type { PeerCertificate as TlsCertificate } from 'node:tls'
import {
  isServiceToken,
  onTokensChange,
  openAccess,
  TokenList,
  type Access,
  type Caller,
  type PeerCertificate,
  type Secret,
} from '@settee/kit/internal'
import { originOf } from './admission.ts'
import { listEquivalents } from './equivalent-certificates.ts'

/** The members of the application context that authentication uses. */
export interface AuthenticationContext {
  /** The shared token. If it is empty, a client needs no token. */
  readonly token: Secret
  readonly access?: Access | undefined
}

/** The result of a successful authentication. */
export interface Authentication {
  /** Undefined if the client has neither a certificate nor a token of its own. */
  readonly caller: Caller | undefined
  /** Whether the client knows the shared token, or none is set. It may then use the admin API. */
  readonly hasSharedToken: boolean
}

/**
 * Matches one entry of Node's `subjectaltname`. Node writes a value that contains a comma or a
 * quote as a JSON string, so a value cannot pose as a further entry.
 */
const altNamePattern = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/g

const callers = new WeakMap<PeerCertificate, Caller>()
const sharedTokens = new WeakMap<Socket, string>()
const watchedCredentials = new WeakMap<Socket, Set<string>>()

/** Finds the SPIFFE ID among a certificate's alternative names. SPIFFE allows exactly one. */
export function spiffeIdOf(altNames = ''): string | undefined {
  const ids = [...altNames.matchAll(altNamePattern)].filter(
    ([, type, value]) => type === 'URI' && value!.startsWith('spiffe://'),
  )
  return ids.length === 1 ? ids[0]![2] : undefined
}

/** Reads the name and fingerprint of a certificate that has been verified. */
export function describeCertificate(certificate: TlsCertificate): PeerCertificate {
  const { subject, subjectaltname = '' } = certificate
  const name = spiffeIdOf(subjectaltname) ?? String(subject?.CN ?? subjectaltname)
  const equivalents = listEquivalents(certificate.raw).map((der) => hash('sha256', der))
  return { name, fingerprint: fingerprintOf(certificate), equivalents }
}

/** Whether any form of the certificate has been revoked. */
export function isCertificateRevoked(
  access: Pick<Access, 'isRevoked'>,
  { fingerprint, equivalents = [] }: PeerCertificate,
): boolean {
  return access.isRevoked(fingerprint) || equivalents.some((one) => access.isRevoked(one))
}

export function fingerprintOf({ fingerprint256 }: Pick<TlsCertificate, 'fingerprint256'>): string {
  return fingerprint256.replaceAll(':', '').toLowerCase()
}

/** Returns the same object for the same `certificate` object. */
export function callerOfCertificate(certificate: PeerCertificate): Caller {
  let caller = callers.get(certificate)
  if (caller === undefined) {
    const { fingerprint: credential } = certificate
    // Only a proxy may name a caller at another site, which is written `NAME@SITE`.
    const name = certificate.name.replaceAll('@', '%40')
    callers.set(certificate, (caller = { name, verifiedBy: 'certificate', credential }))
  }
  return caller
}

/** The caller that the client certificate of an accepted connection names. */
export function callerOfSocket(socket: Socket): Caller | undefined {
  const { certificate } = originOf(socket)
  return certificate && callerOfCertificate(certificate)
}

/**
 * Checks the token that a client has sent. It accepts a service's own token, the shared token, and
 * without a token a certificate that a rule names. A service's own token determines the caller even
 * if there is a certificate, and its revocation closes the socket.
 *
 * @returns undefined if the client must be refused.
 */
export function authenticate(
  { token: sharedToken, access = openAccess }: AuthenticationContext,
  socket: Socket,
  token: string,
): Authentication | undefined {
  const owner = token === '' ? undefined : access.callerOfToken(token)
  if (owner !== undefined) {
    closeWhenRevoked(access, socket, owner)
    return { caller: owner, hasSharedToken: false }
  }
  // Otherwise a service would get all rights by the revocation of its token.
  if (sharedToken.isEmpty && isServiceToken(token)) return undefined
  const caller = callerOfSocket(socket)
  if (sharedToken.isEmpty) return { caller, hasSharedToken: true }
  if (sharedToken.matches(token)) {
    closeWhenRemoved(sharedToken, socket, token)
    return { caller, hasSharedToken: true }
  }
  const isAccepted = token === '' && caller !== undefined && access.isNamed(caller)
  return isAccepted ? { caller, hasSharedToken: false } : undefined
}

/** Destroys `socket` when the shared token that it has last sent is no longer accepted. */
function closeWhenRemoved(sharedToken: Secret, socket: Socket, token: string): void {
  if (!(sharedToken instanceof TokenList) || socket.destroyed) return
  const isWatched = sharedTokens.has(socket)
  sharedTokens.set(socket, token)
  if (isWatched) return
  const stop = onTokensChange(sharedToken, () => {
    if (!sharedToken.accepted.some((one) => one.matches(sharedTokens.get(socket)!)))
      socket.destroy()
  })
  socket.once('close', stop)
}

/**
 * Like {@link closeWhenRevoked}, for a connection that belongs to one process. When that presents a
 * new token, the revocation of its earlier one no longer closes the socket.
 */
export function closeWhenLatestRevoked(access: Access, socket: Socket, caller: Caller): void {
  watchedCredentials.get(socket)?.clear()
  closeWhenRevoked(access, socket, caller)
}

/** Destroys `socket` when the credential of `caller` is revoked. A repeated call has no effect. */
export function closeWhenRevoked(access: Access, socket: Socket, { credential }: Caller): void {
  const watched = watchedCredentials.get(socket)
  if (watched !== undefined) return void watched.add(credential)
  if (socket.destroyed) return
  const credentials = new Set([credential])
  watchedCredentials.set(socket, credentials)
  const stop = access.onChange(() => {
    if (credentials.values().some((one) => access.isRevoked(one))) socket.destroy()
  })
  socket.once('close', stop)
}
