/** The commands `reports` and `dismiss-reports`. */
import { confirmOptions, confirmSelection } from '@settee/boot/internal/cli'
import { formatInstant, paragraphs, quoteArgument, renderFields } from '@settee/boot/internal/cli'
import type { CommandContext, Fields } from '@settee/boot/internal/cli'
import { several, type AnyMethod } from '@settee/kit/internal'
import { summarizeReports, type ReportView } from '../api.ts'

/** @param list the method `reports` of the noun's API. */
export function defineReportCommands(noun: 'saga' | 'workflow', list: AnyMethod) {
  /** Returns the request that dismisses no other reports than those that were shown. */
  async function confirm(context: CommandContext, request: Fields): Promise<Fields> {
    const { [noun]: name, id, group } = request
    const groups = (await context.client.call(list, { name, id, group })) as readonly ReportView[]
    const count = groups.reduce((sum, one) => sum + one.count, 0)
    const ids = groups.flatMap((one) => one.ids)
    await confirmSelection(context, `dismiss ${several(count, 'report')}`, ids, count)
    return { ...request, ifMatch: summarizeReports(groups) }
  }
  return {
    reports: {
      render: (groups: readonly ReportView[]): string =>
        paragraphs(...groups.map(renderGroup)) || 'No reports.',
    },
    dismissReports: {
      options: confirmOptions,
      async run(context: CommandContext, send: (requests: readonly Fields[]) => Promise<void>) {
        const requests: Fields[] = []
        for (const request of context.requests) requests.push(await confirm(context, request))
        await send(requests)
      },
      render: ({ count }: { readonly count: number }): string =>
        `Dismissed ${several(count, 'report')}.`,
    },
  }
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
