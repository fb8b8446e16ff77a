/**
 * The messages between nodes: JSON, each preceded by its length (u16, big-endian).
 *
 *     caller                                      node
 *       | <-----------------------------  nonce     |
 *       | call, its proof  ---------------------->  |
 *       | <-----------  refusal or none, its proof  |
 *       | <========  bytes of the channel  =======> |
 *
 * A proof is an HMAC with the cluster's secret over all earlier messages, so the secret is never
 * sent. With TLS it also covers the session (RFC 9266). Otherwise a service, which has a valid
 * certificate, could relay the proofs between two nodes and then impersonate them.
 */
import { createHmac } from 'node:crypto'
import type { Socket } from 'node:net'
import type { ClusterNode, ClusterPeer } from '@settee/boot/internal'
import type { Secret } from '@settee/kit/internal'
import type { Origin } from '@settee/wire/internal'
import { readChannelBinding } from '@settee/wire/internal/channel-binding'
import type { WriteNotice } from '../core/cadence.ts'
import type { Checks } from '../core/fitness.ts'
import type { Cause } from '../server/database/health.ts'

/** A node as it or another one names it. */
export interface IntroducedNode extends ClusterNode {
  /** Absent in a lease, and from a node that is too old to join. */
  readonly version?: string
}

export interface Call {
  readonly from: IntroducedNode
  /** The id of the node that the caller expects at this address. */
  readonly to: string
  /** The channel to open. If `client` is set, it is the name of a listener. */
  readonly channel: string
  readonly client?: Origin
  readonly nonce: string
}

/** The holder of the lease; `id` is empty if there is none. */
export interface LeaseHolder extends ClusterNode {
  readonly epoch: number
}

/**
 * The response to each message on the channel `status`. Nodes of every release read these fields by
 * name.
 */
export interface Status extends Pick<ClusterPeer, 'version' | 'batch'> {
  /** @format The node's listeners. */
  readonly doors: ClusterPeer['listeners']
  /** The epoch with which the node began to lead; 0 while it follows. */
  readonly epoch: number
  /** The number of batches by which the node is behind the leader. */
  readonly lag: number
  /** Why the node is not fit to lead; empty if it is fit. */
  readonly problem: string
  readonly checks: Checks
  /** The problems of the node's databases. */
  readonly causes: readonly Cause[]
  /** It counts only if the node leads. Absent with Raft. */
  readonly writes?: WriteNotice | undefined
  /** The ids of lost nodes that an operator has removed. */
  readonly forgotten: readonly string[]
  /** @format The nodes that this node can reach. */
  readonly heard: readonly IntroducedNode[]
  readonly isLeaving: boolean
}

export function computeProof(
  secret: Secret,
  socket: Socket,
  ...exchangedMessages: readonly unknown[]
): string {
  return createHmac('sha256', secret.reveal())
    .update(readChannelBinding(socket) ?? '')
    .update(JSON.stringify(exchangedMessages))
    .digest('base64')
}

export function writeMessage(socket: Socket, message: unknown): void {
  const bytes = Buffer.from(`..${JSON.stringify(message)}`)
  bytes.writeUInt16BE(bytes.length - 2)
  socket.write(bytes)
}

/**
 * Reads one message, and no byte beyond it. Rejects if the connection ends first, or the message is
 * not JSON.
 */
export async function readMessage<Message>(socket: Socket): Promise<Message> {
  const sizeBytes = (await readBytes(socket, 2)).readUInt16BE()
  return JSON.parse((await readBytes(socket, Math.max(sizeBytes, 1))).toString()) as Message
}

function readBytes(socket: Socket, sizeBytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const tryRead = (): void => {
      const bytes = socket.read(sizeBytes) as Buffer | null
      if (bytes === null && !socket.destroyed) return
      socket.off('readable', tryRead).off('close', tryRead)
      if (bytes?.length === sizeBytes) resolve(bytes)
      else reject(socket.errored ?? new Error('the other node closed the connection'))
    }
    socket.on('readable', tryRead).on('close', tryRead)
    tryRead()
  })
}
