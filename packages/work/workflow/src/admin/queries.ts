/** The read-only admin handlers. Only those for a single workflow read a history. */
import { bootError, type AdminHandlers, type TimelineEvent } from '@settee/boot/internal'
import { pageOf, type Instances } from '@settee/saga/internal/family'
import { findTimeline, jobOf, listForOperator } from '@settee/saga/internal/family-admin'
import { listVersions, rowOf, type Row } from '@settee/saga/internal/family-admin'
import type { Firing } from '@settee/scheduler/internal/module'
import { endings, type workflowApi } from '../api.ts'
import { badOption } from '../errors.ts'
import { showWorkflow } from './detail.ts'
import { readHistoryPage } from './history-pages.ts'
import { workflowKind } from './kind.ts'
import type { Recordings } from './recording.ts'
import { stepViewsOf } from './step-views.ts'
import { findValue, formatValue } from './stored-values.ts'
import { awaitsEvent, viewOf } from './views.ts'

export type Handlers = AdminHandlers<typeof workflowApi.methods>
type ListRequest = Parameters<Handlers['list']>[0]

/** The maximum number of steps of one run in a timeline. */
const maxTimelineSteps = 30

export function queryHandlers(
  instances: Instances,
  recordings: Recordings,
): Pick<Handlers, 'list' | 'definitions' | 'show' | 'value' | 'histories' | 'timeline'> {
  const { monitor } = instances
  return {
    async list(request) {
      const page = await listWorkflows(instances, request)
      return { ...page, items: page.items.map(viewOf) }
    },
    definitions: () =>
      listVersions(monitor, endings).map(({ name, ...rest }) => ({ workflow: name, ...rest })),
    show: (request) => showWorkflow(monitor, recordings, request),
    async value({ source, ...selector }) {
      const firing = await recordings.find(selector)
      const value = findValue(firing, await recordings.read(firing), source)
      if (value !== undefined) return { text: formatValue(value) }
      throw bootError('SETTEE_HTTP_NOT_FOUND', `the workflow has no value "${source}"`)
    },
    histories: ({ workflow, after }) => readHistoryPage(monitor, jobOf(monitor, workflow), after),
    timeline: (key) => findTimeline(instances, key, (firing) => timelineOf(recordings, firing)),
  }
}

/** Earlier generations are listed only for a given id. */
export async function listWorkflows(instances: Instances, request: ListRequest) {
  const { workflow: name, awaits, only = awaits ? 'open' : undefined, ...filter } = request
  if (awaits && only !== 'open' && only !== 'stuck' && only !== 'waiting')
    throw badOption(`a workflow that has ended as ${only} waits for no event`)
  const page = await listForOperator(instances, {
    ...filter,
    name,
    only,
    accepts: awaits ? (row: Row) => awaitsEvent(row, awaits) : undefined,
    acceptsEnded: ({ memory }) => memory!.isContinued !== true || Boolean(filter.id),
  })
  return awaits ? { ...page, count: page.items.length } : page
}

async function timelineOf(recordings: Recordings, firing: Firing): Promise<TimelineEvent[]> {
  const { workflow, id, run, status, why, startedAt, endedAt } = viewOf(rowOf(firing))
  const page = pageOf(workflowKind, firing) + (endedAt === null ? '' : `?run=${run}`)
  const event = { subject: `${workflow} ${id}`, page, why: '', values: {} }
  // The workflow's page says why a history is unreadable.
  const recording = await recordings.read(firing).catch(() => undefined)
  const start = Math.max((recording?.history.operations.size ?? 0) - maxTimelineSteps, 0)
  const steps = (recording ? stepViewsOf(firing, recording, start, maxTimelineSteps) : [])
    .filter((one) => one.endedAt !== null)
    .map((one) => ({
      ...event,
      at: one.endedAt!,
      kind: 'step',
      message: `step "${one.step}": ${one.status}`,
      why: one.why,
      values: { step: one.step, status: one.status },
    }))
  const at = Math.max(endedAt ?? startedAt, ...steps.map((one) => one.at))
  return [
    { ...event, at: startedAt, kind: 'start', message: 'workflow started' },
    ...steps,
    { ...event, at, kind: 'workflow', message: `workflow ${status}`, why, values: { status } },
  ]
}
