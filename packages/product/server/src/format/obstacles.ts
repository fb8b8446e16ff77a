/** Decides whether all nodes are upgraded. */
import type { ClusterPeer } from '@settee/boot/internal'
import { isOlderRelease, release } from '@settee/kit/internal'

type Peer = Pick<ClusterPeer, 'address' | 'version' | 'isReachable'>

/** A reason why the format version cannot rise. */
export interface Obstacle {
  /** An `old` node runs. A `lost` one is listed but does not answer, and a `missing` one has stopped. */
  readonly kind: 'old' | 'lost' | 'missing'
  readonly message: string
}

const remedy = `start it with ${release}, or if it is gone for good, run settee format raise --force`

/** The number of nodes that run, including this one. */
export function countRunningNodes(peers: readonly Peer[]): number {
  return new Set(peers.flatMap((peer) => (peer.isReachable ? peer.address : []))).size + 1
}

/**
 * @param nodeCount how many nodes the cluster is known to have. A node that has stopped gracefully is
 *   not among the peers, and its successor may have another address, so only a count finds it.
 */
export function findObstacles(peers: readonly Peer[], nodeCount: number): Obstacle[] {
  const obstacles = peers.flatMap(({ address, version, isReachable }): Obstacle[] => {
    if (version !== '' && !isOlderRelease(version, release) && isReachable) return []
    const subject = `the node ${address}`
    if (!isReachable) return [{ kind: 'lost', message: `${subject} does not answer; ${remedy}` }]
    const problem = version === '' ? 'has not stated its release' : `runs Settee ${version}`
    return [{ kind: 'old', message: `${subject} ${problem}; upgrade it` }]
  })
  const listedCount = new Set(peers.map(({ address }) => address)).size + 1
  if (listedCount >= nodeCount) return obstacles
  const message = `only ${listedCount} of ${nodeCount} nodes are listed, so a node has stopped; ${remedy}`
  return [...obstacles, { kind: 'missing', message }]
}
