/** `settee partition`. */
import {
  defineShowCommand,
  paragraphs,
  renderFields,
  renderTable,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import { partitionApi, type Partitions } from './api.ts'

const formatShare = (share: number | undefined): string =>
  share === undefined ? '' : `${Math.round(100 * share)} %`

function renderNodes(items: Partitions['items'], nodes: Partitions['nodes']): string {
  if (nodes === undefined) return ''
  return renderTable(nodes, {
    columns: {
      node: (one) => one.address,
      partitions: (one) => items.filter(({ leader }) => leader === one.address).length,
      cpu: (one) => formatShare(one.cpuShare),
      memory: (one) => formatShare(one.memoryShare),
    },
  })
}

const show = defineShowCommand({
  noun: 'partition',
  itemName: 'partition',
  argument: 'NUMBER',
  summary: 'Show one partition, by its number.',
  async find(client, number) {
    const { items } = await client.call(partitionApi.methods.list)
    return items.find(({ partition }) => String(partition) === number)
  },
  render: (one) => renderFields({ ...one, share: formatShare(one.share) }),
})

export const cli: ModuleCli<typeof partitionApi.methods> = {
  summary: 'The partitions of jobs, sagas and workflows, and their leaders.',
  methods: {
    list: {
      render: ({ items, drained, spread, gathered, placement = '', nodes }) =>
        paragraphs(
          renderTable(items, {
            columns: {
              partition: (one) => one.partition,
              leader: (one) => one.leader,
              standby: (one) => one.standby,
              share: (one) => formatShare(one.share),
              database: (one) => one.database,
            },
            footnote: ({ partition, problem }) => problem && `partition ${partition}: ${problem}`,
          }),
          renderNodes(items, nodes),
          renderFields({
            placement,
            'drained nodes': drained.join(', '),
            'spread by id': spread.join(', '),
            'back in partition 0': gathered.join(', '),
          }),
        ),
    },
    grow: { render: ({ outcome }) => outcome },
    drain: { render: ({ outcome }) => outcome },
    resume: { render: ({ outcome }) => outcome },
  },
  commands: [show],
}
