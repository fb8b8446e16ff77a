/** `settee saga dismiss-ended`. It selects the sagas with a dry run, and then acts on exactly those. */
import { confirmOptions, confirmSelection } from '@settee/boot/internal/cli'
import {
  paragraphs,
  quoteArgument,
  type Fields,
  type MethodCommand,
} from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import { sagaApi } from '../api.ts'

const { dismissEnded } = sagaApi.methods

export const dismissEndedCommand: MethodCommand<typeof dismissEnded> = {
  options: confirmOptions,
  completeRequests: (requests) =>
    requests.map(({ ids, ...rest }) =>
      typeof ids === 'string' ? { ...rest, ids: ids.split(',') } : rest,
    ),
  async run(context, send) {
    if (context.requests.some((request) => request['dryRun'] === true)) return send()
    const requests: Fields[] = []
    for (const request of context.requests) {
      const { ids } = await context.client.call(dismissEnded, { ...request, dryRun: true })
      await confirmSelection(context, `dismiss the events of ${several(ids.length, 'saga')}`, ids)
      requests.push({ ...request, ids })
    }
    return send(requests)
  },
  render: ({ count, ids }, { dryRun }) =>
    dryRun
      ? paragraphs(
          ids.map((id) => quoteArgument(id)).join('\n'),
          `Selected ${several(count, 'saga')}. Nothing was changed.`,
        )
      : `Dismissed the events of ${several(count, 'saga')}.`,
}
