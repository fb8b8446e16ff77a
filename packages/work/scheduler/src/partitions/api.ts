/** The admin API of partitions. This file has no Node imports, so that the console can share it. */
import { requestFields, withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const PartitionRow = v.object({
  partition: v.number(),
  /** The addresses of its nodes; empty if there is none. */
  leader: v.string(),
  standby: v.string(),
  /** The address of its journal's database, without user and password. */
  database: v.string(),
  /** The part of new work that it gets, from 0 to 1. */
  share: v.number(),
  /** Why a node cannot run it; empty if there is no problem. */
  problem: v.string(),
})
export type PartitionRow = ShownBy<typeof PartitionRow>

const NodeRow = v.object({
  address: v.string(),
  /** The used parts of what is available to the node, from 0 to 1. */
  cpuShare: v.optional(v.number()),
  memoryShare: v.optional(v.number()),
})

const Partitions = v.object({
  items: v.array(PartitionRow),
  /** The addresses of the nodes that an operator has drained. */
  drained: v.array(v.string()),
  /** The sagas, workflows and jobs that are spread by id. All others are in partition 0. */
  spread: v.array(v.string()),
  /** Those that were spread, and have since got a limit, an order or a schedule. */
  gathered: v.array(v.string()),
  /** The main leader's `--partition.placement`. It and `nodes` are missing without partitions. */
  placement: v.optional(v.string()),
  /** The nodes that the main leader reaches. */
  nodes: v.optional(v.array(NodeRow)),
})
export type Partitions = ShownBy<typeof Partitions>

const Outcome = v.object({ outcome: v.string() })
const node = v.object({
  address: requestFields.text('Address of the node, as in the list of nodes.'),
})

const contract = defineContract('settee.Partition', {
  list: method({
    http: 'GET /partitions',
    summary: 'List the partitions of the scheduler with their leaders.',
    request: v.object({}),
    response: Partitions,
  }),
  grow: method({
    http: 'POST /grow',
    summary: 'Add partitions to the running cluster. This cannot be undone.',
    request: v.object({ count: requestFields.whole('The new number of partitions.') }),
    response: Outcome,
  }),
  drain: method({
    http: 'POST /drain',
    summary:
      'Move all leaders off a node, until it is resumed or restarted, or no other node can lead.',
    request: node,
    response: Outcome,
  }),
  resume: method({
    http: 'POST /resume',
    summary: 'Let a drained node lead again.',
    request: node,
    response: Outcome,
  }),
})

/** A node can be drained only while another one can lead. */
const onNode = {
  read: 'list',
  select({ drained, nodes = [] }: Partitions, { address }: { readonly address: string }) {
    if (!nodes.some((one) => one.address === address)) return undefined
    const isDrained = drained.includes(address)
    return { isDrained, isLastActive: !isDrained && nodes.length - drained.length === 1 }
  },
} as const

export const partitionApi = withPreconditions(contract, {
  grow: { read: 'list', select: ({ items }) => items.length },
  drain: onNode,
  resume: onNode,
})
