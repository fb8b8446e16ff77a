/**
 * The admin API of the cluster. This file has no Node imports, so that the console and the command
 * line can share it.
 */
import { withPreconditions, requestFields, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const NodeRow = v.object({
  /** The address at which the other nodes reach this node. */
  address: v.string(),
  /** An `unreachable` node connects to other nodes, but does not respond at its own address. */
  role: v.picklist(['leader', 'follower', 'lost', 'unreachable']),
  /** The Settee version that the node runs; empty if the node has never responded. */
  version: v.string(),
  /**
   * The number of journal batches by which the node is behind the leader; null if it cannot be
   * reached.
   */
  lag: v.nullable(v.number()),
  /**
   * When the node last became reachable or unreachable for the reporting node, in ms since the Unix
   * epoch.
   */
  since: v.number(),
  /**
   * Free space on the disk of its data folder. Like the next two fields, null if it is not
   * reported.
   */
  freeBytes: v.nullable(v.number()),
  /** Fingerprints of the tokens that it accepts, comma-separated, or `none`. */
  tokens: v.nullable(v.string()),
  certificateExpiresAt: v.nullable(v.number()),
  /** Why the node cannot be reached or is not fit to lead; empty if there is no problem. */
  problem: v.string(),
})
export type NodeRow = ShownBy<typeof NodeRow>

const RaftView = v.object({
  /** The member name of the reporting node. */
  name: v.string(),
  term: v.number(),
  /** Why the reporting node cannot use the journal; empty if it can. */
  problem: v.string(),
  members: v.array(
    v.object({
      name: v.string(),
      address: v.string(),
      /** A `learner` is still receiving the journal, and does not vote. */
      role: v.picklist(['leader', 'follower', 'learner']),
      isReachable: v.boolean(),
      /** The number of committed entries that it lacks. Only the Raft leader reports it. */
      lag: v.nullable(v.number()),
    }),
  ),
})
export type RaftView = ShownBy<typeof RaftView>

const Nodes = v.object({
  /** The journal's address without user and password; null for a standalone control plane. */
  journal: v.nullable(v.string()),
  /** Increases with each takeover; 0 while there is no leader. */
  epoch: v.number(),
  /** The address of the reporting node. */
  seenBy: v.string(),
  nodes: v.array(NodeRow),
  /** Present if the node accepts no followers. */
  isSingle: v.optional(v.boolean()),
  /** Present if the journal is replicated with Raft. */
  raft: v.optional(RaftView),
})
export type Nodes = ShownBy<typeof Nodes>

const Outcome = v.object({ outcome: v.string() })

const contract = defineContract('settee.Cluster', {
  nodes: method({
    http: 'GET /nodes',
    summary: 'List the nodes as the node that is asked sees them; works without a leader.',
    request: v.object({}),
    response: Nodes,
  }),
  stepDown: method({
    http: 'POST /step-down',
    summary: 'Make the leader hand over to another node and become a follower.',
    request: v.object({
      address: v.optional(
        requestFields.text('Step down only if the node at this address is the leader.'),
        '',
      ),
    }),
    response: Outcome,
  }),
  forget: method({
    http: 'POST /forget',
    summary: 'Remove a permanently lost node from the list.',
    request: v.object({
      address: requestFields.text('Address of the node, as in the list of nodes.'),
    }),
    response: Outcome,
  }),
  addMember: method({
    http: 'POST /add-member',
    summary: 'Add a node that was started with --cluster.join to the Raft members.',
    request: v.object({
      name: requestFields.text('Name of the node, as in its --journal.'),
      address: requestFields.text('Its Raft address, as HOST:PORT.'),
    }),
    response: Outcome,
  }),
  removeMember: method({
    http: 'POST /remove-member',
    summary: 'Remove a node from the Raft members.',
    request: v.object({ name: requestFields.text('Name of the member.') }),
    response: Outcome,
  }),
})

export const clusterApi = withPreconditions(contract, {
  stepDown: { read: 'nodes', select: ({ epoch }) => epoch },
  forget: {
    read: 'nodes',
    select: ({ nodes }, { address }) => nodes.find((one) => one.address === address)?.role,
  },
  addMember: { read: 'nodes', select: listMemberNames },
  removeMember: { read: 'nodes', select: listMemberNames },
})

function listMemberNames({ raft }: Nodes): readonly string[] {
  return (raft?.members ?? []).map(({ name }) => name).toSorted()
}
