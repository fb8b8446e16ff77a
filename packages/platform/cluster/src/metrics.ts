/** The metrics of a cluster node. */
import type { AppContext } from '@settee/boot/internal'
import { defineMetrics } from '@settee/kit/internal'
import type { DatabaseOwner } from './server/database/owner.ts'
import type { NodeView } from './server/node-view.ts'

export const metrics = defineMetrics({
  settee_cluster_leads: {
    type: 'gauge',
    summary: '1 on the leader while its lease is valid, otherwise 0.',
  },
  settee_cluster_epoch: {
    type: 'gauge',
    summary: "The leader's epoch, which grows with each takeover; 0 means no leader.",
  },
  settee_cluster_nodes_reachable: {
    type: 'gauge',
    summary: 'Nodes that this node can reach, including itself.',
  },
  settee_cluster_fit: { type: 'gauge', summary: '1 on a node that is fit to lead, otherwise 0.' },
  settee_cluster_nodes_lost: { type: 'gauge', summary: 'Known nodes that this node cannot reach.' },
  settee_cluster_lag_batches: {
    type: 'gauge',
    summary: 'Journal batches by which this node is behind the leader.',
  },
  settee_cluster_raft_spare_voters: {
    type: 'gauge',
    summary:
      'Raft members that may still fail before the majority is lost; negative once it is lost, and 0 with a database.',
  },
  settee_cluster_database_connections: {
    type: 'gauge',
    summary: 'Open connections of this node to its databases.',
  },
  settee_cluster_database_waiting: {
    type: 'gauge',
    summary: 'Statements and transactions of this node that wait for a connection.',
  },
  settee_cluster_database_pending_seconds: {
    type: 'gauge',
    summary: 'Age of the oldest unanswered statement of this node, without searches and backups.',
    unit: 'seconds',
  },
  settee_cluster_database_conflicts: {
    type: 'gauge',
    summary: 'Databases in which this node sees more than one primary.',
  },
})

function countSpareVoters({ raft }: NodeView): number {
  if (raft === undefined) return 0
  const voters = raft.describe().members.filter(({ role }) => role !== 'learner')
  return voters.filter(({ isReachable }) => isReachable).length - Math.floor(voters.length / 2) - 1
}

export function measureNode({ meter }: AppContext, node: NodeView): void {
  const count = (isReachable: boolean) =>
    node.peers.filter((one) => one.isReachable === isReachable).length
  const readEach = (read: (owner: DatabaseOwner) => number) => node.databases.owners.map(read)
  const sum = (read: (owner: DatabaseOwner) => number) => readEach(read).reduce((a, b) => a + b, 0)
  metrics.register(meter, {
    settee_cluster_database_connections: () => sum(({ pool }) => pool.openCount),
    settee_cluster_database_waiting: () => sum(({ pool }) => pool.waitingCount),
    settee_cluster_database_pending_seconds: () =>
      Math.max(0, ...readEach(({ health }) => health.pendingMs)) / 1000,
    settee_cluster_database_conflicts: () => sum(({ selector }) => (selector.conflict ? 1 : 0)),
    settee_cluster_leads: () => +node.isCurrent,
    settee_cluster_epoch: () => node.leader?.epoch ?? 0,
    settee_cluster_nodes_reachable: () => 1 + count(true),
    settee_cluster_raft_spare_voters: () => countSpareVoters(node),
    settee_cluster_fit: () => +!node.fitness.problem,
    settee_cluster_nodes_lost: () => count(false),
    settee_cluster_lag_batches: () => node.status().lag,
  })
}
