/** `settee mq halves` and `settee mq end-halves`. */
import type { Shown } from '@settee/boot/internal/api'
import { formatInstant, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import { printableLine, several, type ResponseOf } from '@settee/kit/internal'
import type { halfMethods } from '../half-api.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'
import { confirmHalves } from './bulk.ts'
import { completeRequests } from './complete-requests.ts'

export const halfCommands: NonNullable<ModuleCli<typeof halfMethods>['methods']> = {
  halves: { completeRequests, render: renderHalves },
  endHalves: {
    ...confirmHalves,
    completeRequests,
    render: ({ count, sample = [] }, { outcome, dryRun }) =>
      [
        `${dryRun ? 'Would end' : 'Ended'} ${several(count, 'half message')} with a ${String(outcome)}.`,
        ...sample.map((id) => `  ${printableLine(id)}`),
        ...(sample.length > 0 ? [`To end no more than these, add --max-count ${count}.`] : []),
      ].join('\n'),
  },
}

export function renderHalves(
  { count, items }: Shown<ResponseOf<typeof halfMethods.halves>>,
  { skip = 0 }: { skip?: number | undefined } = {},
): string {
  const table = renderTable(items, {
    columns: {
      topic: (one) => toWrittenTopic(one.topic),
      'producer group': (one) => one.group,
      id: (one) => one.id,
      sent: (one) => formatInstant(one.at),
      ...(items[0]?.keys !== undefined && {
        keys: (one: (typeof items)[number]) => one.keys?.join() ?? '(unreadable)',
      }),
    },
    // The other commands take these values. The ids of one Java process differ only at their end.
    uncut: ['topic', 'producer group', 'id', 'sent', 'keys'],
    empty: 'No half messages.',
  })
  const end = skip + items.length
  return count > end
    ? `${table}\nShowing ${items.length} of ${count}; for the next page, add --skip ${end}.`
    : table
}
