/** Read-only admin handlers. They parse only the logs of the sagas that they return. */
import { setImmediate as turn } from 'node:timers/promises'
import type { AdminHandlers, TimelineEvent } from '@settee/boot/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import { endings, type sagaApi } from '../api.ts'
import type { Instances } from '../family/index.ts'
import { pageOf } from '../family/kind.ts'
import { jobOf, withHistory } from '../family/lookup.ts'
import { findInstance, findTimeline, isArchived } from '../family/queries.ts'
import { listForOperator, listVersions } from '../family/queries.ts'
import { definitionOf } from './definition.ts'
import { sagaKind } from './kind.ts'
import { entryViewsOf } from './log-views.ts'
import { detailOf, viewOf } from './views.ts'

export type Handlers = AdminHandlers<typeof sagaApi.methods>

/**
 * The maximum number of log entries of a saga in a timeline. The list handler also yields to the
 * event loop after parsing a log that is longer than this.
 */
const maxTimelineEntries = 60

export function queryHandlers(
  instances: Instances,
): Pick<Handlers, 'list' | 'definitions' | 'definition' | 'show' | 'timeline'> {
  const { monitor } = instances
  return {
    async list({ saga: name, ...request }) {
      const page = await listForOperator(instances, { ...request, name })
      const items = []
      for (const row of page.items) {
        const firing = await withHistory(monitor, row)
        if (firing === undefined) continue
        items.push({ ...viewOf(firing), ...(isArchived(firing) && { isArchived: true }) })
        if (firing.memory!.entries.length > maxTimelineEntries) await turn()
      }
      return { ...page, items }
    },
    definitions: () =>
      listVersions(monitor, endings).map(({ name, ...rest }) => ({ saga: name, ...rest })),
    definition: ({ saga }) => definitionOf(jobOf(monitor, saga)).drawing,
    async show({ saga, id, startedAt }) {
      const isSelected = ({ scheduledAt }: Firing) => (startedAt ?? scheduledAt) === scheduledAt
      const firing = await findInstance(instances, saga, id, isSelected)
      const { drawing } = definitionOf(firing.job)
      const detail = detailOf(monitor, firing)
      return { ...detail, ...(isArchived(firing) && { isArchived: true, drawing }) }
    },
    timeline: (key) => findTimeline(instances, key, timelineOf),
  }
}

function timelineOf(firing: Firing): TimelineEvent[] {
  const { saga, id, status, why, startedAt, endedAt } = viewOf(firing)
  const entries = entryViewsOf(firing, -maxTimelineEntries)
  const baseEvent = {
    subject: `${saga} ${id}`,
    page: pageOf(sagaKind, firing),
    why: '',
    values: {},
  }
  const steps = entries
    .filter(({ kind }) => kind.startsWith('end.'))
    .map((one) => {
      const values = { step: one.step, status: one.kind.slice('end.'.length) }
      return {
        ...baseEvent,
        at: one.at,
        kind: 'step',
        message: `step "${one.step}": ${values.status}`,
        why: one.why,
        values,
      }
    })
  // The times of the entries need not be in order, and the status must come after all of them.
  const at = Math.max(endedAt ?? startedAt, ...entries.map((one) => one.at))
  return [
    { ...baseEvent, at: startedAt, kind: 'start', message: 'saga started' },
    ...steps,
    { ...baseEvent, at, kind: 'saga', message: `saga ${status}`, why, values: { status: status } },
  ]
}
