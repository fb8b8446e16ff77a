/** The output of `settee mq prune`. */
import { renderTable, type MethodCommand } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import type { mqApi } from '../api.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'

export const pruneCommand: MethodCommand<typeof mqApi.methods.prune> = {
  render: ({ groups, topics }, { dryRun }) =>
    [
      renderTable(groups, {
        columns: {
          topic: (one) => toWrittenTopic(one.topic),
          group: (one) => one.group,
          unfinished: (one) => one.count,
        },
        empty: 'No unused groups.',
      }),
      ...topics.map((topic) => `Unused topic: ${toWrittenTopic(topic)}`),
      `${dryRun ? 'Would remove' : 'Removed'} ${several(groups.length, 'subscription')} and ${several(topics.length, 'topic')}.`,
    ].join('\n'),
}
