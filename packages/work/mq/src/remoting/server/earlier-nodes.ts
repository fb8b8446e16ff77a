/**
 * Keeps remoting clients out of a cluster that has a node of release 0.2.0. After a failover the
 * leader may never have heard from a lost node, and that alone must not stop running clients.
 */
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import type { QueueState } from '../../core/state.ts'
import { refusal } from './refusals.ts'

type Peers = NonNullable<Parameters<typeof describeEarlierNode>[0]>

/** Release 0.2.0 can read these messages, but as leader it would index them in other queues. */
export function checkNodesForSend(peers: Peers | undefined): void {
  if (peers !== undefined) refuseEarlierNode(peers.filter(hasStatedRelease), 'send')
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
