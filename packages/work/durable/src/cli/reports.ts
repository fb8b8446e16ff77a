/** The output of the commands `reports` and `dismiss-reports`. */
import { formatInstant, paragraphs, quoteArgument, renderFields } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import type { ReportView } from '../api.ts'

export const reportCommands = {
  reports: {
    render: (groups: readonly ReportView[]): string =>
      paragraphs(...groups.map(renderGroup)) || 'No reports.',
  },
  dismissReports: {
    render: ({ count }: { readonly count: number }): string =>
      `Dismissed ${several(count, 'report')}.`,
  },
}

function renderGroup({ name, group, kind, count, since, why, ids }: ReportView): string {
  const omitted = count > ids.length ? ` (+${count - ids.length})` : ''
  return renderFields({
    name,
    group,
    kind,
    since: formatInstant(since),
    reason: why,
    ids: ids.map((id) => quoteArgument(id)).join(' ') + omitted,
  })
}
