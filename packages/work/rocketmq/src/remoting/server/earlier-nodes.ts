/**
 * Keeps remoting clients out of a cluster that has a node of release 0.2.0. After a failover the
 * leader may never have heard from a lost node, and that alone must not stop running clients.
 */
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import type { QueueState } from '@settee/mq/internal/broker'
import { isPlacementHeader, type Envelope } from '@settee/mq/internal/protocol'
import { encodeProperties } from '../protocol/properties.ts'
import { refusal } from './refusals.ts'

type Peers = NonNullable<Parameters<typeof describeEarlierNode>[0]>

/** Release 0.2.0 can read these messages, but as leader it would index them in other queues. */
export function checkNodesForSend(peers: Peers | undefined): void {
  if (peers !== undefined) refuseEarlierNode(peers.filter(hasStatedRelease), 'send')
}

/** As leader, release 0.3.0 could deliver more properties than the protocol can carry. */
export function checkNodesForProperties(peers: Peers | undefined, message: Envelope): void {
  if (peers === undefined) return
  // It takes the headers that it does not know for properties.
  const headers = message.trace.filter(({ name }) => isPlacementHeader(name))
  const text = encodeProperties(message) + headers.map(({ value }) => value).join('')
  if (Buffer.byteLength(text) <= 30 * 1024) return
  const problem = describeEarlierNode(peers.filter(hasStatedRelease), 4)
  if (problem !== undefined)
    throw refusal('MESSAGE_ILLEGAL', `the properties are too large while ${problem}`)
}

/** Release 0.2.0 cannot read committed offsets. If some are stored, all nodes were upgraded. */
export function checkNodesForPull(peers: Peers | undefined, { subscriptions }: QueueState): void {
  if (peers === undefined || describeEarlierNode(peers) === undefined) return
  const hasOffsets = subscriptions.values().some(({ progress }) => progress !== undefined)
  refuseEarlierNode(hasOffsets ? peers.filter(hasStatedRelease) : peers, 'consume')
}

function hasStatedRelease({ version }: Peers[number]): boolean {
  return version !== ''
}

function refuseEarlierNode(peers: Peers, action: string): void {
  const problem = describeEarlierNode(peers)
  if (problem !== undefined)
    throw refusal('SERVICE_NOT_AVAILABLE', `remoting clients cannot ${action} yet: ${problem}`)
}
