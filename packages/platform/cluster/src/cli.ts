/** `settee cluster`. */
import {
  defineShowCommand,
  formatBytes,
  formatInstant,
  paragraphs,
} from '@settee/boot/internal/cli'
import { renderFields, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import { clusterApi, type RaftView } from './api.ts'

const show = defineShowCommand({
  noun: 'cluster',
  itemName: 'node',
  argument: 'NODE',
  summary: 'Show one node, by its address.',
  async find(client, address) {
    const { nodes } = await client.call(clusterApi.methods.nodes)
    return nodes.find((node) => node.address === address)
  },
  render: (node) =>
    renderFields({
      node: node.address,
      role: node.role,
      since: formatInstant(node.since),
      version: node.version,
      lag: node.lag,
      'free disk': node.freeBytes !== null && formatBytes(node.freeBytes),
      tokens: node.tokens,
      'certificate expires':
        node.certificateExpiresAt !== null && formatInstant(node.certificateExpiresAt),
      problem: node.problem,
    }),
})

function renderRaft({ members, problem }: RaftView): string {
  const table = renderTable(members, {
    columns: {
      'raft member': (one) => one.name,
      address: (one) => one.address,
      role: (one) => (one.isReachable ? one.role : 'unreachable'),
      lag: (one) => one.lag,
    },
  })
  return paragraphs(table, problem && `This node cannot use the journal: ${problem}`)
}

export const cli: ModuleCli<typeof clusterApi.methods> = {
  summary: 'The nodes of the control plane and their leader.',
  methods: {
    nodes: {
      name: 'list',
      render: ({ journal, epoch, seenBy, nodes, raft }) =>
        paragraphs(
          renderTable(nodes, {
            columns: {
              node: (one) => one.address,
              role: (one) => one.role,
              version: (one) => one.version,
              lag: (one) => one.lag,
              'free disk': (one) => (one.freeBytes === null ? null : formatBytes(one.freeBytes)),
              since: (one) => formatInstant(one.since),
            },
            footnote: ({ address, problem }) => problem && `${address}: ${problem}`,
          }),
          raft === undefined ? '' : renderRaft(raft),
          journal === null
            ? 'This control plane is a single node. To run a cluster, start it with --journal URL.'
            : renderFields({ journal, epoch, 'seen by': seenBy }),
        ),
    },
    stepDown: { render: ({ outcome }) => outcome },
    forget: { render: ({ outcome }) => outcome },
    addMember: { render: ({ outcome }) => outcome },
    removeMember: { render: ({ outcome }) => outcome },
  },
  commands: [show],
}
