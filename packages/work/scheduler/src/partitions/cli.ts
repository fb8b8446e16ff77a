/** `settee partition`. */
import {
  defineShowCommand,
  paragraphs,
  renderFields,
  renderTable,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import { partitionApi, type PartitionRow } from './api.ts'

const formatShare = ({ share }: PartitionRow): string => `${Math.round(100 * share)} %`

const show = defineShowCommand({
  noun: 'partition',
  itemName: 'partition',
  argument: 'NUMBER',
  summary: 'Show one partition, by its number.',
  async find(client, number) {
    const { items } = await client.call(partitionApi.methods.list)
    return items.find(({ partition }) => String(partition) === number)
  },
  render: (one) => renderFields({ ...one, share: formatShare(one) }),
})

export const cli: ModuleCli<typeof partitionApi.methods> = {
  summary: 'The partitions of jobs, sagas and workflows, and their leaders.',
  methods: {
    list: {
      render: ({ items, drained, spread, gathered }) =>
        paragraphs(
          renderTable(items, {
            columns: {
              partition: (one) => one.partition,
              leader: (one) => one.leader,
              standby: (one) => one.standby,
              share: formatShare,
              database: (one) => one.database,
            },
            footnote: ({ partition, problem }) => problem && `partition ${partition}: ${problem}`,
          }),
          renderFields({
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
