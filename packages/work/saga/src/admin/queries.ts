/** Read-only admin handlers. They parse only the logs of the sagas that they return. */
import { setImmediate as turn } from 'node:timers/promises'
import type { AdminHandlers, TimelineEvent } from '@settee/boot/internal'
import {
  describeIncompleteSearch,
  explainNotFound,
  parseTimeRange,
} from '@settee/boot/internal/archive'
import { messageOf } from '@settee/kit/internal'
import { callName, historyOf, type Firing, type Job } from '@settee/scheduler/internal/module'
import { groups, type DefinitionView, type sagaApi, type SagaDetail } from '../api.ts'
import { sagaError } from '../errors.ts'
import { jobPrefix } from '../job.ts'
import type { SagaArchive } from './archive.ts'
import { definitionOf } from './definition.ts'
import { findEnded, findInHistory, listSagas } from './list.ts'
import { entryViewsOf } from './log-views.ts'
import { outcomeOf } from './outcome.ts'
import { detailOf, viewOf } from './views.ts'
import { pageOf, titleOf, type SagaMonitor } from './monitor.ts'

export type Handlers = AdminHandlers<typeof sagaApi.methods>

/**
 * The maximum number of log entries of a saga in a timeline. The list handler also yields to the
 * event loop after parsing a log that is longer than this.
 */
const maxTimelineEntries = 60
/** The maximum number of ended sagas in a timeline. */
const maxTimelineSagas = 20
const byName = new Intl.Collator('en', { numeric: true })

export function queryHandlers(
  monitor: SagaMonitor,
  archive: SagaArchive,
): Pick<Handlers, 'list' | 'definitions' | 'definition' | 'show' | 'timeline'> {
  const { scheduler } = monitor
  return {
    async list(request) {
      const { saga, before } = request
      const query = { ...request, ...parseTimeRange(request, scheduler.now) }
      // A removed version is known only to the archive.
      if (saga !== '' && monitor.jobs(saga).length === 0) {
        const page = await findEnded(archive, { saga, limit: 1 }, [])
        if (page.items.length === 0)
          throw await explainNotFound(archive, page, `there is no saga "${saga}"`)
      }
      const { items: firings, liveCount, next } = await listSagas(monitor, archive, query, before)
      const items = []
      for (const firing of firings) {
        items.push({ ...viewOf(firing), ...(isArchived(firing) && { isArchived: true }) })
        if (firing.memory!.entries.length > maxTimelineEntries) await turn()
      }
      const count = liveCount + firings.filter(isArchived).length
      return { count, items, next, archive: await archive.status() }
    },
    definitions() {
      const stuck = monitor.stuck()
      return sortByVersion(monitor.jobs()).map((job) =>
        definitionViewOf(monitor, job, stuck.get(job)?.length ?? 0),
      )
    },
    definition: ({ saga }) => definitionOf(jobOf(monitor, saga)).drawing,
    show: (request) => showSaga(monitor, archive, request),
    async timeline(key) {
      const inMemory = monitor
        .jobs()
        .flatMap(({ name }) => scheduler.state.durables.get(callName(name, key)) ?? [])
      const page = await findEnded(archive, { saga: '', id: key, limit: maxTimelineSagas }, [])
      const firings = new Map([...page.items, ...inMemory].map((one) => [one.id, one]))
      return [
        ...firings.values().flatMap(timelineOf),
        ...describeIncompleteSearch(page, 'saga', scheduler.now),
      ]
    },
  }
}

/** A saga that was read from the archive has a job of its own. */
function isArchived({ job }: Firing): boolean {
  return job.id === 0
}

/** An id can be used again once the scheduler has forgotten it. `startedAt` selects one use. */
async function showSaga(
  monitor: SagaMonitor,
  archive: SagaArchive,
  request: Record<'saga' | 'id', string> & { readonly startedAt?: number | undefined },
): Promise<SagaDetail> {
  const { id, startedAt } = request
  const [saga = ''] = request.saga.split('@')
  const live = monitor.scheduler.state.durables.get(callName(`${jobPrefix}${saga}@`, id))
  if (live !== undefined && (startedAt ?? live.scheduledAt) === live.scheduledAt)
    return detailOf(monitor, live)
  const query = { saga, id, startedAt, limit: 1 }
  const page = await findEnded(archive, query, findInHistory(monitor, query))
  const [firing] = saga === '' || id === '' ? [] : page.items
  if (firing === undefined) {
    const isKnown = monitor.scheduler.state.recentCalls.get(callName(`${jobPrefix}${saga}@`, id))
    const detail = isKnown
      ? 'has ended and is no longer stored'
      : 'was not started, or ended long ago'
    throw await explainNotFound(archive, page, `"${jobPrefix}${saga}" with id "${id}" ${detail}`)
  }
  const { drawing } = definitionOf(firing.job)
  return { ...detailOf(monitor, firing), ...(isArchived(firing) && { isArchived: true, drawing }) }
}

export function firingOf(
  { scheduler }: SagaMonitor,
  { saga, id }: Record<'saga' | 'id', string>,
): Firing {
  try {
    return scheduler.durables.firingOf(`${jobPrefix}${saga}@`, id)
  } catch (error) {
    throw sagaError('SETTEE_SAGA_NOT_FOUND', messageOf(error))
  }
}

/**
 * Returns the saga's job. If no version is given, returns the highest version that has workers, or
 * else the highest version.
 */
export function jobOf(monitor: SagaMonitor, saga: string): Job {
  const jobs = versionsOf(monitor, saga)
  return jobs.findLast((job) => monitor.workerCountOf(job) > 0) ?? jobs.at(-1)!
}

export function versionsOf(monitor: SagaMonitor, saga: string): Job[] {
  const jobs = monitor.jobs(saga)
  if (saga !== '' && jobs.length > 0) return sortByVersion(jobs)
  throw sagaError('SETTEE_SAGA_NOT_FOUND', `there is no saga "${saga}"`)
}

function sortByVersion(jobs: Job[]): Job[] {
  return jobs.sort((one, other) => byName.compare(one.name, other.name))
}

function definitionViewOf(monitor: SagaMonitor, job: Job, stuck: number): DefinitionView {
  const endedSagas = Map.groupBy(
    historyOf(monitor.scheduler.state, job),
    (one): string => outcomeOf(one).status,
  )
  const counts = Object.fromEntries(
    groups.map((group) => [group, endedSagas.get(group)?.length ?? 0]),
  )
  return {
    ...titleOf(job),
    app: job.policy.app,
    workerCount: monitor.workerCountOf(job),
    isPaused: job.isPaused,
    counts: { ...counts, stuck, open: job.backlog?.firings.size ?? 0 },
  }
}

function timelineOf(firing: Firing): TimelineEvent[] {
  const { saga, id, status, why, startedAt, endedAt } = viewOf(firing)
  const entries = entryViewsOf(firing, -maxTimelineEntries)
  const baseEvent = { subject: `${saga} ${id}`, page: pageOf(firing), why: '', values: {} }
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
