/**
 * The cluster ids of a cluster that was recovered or restored by a service with histories.
 *
 * @format A founded cluster has the id `ORIGIN`, and each later history `ORIGIN.HISTORY.RANDOM`.
 * A folder that must not be started has `STATE CLUSTER_ID MEMBER_ID` in place of its cluster id,
 * which no other node accepts, also in a release that does not know these states.
 */
import type { SetteeError } from '@settee/kit/internal'
import { raftError } from '../errors.ts'
import type { Identity } from '../storage/types.ts'

export interface History {
  /** The id with which the cluster was first founded. */
  readonly origin: string
  /** 0 at first. Each recovery or restore chooses a higher number. */
  readonly history: number
}

export type FolderState = 'recovering' | 'restoring' | 'superseded'

export function parseClusterId(clusterId: string): History {
  const [origin = '', history = '0'] = clusterId.split('.')
  return { origin, history: Number(history) }
}

export function isLaterHistory(clusterId: string, earlierId: string): boolean {
  const [later, earlier] = [parseClusterId(clusterId), parseClusterId(earlierId)]
  return later.origin === earlier.origin && later.history > earlier.history
}

/** Returns the cluster id without its mark, and the state that the mark stands for. */
export function readMark(identity: Identity): { clusterId: string; state?: FolderState } {
  const [state = '', clusterId] = identity.clusterId.split(' ')
  return clusterId === undefined ? { clusterId: state } : { clusterId, state: state as FolderState }
}

export function withMark(identity: Identity, state: FolderState, clusterId: string): Identity {
  return { ...identity, clusterId: `${state} ${clusterId} ${identity.id}` }
}

/** Why a folder in this state cannot be started. */
export function describeMark(dir: string, state: FolderState): SetteeError {
  const message =
    state === 'superseded'
      ? `${dir} holds a history that a recovery or restore of the cluster has ended. To add this ` +
        'node to the new history, start it with an empty folder and join: true'
      : `the ${state === 'restoring' ? 'restore' : 'recovery'} of ${dir} was interrupted; repeat it`
  return raftError('SETTEE_RAFT_STATE_LOST', message)
}
