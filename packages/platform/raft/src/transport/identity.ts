/** Decides whether a node accepts the node that dials it. */
import type { SetteeError } from '@settee/kit/internal'
import { raftError } from '../errors.ts'
import { parseClusterId } from '../node/histories.ts'
import type { Greeting } from './types.ts'

/**
 * Both sides receive the same error. Its `details` are `callerId`, `expectedId` and `actualId`,
 * and `clusterIds` if those differ.
 * @param expectedId undefined for `ask`.
 */
export function findRefusal(
  caller: Greeting,
  expectedId: string | undefined,
  own: Greeting,
): SetteeError | undefined {
  const details = { callerId: caller.id, expectedId, actualId: own.id }
  const from = `"${caller.id}" at ${caller.address}`
  const wrongCluster = (problem: string, more?: object): SetteeError =>
    raftError('SETTEE_RAFT_WRONG_CLUSTER', `${from} ${problem}`, {
      details: { ...details, ...more },
    })
  const found = `"${own.id}" at ${own.address}`
  if (caller.cluster !== own.cluster) {
    return wrongCluster(
      `belongs to the cluster "${caller.cluster}", but ${found} belongs to "${own.cluster}"; ` +
        "correct the address or the cluster's name",
    )
  }
  if (expectedId === undefined) return undefined
  if (caller.clusterId !== own.clusterId && own.clusterId !== '') {
    const cause =
      parseClusterId(caller.clusterId).origin === parseClusterId(own.clusterId).origin
        ? 'a recovery or restore has separated them; the node of the earlier history needs an empty folder'
        : 'they were founded separately; correct the address, or start the node with its own folder'
    return wrongCluster(
      `has the cluster id "${caller.clusterId}", but ${found} has "${own.clusterId}", so ${cause}`,
      { clusterIds: [caller.clusterId, own.clusterId] },
    )
  }
  if (nameOf(expectedId) !== nameOf(own.id))
    return wrongCluster(`expects "${expectedId}", but has reached ${found}; correct the address`)
  if (expectedId !== own.id) {
    const message =
      `${from} knows the member as "${expectedId}", but has reached ${found}, which has another ` +
      'folder. This is expected while that node replaces the old member. Otherwise start it ' +
      'with its original folder, or as a replacement'
    return raftError('SETTEE_RAFT_STATE_LOST', message, { details })
  }
  if (own.clusterId !== '') return undefined
  return raftError('SETTEE_RAFT_UNREACHABLE', `${found} has not joined the cluster yet`)
}

function nameOf(id: string): string {
  return id.split('#', 1)[0]!
}
