/** `settee saga`. */
import {
  formatErasure,
  quoteArgument,
  readTimeRange,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import {
  defineReportCommands,
  renderDefinitions,
  renderPage,
  renderStart,
} from '@settee/durable/internal/cli'
import { sagaApi } from './api.ts'
import { checkCommand } from './cli/check.ts'
import { dismissEndedCommand } from './cli/dismiss-ended.ts'
import { renderActionResult, renderDefinition } from './cli/render.ts'
import { renderSaga, renderSagas, renderSentEvent } from './cli/render.ts'

export const cli: ModuleCli<typeof sagaApi.methods> = {
  summary: 'Sagas: their definitions, progress and compensation.',
  methods: {
    list: {
      completeRequests: (requests) => requests.map(readTimeRange),
      render: (page, request) => renderPage('saga', renderSagas(page.items), page, request),
    },
    definitions: { render: (rows) => renderDefinitions('saga', rows) },
    definition: { render: renderDefinition },
    show: { render: renderSaga },
    start: { render: (result, { saga, id }) => renderStart('saga', saga, id, result) },
    signal: { render: renderSentEvent },
    forward: { render: renderActionResult },
    compensate: { render: renderActionResult },
    skip: { render: renderActionResult },
    dismiss: { render: renderActionResult },
    dismissEnded: dismissEndedCommand,
    ...defineReportCommands('saga', sagaApi.methods.reports),
    erase: {
      render: ({ isFound }, { saga, id }) =>
        formatErasure(`the input and results of ${saga} ${quoteArgument(id)}`, isFound),
    },
    abandon: {
      render: ({ saga, id }) =>
        `Abandoned. Nothing is compensated, and a running step may still take effect. To see the completed steps: settee saga show ${saga} ${quoteArgument(id)}`,
    },
  },
  commands: [checkCommand],
}
