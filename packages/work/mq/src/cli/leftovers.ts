/** The output of `settee mq prune`. */
import { renderTable, type MethodCommand } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import type { mqApi } from '../api.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'
import { confirmPruning } from './bulk.ts'

const hints = [
  'FAMILY is a name without its changing end, such as cache for cache-42.',
  'To include what was used more recently, lower --idle-ms: 3600000 is an hour.',
]

export const pruneCommand: MethodCommand<typeof mqApi.methods.prune> = {
  ...confirmPruning,
  render: ({ groups, topics }, { dryRun }) =>
    [
      renderTable(groups, {
        columns: {
          topic: (one) => toWrittenTopic(one.topic),
          group: (one) => one.group,
          unfinished: (one) => one.count,
        },
        uncut: ['topic', 'group'],
        empty: 'No unused groups.',
      }),
      ...topics.map((topic) => `Unused topic: ${toWrittenTopic(topic)}`),
      `${dryRun ? 'Would remove' : 'Removed'} ${several(groups.length, 'subscription')} and ${several(topics.length, 'topic')}.`,
      ...(groups.length + topics.length === 0 ? hints : []),
      ...(dryRun && groups.length + topics.length > 0
        ? [`To remove no more than these, add --max-count ${groups.length + topics.length}.`]
        : []),
    ].join('\n'),
}
