/** `settee partition`. */
import { paragraphs, renderFields, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import type { partitionApi } from './api.ts'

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
              share: (one) => `${Math.round(100 * one.share)} %`,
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
}
