/** `settee workflow`. */
import { confirmOptions } from '@settee/boot/internal/cli'
import {
  formatErasure,
  paragraphs,
  quoteArgument,
  quoteName,
  readTimeRange,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import {
  defineReportCommands,
  renderDefinitions,
  renderPage,
  renderStart,
} from '@settee/durable/internal/cli'
import { printable, several } from '@settee/kit/internal'
import { workflowApi } from './api.ts'
import { runBulk, splitIds } from './cli/bulk.ts'
import { checkCommand } from './cli/check.ts'
import { renderActionResult, renderWorkflow, renderWorkflows } from './cli/render.ts'

export const cli: ModuleCli<typeof workflowApi.methods> = {
  summary: 'Workflows: their steps, events, cancellation and retries.',
  methods: {
    list: {
      completeRequests: (requests) => requests.map(readTimeRange),
      render: (page, request) => renderPage('workflow', renderWorkflows(page.items), page, request),
    },
    definitions: { render: (rows) => renderDefinitions('workflow', rows) },
    show: { render: renderWorkflow },
    value: { render: ({ text }) => printable(text) },
    query: { render: ({ text }) => printable(text) },
    histories: false,
    start: { render: (result, { workflow, id }) => renderStart('workflow', workflow, id, result) },
    signal: {
      render({ isNew, outcome, workflow }, { event }) {
        if (!isNew) return 'Nothing was stored: that signal id has already been used.'
        const message =
          outcome === 'followed'
            ? `The workflow has consumed the event ${quoteName(event)}.`
            : `Stored the event ${quoteName(event)}. The workflow receives it when it waits for that event.`
        const { awaitedEvents } = workflow
        const isEarly = outcome === 'waiting' && !awaitedEvents.includes(event)
        const awaited = awaitedEvents.map((name) => quoteName(name)).join(', ') || 'no event'
        const target = [workflow.workflow, workflow.id, event].map((one) => quoteArgument(one))
        return paragraphs(
          message,
          isEarly &&
            `It now waits for ${awaited}. To take the event back: settee workflow withdraw ${target.join(' ')}`,
          renderWorkflows([workflow]),
        )
      },
    },
    withdraw: { render: renderActionResult },
    cancel: { render: renderActionResult },
    terminate: {
      render: ({ childCount, workflow }) =>
        paragraphs(
          `Terminated${childCount > 0 ? `, with ${several(childCount, 'descendant')}` : ''}. No clean-up and no compensation runs, and a running step may still take effect.`,
          renderWorkflows([workflow]),
        ),
    },
    ...defineReportCommands('workflow', workflowApi.methods.reports),
    erase: {
      render: ({ isFound }, { workflow, id }) =>
        formatErasure(`the input and results of ${workflow} ${quoteName(id)}`, isFound),
    },
    retry: { render: renderActionResult },
    skip: { render: renderActionResult },
    dismiss: { render: renderActionResult },
    bulk: {
      options: confirmOptions,
      completeRequests: (requests) => requests.map(readTimeRange).map(splitIds),
      run: runBulk,
    },
  },
  commands: [checkCommand],
}
