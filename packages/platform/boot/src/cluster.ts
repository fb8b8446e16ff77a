/**
 * The interface of a cluster: several processes that share one journal. `@settee/cluster`
 * implements it.
 *
 *     start ─► follows ─► leads ─► stop
 *       ▲         │         │
 *       └─────────┴─────────┘    too far behind, or another node leads: all modules are recreated
 *
 * So a module instance never goes back from leading to following. To a module, losing the lead is a
 * normal restart.
 */
import type { Socket } from 'node:net'
import type { JournalGroup } from '@settee/journal/internal'
import type { Secret, Service } from '@settee/kit/internal'
import type { Origin } from '@settee/wire/internal'
import type { SecondPort } from '@settee/wire/internal/second-port'
import type { ListenerInfo } from './api.ts'

/** One process of a cluster, from its start to its stop. */
export interface ClusterNode {
  /** A new id for each start. */
  readonly id: string
  /** `host:port` at which other nodes reach it. */
  readonly address: string
  /** @internal For the leader: the number of its lease. */
  readonly epoch?: number
}

/** Another node, as of its last status message. */
export interface ClusterPeer extends ClusterNode {
  /** Whether the node has responded within one lease period. */
  readonly isReachable: boolean
  /**
   * Whether the node has stopped responding without closing its connection: it hangs, or the
   * network is partitioned.
   */
  readonly isSilent?: boolean
  /** The Settee version that the node runs. */
  readonly version: string
  /** The last batch of the journal that the node has applied. */
  readonly batch: number
  readonly listeners: readonly ListenerInfo[]
}

/** A module's view of the cluster. It is usable from the module's `start` on. */
export interface Cluster {
  readonly self: ClusterNode
  /** The address of the journal's database, without user and password. */
  readonly database: string
  /** The other nodes, except those that have stopped gracefully, or were replaced or forgotten. */
  readonly peers: readonly ClusterPeer[]
  /** The holder of the lease, as far as this node knows; undefined if there is none. */
  readonly leader: ClusterNode | undefined
  /**
   * The epoch in which this node became the leader; 0 while it is a follower. Each new leader has a
   * higher epoch.
   */
  readonly epoch: number
  /** Whether this node leads and its lease has not expired. */
  readonly isCurrent: boolean
  /**
   * Whether no leader can answer, and an incident of this node names a database as the cause.
   * @internal
   */
  readonly isStoppedByDatabase?: boolean
  /** @internal The number of members of the Raft group; undefined with a database. */
  readonly memberCount?: number | undefined
  /** A random secret that all nodes share. They read it from the journal's database. */
  readonly secret: Secret
  /** The free space on the disk of the data folder, at most a few seconds old; null if unknown. */
  readonly freeBytes?: number | null
  /**
   * Calls `listener` when the leader, the peers or their reachability change.
   * @returns a function that removes the listener.
   */
  onChange(listener: () => void): () => void
  /**
   * Accepts the connections that other nodes open to `channel`. They are closed when the node
   * stops.
   */
  serve(channel: string, accept: (socket: Socket, from: ClusterNode) => void): void
  /**
   * Connects to `channel` of the node with this id. Both sides prove that they belong to the
   * cluster.
   * @throws SETTEE_CLUSTER_NODE_AWAY, within one lease.
   */
  connect(node: ClusterNode, channel: string): Promise<Socket>
  /**
   * Connects to a listener of the leader on behalf of a client. The connection is closed when the
   * leader changes.
   * @throws SETTEE_CLUSTER_NODE_AWAY after two leases, or as soon as this node leads.
   */
  tunnel(listener: string, client: Origin): Promise<Socket>
}

/** A port of a module that runs only on the leader. */
export interface LeaderPort {
  /** The listener name, as passed to `listen`. */
  readonly name: string
  readonly host: string
  readonly port: number
  /** @internal A further port that leads to the same listener, if it is free. */
  readonly secondPort?: SecondPort | undefined
}

/**
 * On a follower, listens on the ports of a leader-only module and forwards connections to the
 * leader.
 */
export interface LeaderProxy extends Pick<Service, 'start' | 'stop'> {
  readonly listeners: readonly Omit<ListenerInfo, 'name'>[]
}

/**
 * The view of the cluster that the process itself uses. It has more members than the
 * {@link Cluster} that modules get.
 */
export interface Membership extends Cluster {
  readonly journals: JournalGroup
  /**
   * Reads the state of all streams, and then becomes a follower or the leader. Call it when all
   * streams are open.
   */
  join(): Promise<void>
  createLeaderProxy(ports: readonly LeaderPort[]): LeaderProxy
}
