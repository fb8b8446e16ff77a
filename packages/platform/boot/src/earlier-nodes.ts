/** Finds the nodes of a cluster that may lack what a release has added. */
import type { ClusterPeer } from './cluster.ts'

type Peer = Pick<ClusterPeer, 'address' | 'version' | 'isReachable'>

/**
 * A node that has stopped gracefully is not listed, and refuses a new record if it starts again.
 * @param minor names the release 0.MINOR.0 that every node needs.
 * @returns a sentence about the first such node, with the remedy; undefined if there is none.
 */
export function describeEarlierNode(peers: readonly Peer[] = [], minor = 3): string | undefined {
  const earlier = peers.find(({ version }) => Number(/^0\.(\d+)\./.exec(version)?.[1]) < minor)
  if (earlier !== undefined)
    return `the node ${earlier.address} is of release ${earlier.version}; upgrade all nodes first`
  const unknown = peers.find(({ version, isReachable }) => version === '' && !isReachable)
  if (unknown === undefined) return undefined
  return `the node ${unknown.address} has not stated its release; start it, or run settee cluster forget ${unknown.address}`
}
