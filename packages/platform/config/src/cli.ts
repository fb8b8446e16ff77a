/** `settee config`. */
import {
  formatInstant,
  paragraphs,
  renderFields,
  renderKeyChanges,
} from '@settee/boot/internal/cli'
import { renderTable, type Fields, type ModuleCli } from '@settee/boot/internal/cli'
import { Literal } from '@settee/kit/internal'
import type { configApi } from './api.ts'
import { renderApplication, renderApplications } from './cli/render.ts'
import { renderForgotten, renderPublished, renderRemoved, renderRollout } from './cli/render.ts'

const publishCommand = { render: renderPublished }

export const cli: ModuleCli<typeof configApi.methods> = {
  summary: 'Settings of applications, rollouts and documents.',
  methods: {
    applications: { name: 'list', render: renderApplications },
    show: { render: renderApplication },
    set: publishCommand,
    unset: publishCommand,
    replace: publishCommand,
    adopt: publishCommand,
    revert: publishCommand,
    publish: publishCommand,
    remove: { render: renderRemoved },
    forget: { render: renderForgotten },
    rollout: {
      render: (response, request) =>
        paragraphs(renderPublished(response, request), response.outcome),
    },
    advance: { render: renderRollout },
    abort: { render: renderRollout },
    history: {
      render: (versions) =>
        renderTable(versions, {
          columns: {
            version: (one) => one.version,
            time: (one) => formatInstant(one.at),
            state: (one) => historyLabels[one.state],
            by: (one) => one.by,
            reason: (one) => one.why,
          },
          empty: 'No versions.',
        }),
    },
    difference: {
      name: 'diff',
      render: (changes) => renderKeyChanges(changes).join('\n') || 'No differences.',
    },
    documents: {
      render: (documents, { limit, skip }) =>
        paragraphs(
          renderTable(documents, {
            columns: {
              'data id': (one) => one.dataId,
              group: (one) => one.group,
              namespace: (one) => one.namespace,
              version: (one) => one.version,
              type: (one) => one.type,
              changed: (one) => formatInstant(one.at),
            },
            empty: 'No documents.',
          }),
          documents.length === limit && `For more documents, add --skip ${skip + limit}.`,
        ),
    },
    document: {
      render: ({ dataId, group, namespace, version, type, at, content }) =>
        paragraphs(
          renderFields({
            'data id': dataId,
            group,
            namespace,
            version,
            type,
            changed: formatInstant(at),
          }),
          content,
        ),
    },
  },
  prepareFiles: { settings: numbersAsText },
}

const historyLabels = {
  current: 'current',
  former: 'former',
  rollingOut: 'rolling out',
  takenBack: 'rolled back',
  removed: 'removed',
}

/**
 * Sends each number as the text that the user wrote, so that no digits are lost. The control plane
 * parses that text according to the type of the setting.
 */
function numbersAsText(fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [
      key,
      value instanceof Literal ? value.text : value,
    ]),
  )
}
