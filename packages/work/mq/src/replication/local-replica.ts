/**
 * This node's replica. It accepts changes from the newest leader until this node becomes the
 * leader.
 */
import type { Duplex } from 'node:stream'
import type { Cluster, ClusterNode } from '@settee/boot/internal'
import type { Journal } from '@settee/journal/internal'
import type { Scrubber } from '@settee/journal/internal/damage'
import { isSetteeError, messageOf, type Clock, type Logger } from '@settee/kit/internal'
import { isComplete, type InSyncSet } from '../core/in-sync-set.ts'
import { replicationChannel } from '../protocol/replication.ts'
import { ReplicaDirectory, type ReplicaDirectoryOptions } from './replica-directory.ts'
import { serveReplica } from './replica-connection.ts'

export interface ReplicationOptions extends ReplicaDirectoryOptions {
  readonly cluster: Pick<Cluster, 'self' | 'leader' | 'epoch'> & {
    readonly peers: readonly (ClusterNode & { readonly isReachable: boolean })[]
    serve(channel: string, accept: (socket: Duplex, from: ClusterNode) => void): void
    connect(node: ClusterNode, channel: string): Promise<Duplex>
  }
  /** Changes when the journal is restored from a backup. */
  readonly clusterId: string
  /** The journal stream that stores the in-sync set. */
  readonly journal: Pick<Journal, 'isCurrent' | 'confirm'>
  readonly recorded: () => InSyncSet | undefined
  readonly record: (inSyncSet: InSyncSet) => Promise<void>
  /** Whether the in-sync set says that the log is still empty. Default false. */
  readonly recordsUnused?: boolean
  /** How long a write waits for an unresponsive replica. */
  readonly timeoutMs: number
  readonly scrubber: Pick<Scrubber, 'damage' | 'check'>
  /** The segments before the current one whose messages are still retained. */
  readonly keptSegments: () => readonly number[]
  readonly clock: Clock
  readonly log: Logger
}

export class LocalReplica {
  readonly directory: ReplicaDirectory
  readonly #options: ReplicationOptions
  /** The only connection that may use the directory. */
  #leaderSocket: Duplex | undefined
  #epoch = 0

  constructor(options: ReplicationOptions) {
    this.#options = options
    this.directory = new ReplicaDirectory(options)
  }

  get isBehind(): boolean {
    const { cluster, clusterId, recorded } = this.#options
    const { known: lastKnownState } = this.directory
    // A follower may learn of the first in-sync set up to one heartbeat after the queue starts
    // accepting messages. Until then, it must assume that it is behind.
    if (recorded() === undefined && cluster.epoch === 0 && cluster.leader) return true
    return lastKnownState === undefined || !isComplete(lastKnownState, clusterId, recorded())
  }

  /** @throws SETTEE_JOURNAL_LOCKED. Any other disk failure only disables this replica. */
  async start(): Promise<void> {
    const { cluster, log } = this.#options
    await this.directory.readState().catch((error: unknown) => {
      if (isSetteeError(error, 'SETTEE_JOURNAL_LOCKED')) throw error
      log.warn(`this node cannot store a replica of the queue: ${messageOf(error)}`)
    })
    cluster.serve(replicationChannel, (socket, from) =>
      serveReplica(socket, this.directory, (epoch) => this.#admit(socket, from, epoch)),
    )
  }

  async stop(): Promise<void> {
    this.#leaderSocket?.destroy()
    await this.directory.close()
  }

  /**
   * The epoch need not be stored on disk, because after a restart this node learns from the
   * database which node is the leader.
   */
  #admit(socket: Duplex, from: ClusterNode, epoch: number): void {
    const { cluster } = this.#options
    if (cluster.epoch > 0 || epoch < this.#epoch || cluster.leader?.id !== from.id) {
      throw new Error('the node follows a different leader')
    }
    if (socket !== this.#leaderSocket) this.#leaderSocket?.destroy()
    this.#leaderSocket = socket
    this.#epoch = epoch
  }
}
