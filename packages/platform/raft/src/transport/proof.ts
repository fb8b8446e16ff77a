/**
 * The proofs of the token in a handshake. A proof is an HMAC over both nonces and the message, so
 * the token is never sent. A bound proof also covers the TLS session. Otherwise a service, which
 * has a valid certificate, could relay the proofs between two nodes and then impersonate them.
 *
 * A side that has a token says so by a prefix of its nonce. The cluster's token is accepted only in
 * a bound proof. Every proof covers both nonces, so a relay that removes a prefix makes it invalid.
 */
import { createHmac, randomUUID } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { Secret } from '@settee/kit/internal'
import { readChannelBinding } from '@settee/wire/internal/channel-binding'
import type { Channel } from './network.ts'

/** What ties the proofs of one handshake to its connection. */
export interface ProofScope {
  /** The dialler's nonce and the acceptor's, as they were sent. */
  readonly nonces: readonly [unknown, unknown]
  /** Identifies the TLS session, and is empty without TLS. Undefined if a side has no token. */
  readonly binding: string | undefined
}

export type Role = 'dial' | 'accept'

/** @format */
const bindingOffer = 'bound:'

/**
 * A side without TLS offers the binding too, so that a relay cannot avoid it by using TLS with only
 * one side. Without a token, anyone can compute a proof, and a binding would protect nothing.
 */
export function createNonce(token: Secret): string {
  return `${token.isEmpty ? '' : bindingOffer}${randomUUID()}`
}

export function createProofScope(channel: Channel, nonces: ProofScope['nonces']): ProofScope {
  const isBound = nonces.every((one) => typeof one === 'string' && one.startsWith(bindingOffer))
  return { nonces, binding: isBound ? readBinding(channel) : undefined }
}

export function sign(
  token: Secret,
  { nonces, binding }: ProofScope,
  role: Role,
  fields: readonly unknown[],
): string {
  const values = [role, nonces, ...fields]
  if (binding !== undefined) values.push(binding)
  return createHmac('sha256', token.reveal()).update(JSON.stringify(values)).digest('base64')
}

export function isSigned(proof: unknown, ...signed: Parameters<typeof sign>): boolean {
  return typeof proof === 'string' && new Secret(sign(...signed)).matches(proof)
}

function readBinding({ socket }: Channel): string {
  if (!(socket instanceof TLSSocket)) return ''
  const exported = readChannelBinding(socket)!.toString('base64')
  if (socket.getProtocol() === 'TLSv1.3') return exported
  // Before TLS 1.3, a relay can give two sessions the same keys (RFC 7627). Their Finished messages
  // still differ, because they cover the certificates and a dialler never resumes a session.
  const finished = [socket.getFinished()!, socket.getPeerFinished()!]
  return [exported, ...finished.map((bytes) => bytes.toString('base64')).toSorted()].join(' ')
}
