/** Refuses what a node of release 0.3.0 could not read from the journal. */
import { jobError } from '../errors.ts'

export interface ClusterNodes {
  /** Describes a node of the cluster that is older than release 0.MINOR.0. */
  readonly findEarlierNode: (minor?: number) => string | undefined
}

/**
 * Returns why the feature cannot be used yet; undefined if it can.
 * @param feature a noun in the singular, such as `the option ifEnded`.
 */
function findFeatureRefusal(nodes: ClusterNodes, feature: string): string | undefined {
  const node = nodes.findEarlierNode(4)
  return node === undefined ? undefined : `${feature} needs 0.4.0 on every node, but ${node}`
}

/** Throws SETTEE_JOB_REFUSED, with the cause `earlierNode`. */
export function requireFeature(nodes: ClusterNodes, feature: string): void {
  const refusal = findFeatureRefusal(nodes, feature)
  if (refusal !== undefined)
    throw jobError('SETTEE_JOB_REFUSED', refusal, { details: { cause: 'earlierNode' } })
}
