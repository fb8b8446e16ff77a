/**
 * Lets the clients of a service identify themselves without the cluster's token. Such a client signs a
 * challenge that covers what the proof of the token covers. The node cannot prove anything to it, so
 * only the node's certificate tells the client that it has reached the right one.
 */
import { hash } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Caller } from '@settee/kit/internal'
import type { ProofScope } from './proof.ts'

/** What a client without the cluster's token presents. */
export interface ServiceClaim {
  readonly socket: Socket
  /** It is unique to this connection. */
  readonly challenge: string
  /** Undefined if the client has no token at all. */
  readonly signature: string | undefined
}

/** Resolves with the verified client, or with undefined to refuse it. A rejection makes it dial again. */
export type IdentifyClient = (claim: ServiceClaim) => Promise<Caller | undefined>

/** Contains a space, so that it is no contract's name. @format */
export function challengeOf({ nonces, binding }: ProofScope, body: unknown): string {
  return `settee.raft ${hash('sha256', JSON.stringify([nonces, binding, body]))}`
}
