/**
 * Fences the writes beside the journal's batches: checkpoints, waiting work and the archive. Each
 * reads the lease on the server that it writes to.
 *
 * The id of a node is enough to identify the leader, because a node that has lost the lease returns
 * under a new id. Its epoch is not: it rises whenever a write of the leader was in doubt.
 */
import { clusterError } from '../errors.ts'
import type { CheckpointEngine, LeaseView } from './engine.ts'

/** What a node knows of its journal. Take it before the lease is read. */
export interface WriteFence {
  /** The id of this node; undefined unless it has begun to lead. */
  readonly leader: string | undefined
  /** The newest epoch and the last batch that this node has seen. */
  readonly epoch: number
  readonly last: number
  /** Why the journal cannot be written at present. */
  readonly problem?: string | undefined
}

export type FencedLease = Pick<LeaseView, 'leader' | 'epoch' | 'last' | 'loss'>

/** Returns why no node may write beside the journal on the server that has this lease. */
export function findServerProblem(fence: WriteFence, lease: FencedLease): string | undefined {
  if (lease.loss !== '' || lease.epoch < fence.epoch || lease.last < fence.last)
    return 'its server lacks commits of the journal'
  // If commits wait for a standby, each further one would keep a connection on the server.
  return fence.problem
}

export function isLeaseHolder(fence: WriteFence, lease: FencedLease): boolean {
  return lease.leader === fence.leader
}

/** Returns an engine that writes and deletes checkpoints only while the lease names this node. */
export function fenceCheckpoints(
  engine: CheckpointEngine,
  readFence: () => WriteFence,
): CheckpointEngine {
  const check = async (): Promise<void> => {
    const fence = readFence()
    const lease = await engine.readLease(0)
    const problem = isLeaseHolder(fence, lease)
      ? findServerProblem(fence, lease)
      : 'another node has taken the lead'
    if (problem !== undefined)
      throw clusterError('SETTEE_CLUSTER_ENGINE_AWAY', `the database cannot be used: ${problem}`)
  }
  return {
    readLease: (number) => engine.readLease(number),
    read: (after, last) => engine.read(after, last),
    readPart: (key, part) => engine.readPart(key, part),
    writePart: (key, part, bytes) => check().then(() => engine.writePart(key, part, bytes)),
    dropSnapshots: (before) => check().then(() => engine.dropSnapshots(before)),
    dropBatches: (before) => check().then(() => engine.dropBatches(before)),
    close: () => engine.close(),
  }
}
