/** Read-only admin handlers. They parse only the logs of the sagas that they return. */
import { setImmediate as turn } from 'node:timers/promises'
import type { AdminHandlers, TimelineEvent } from '@settee/boot/internal'
import {
  defineService,
  defineTimeline,
  findInstance,
  findVersion,
  isArchived,
  listForOperator,
  listOwnForOperator,
  listVersions,
  withHistory,
} from '@settee/durable/internal/admin'
import type { ListRequest } from '@settee/durable/internal/admin'
import { pageOf, type Instances, type Service } from '@settee/durable/internal/server'
import type { Firing } from '@settee/scheduler/internal/module'
import { endings, type sagaApi, type SagaDetail } from '../api.ts'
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

const listService = defineService('list', (instances, request: ListRequest) =>
  listOwnForOperator(instances, request, async (row) => {
    const firing = await withHistory(instances.monitor, row)
    if (firing === undefined) return undefined
    const view = { ...viewOf(firing), ...(isArchived(firing) && { isArchived: true }) }
    if (firing.history!.entries.length > maxTimelineEntries) await turn()
    return view
  }),
)

const timeline = defineTimeline(timelineOf)

export const queryServices: readonly Service[] = [listService, ...timeline.services]

export function queryHandlers(
  instances: Instances,
): Pick<Handlers, 'list' | 'definitions' | 'definition' | 'timeline'> {
  return {
    list: ({ saga: name, ...request }) =>
      listForOperator(instances, listService, { ...request, name }),
    async definitions() {
      const versions = await listVersions(instances, endings)
      return versions.map(({ name, ...rest }) => ({ saga: name, ...rest }))
    },
    definition: async ({ saga }) => definitionOf((await findVersion(instances, saga)).job).drawing,
    timeline: (key, isLoose) => timeline.find(instances, key, isLoose),
  }
}

export async function showSaga(
  instances: Instances,
  { saga, id, startedAt }: Parameters<Handlers['show']>[0],
): Promise<SagaDetail> {
  const firing = await findInstance(instances, saga, id, { startedAt })
  const { drawing } = definitionOf(firing.job)
  const detail = detailOf(instances.monitor, firing)
  return { ...detail, ...(isArchived(firing) && { isArchived: true, drawing }) }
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
