/** Refuses what a node of release 0.3.0 could not read from the journal. */
import { jobError } from '../errors.ts'

export interface ClusterNodes {
  /** Describes a node of the cluster that is older than release 0.MINOR.0. */
  readonly findEarlierNode: (minor?: number) => string | undefined
}

/**
 * Throws SETTEE_JOB_REFUSED, with the cause `earlierNode`.
 * @param feature a noun in the singular, such as `the option ifEnded`.
 */
export function requireFeature(nodes: ClusterNodes, feature: string): void {
  const node = nodes.findEarlierNode(4)
  if (node === undefined) return
  const message = `${feature} needs 0.4.0 on every node, but ${node}`
  throw jobError('SETTEE_JOB_REFUSED', message, { details: { cause: 'earlierNode' } })
}
