/**
 * Tries TLS files in a handshake in memory. OpenSSL checks a certificate's purpose, constraints and
 * extensions only there, and only on the other side of the connection.
 */
import type { X509Certificate } from 'node:crypto'
import { duplexPair } from 'node:stream'
import { connect, createSecureContext, createServer } from 'node:tls'
import type { SecureContextOptions, TLSSocket } from 'node:tls'
import { messageOf } from '@settee/kit/internal'
import { createTrustOptions, isIssuedBy, parseCertificates } from '@settee/kit/internal/pem'
import { createCertificate } from './certificate.ts'

/** The side of a connection on which a process presents its certificate. */
export type TlsRole = 'server' | 'client'

/** PEM texts. */
export interface TlsFiles {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
}

/**
 * Checks whether `files` may replace `current` in these roles.
 *
 * @returns the problems that are no reason to keep `current`, because it does not work either.
 * @throws if `files` fail in a role in which `current` works.
 */
export async function tryTlsFiles(
  files: TlsFiles,
  current: TlsFiles | undefined,
  roles: Iterable<TlsRole>,
): Promise<string[]> {
  const problems: string[] = []
  for (const role of roles) {
    const problem = await findRoleProblem(files, role)
    if (problem === undefined) continue
    if (current?.cert !== undefined && (await findRoleProblem(current, role)) === undefined)
      throw new Error(problem)
    problems.push(problem)
  }
  return problems
}

/** Returns why a peer would refuse the certificate in this role; undefined if it would not. */
async function findRoleProblem(files: TlsFiles, role: TlsRole): Promise<string | undefined> {
  const { cert, key } = files
  if (cert === undefined) return undefined
  let failure: string | undefined
  try {
    const trust = createPeerTrust(files)
    const own = { cert, key }
    const { cert: peerCert, key: peerKey } = createCertificate('peer')
    failure = await (role === 'server'
      ? shakeHands(own, trust, role)
      : shakeHands({ cert: peerCert, key: peerKey, ...trust }, own, role))
  } catch (error) {
    failure = messageOf(error)
  }
  if (failure === undefined) return undefined
  const advice =
    failure === 'INVALID_PURPOSE'
      ? `; have it issued with ${role}Auth in extendedKeyUsage and digitalSignature in keyUsage`
      : failure === 'CERT_SIGNATURE_FAILURE'
        ? '; if two authorities have the same name, their certificates need key identifiers'
        : ''
  return `the certificate does not work for a TLS ${role} (${failure})${advice}`
}

/** If `ca` has not issued the certificate, its peers are assumed to trust the end of its chain. */
function createPeerTrust({ cert, ca }: TlsFiles): SecureContextOptions {
  const [leaf, ...others] = parseCertificates(cert)
  const authorities = parseCertificates(ca)
  const remaining = new Set(others)
  for (let last: X509Certificate = leaf!; ;) {
    if (authorities.some((authority) => isIssuedBy(last, authority))) return createTrustOptions(ca)
    const issuer = remaining.values().find((other) => isIssuedBy(last, other))
    if (issuer === undefined) return { ca: last.toString(), allowPartialTrustChain: true }
    remaining.delete(issuer)
    last = issuer
  }
}

/** Resolves to the reason why the handshake fails, or the certificate of `role` is refused. */
function shakeHands(
  serverOptions: SecureContextOptions,
  clientOptions: SecureContextOptions,
  role: TlsRole,
): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>()
  const [serverSide, clientSide] = duplexPair()
  const onError = (error: Error & { reason?: string }): void =>
    resolve(error.reason ?? error.message)
  const onVerified = (socket: TLSSocket): void =>
    resolve(socket.authorized ? undefined : String(socket.authorizationError))
  const context = createSecureContext(serverOptions)
  const server = createServer({
    requestCert: role === 'client',
    rejectUnauthorized: false,
    // The server's own context would ignore `allowPartialTrustChain`.
    SNICallback: (_name, use) => use(null, context),
  })
  const client = connect({
    ...clientOptions,
    socket: clientSide,
    servername: 'trial',
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  client.on('error', onError)
  server.on('tlsClientError', onError).on('secureConnection', (socket) => {
    socket.on('error', onError)
    onVerified(role === 'client' ? socket : client)
  })
  server.emit('connection', serverSide)
  return promise.finally(() => {
    client.destroy()
    serverSide.destroy()
  })
}
