/** The read-only admin handlers. Only those for a single workflow read a history. */
import { bootError, type AdminHandlers, type TimelineEvent } from '@settee/boot/internal'
import {
  defineService,
  defineTimeline,
  listForOperator,
  listOwnForOperator,
  listVersions,
  rowOf,
} from '@settee/durable/internal/admin'
import type { ListRequest as SharedListRequest, Row } from '@settee/durable/internal/admin'
import { pageOf, type Instances, type Service } from '@settee/durable/internal/server'
import type { Firing } from '@settee/scheduler/internal/module'
import { endings, type workflowApi } from '../api.ts'
import { badOption } from '../errors.ts'
import { serveOperatorQuery } from '../queries/serve.ts'
import { showWorkflow } from './detail.ts'
import { EarlierRuns, latestRunService } from './earlier-runs.ts'
import { readHistoryPage } from './history-pages.ts'
import { workflowKind } from './kind.ts'
import { recordingsOf, type Recordings } from './recording.ts'
import { stepViewsOf } from './step-views.ts'
import { findValue, formatValue } from './stored-values.ts'
import { awaitsEvent, viewOf } from './views.ts'

export type Handlers = AdminHandlers<typeof workflowApi.methods>
type ListRequest = Parameters<Handlers['list']>[0]

/** The maximum number of steps of one run in a timeline. */
const maxTimelineSteps = 30

/** Earlier generations are listed only for a given id, and so are retried runs under a status. */
const listService = defineService(
  'list',
  (instances, { awaits, ...filter }: SharedListRequest & Pick<ListRequest, 'awaits'>) => {
    const accepts = awaits ? (row: Row) => awaitsEvent(row, awaits) : undefined
    const earlierRuns = new EarlierRuns(instances)
    const omitsRetried = filter.only !== undefined && filter.only !== 'succeeded' && !filter.id
    const acceptsEnded = (firing: Firing) =>
      (firing.history!.isContinued !== true || Boolean(filter.id)) &&
      !(omitsRetried && earlierRuns.isRetried(firing))
    const describe = (row: Row) => earlierRuns.describe(row, omitsRetried)
    return listOwnForOperator(instances, { ...filter, accepts, acceptsEnded }, describe)
  },
)

const timeline = defineTimeline((firing, instances) => timelineOf(recordingsOf(instances), firing))

export const queryServices: readonly Service[] = [
  listService,
  latestRunService,
  ...timeline.services,
]

export function queryHandlers(
  instances: Instances,
): Pick<Handlers, 'list' | 'definitions' | 'histories' | 'timeline'> {
  return {
    list: (request) => listWorkflows(instances, request),
    async definitions() {
      const versions = await listVersions(instances, endings)
      return versions.map(({ name, ...rest }) => ({ workflow: name, ...rest }))
    },
    histories: ({ workflow, after }) => readHistoryPage(instances, workflow, after),
    timeline: (key, isLoose) => timeline.find(instances, key, isLoose),
  }
}

/** These handlers run in the partition of the workflow. */
export function queryHandlersById(
  instances: Instances,
): Pick<Handlers, 'show' | 'value' | 'query'> {
  const recordings = recordingsOf(instances)
  return {
    show: (request) => showWorkflow(instances, recordings, request),
    query: (request) => serveOperatorQuery(instances, request),
    async value({ source, ...selector }) {
      const firing = await recordings.find(selector)
      const value = findValue(firing, await recordings.read(firing), source)
      if (value !== undefined) return { text: formatValue(value) }
      throw bootError('SETTEE_HTTP_NOT_FOUND', `the workflow has no value "${source}"`)
    },
  }
}

export async function listWorkflows(instances: Instances, request: ListRequest) {
  const { workflow: name, awaits, only = awaits ? 'open' : undefined, ...filter } = request
  if (awaits && only !== 'open' && only !== 'stuck' && only !== 'waiting')
    throw badOption(`a workflow that has ended as ${only} waits for no event`)
  const page = await listForOperator(instances, listService, { ...filter, name, only, awaits })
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
