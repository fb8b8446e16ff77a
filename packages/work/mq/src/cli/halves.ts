/** `settee mq halves` and `settee mq end-halves`. */
import { formatInstant, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import type { halfMethods } from '../half-api.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'
import { completeRequests } from './complete-requests.ts'

export const halfCommands: NonNullable<ModuleCli<typeof halfMethods>['methods']> = {
  halves: {
    completeRequests,
    render: ({ count, items }) =>
      renderTable(items, {
        columns: {
          topic: (one) => toWrittenTopic(one.topic),
          'producer group': (one) => one.group,
          id: (one) => one.id,
          sent: (one) => formatInstant(one.at),
        },
        empty: 'No half messages.',
      }) +
      (count > items.length
        ? `\nShowing ${items.length} of ${count}; raise --limit for more.`
        : ''),
  },
  endHalves: {
    completeRequests,
    render: ({ count }, { outcome, dryRun }) =>
      `${dryRun ? 'Would end' : 'Ended'} ${several(count, 'half message')} with a ${String(outcome)}.`,
  },
}
