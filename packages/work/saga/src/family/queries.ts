/** The read-only admin requests that sagas and workflows share. */
import type { TimelineEvent } from '@settee/boot/internal'
import {
  describeIncompleteSearch,
  explainNotFound,
  parseTimeRange,
} from '@settee/boot/internal/archive'
import { messageOf, readTrace } from '@settee/kit/internal'
import { historyOf, type Firing, type Job } from '@settee/scheduler/internal/module'
import type { Instances } from './index.ts'
import { splitName } from './kind.ts'
import { countWaiting, findEnded, findInHistory, listInstances, type ListQuery } from './list.ts'
import { findLive, peekLive, requireLive, sortByVersion, withHistory } from './lookup.ts'
import type { Monitor } from './monitor.ts'
import { rowOf } from './open-rows.ts'

interface ListRequest extends Omit<ListQuery, 'since' | 'until'> {
  readonly since?: string | undefined
  readonly until?: string | undefined
  readonly before?: string | undefined
}

/** The maximum number of ended firings in a timeline. */
const maxTimelineFirings = 20

/** A firing that was read from the archive has a job of its own. */
export function isArchived({ job }: { readonly job: Job }): boolean {
  return job.id === 0
}

/** Returns the response of the method `list`, with rows in place of views. */
export async function listForOperator(instances: Instances, request: ListRequest) {
  const { monitor, archive } = instances
  const { name, before } = request
  const query = { ...request, ...parseTimeRange(request, monitor.scheduler.now) }
  // A removed version is known only to the archive.
  if (name !== '' && monitor.jobs(name).length === 0) {
    const page = await findEnded(instances, { name, limit: 1 }, [])
    if (page.items.length === 0)
      throw await explainNotFound(archive, page, `there is no ${monitor.kind.name} "${name}"`)
  }
  const { items, liveCount, next } = await listInstances(instances, query, before)
  const count = liveCount + items.filter(isArchived).length
  return { count, items, next, archive: await archive.status() }
}

/** Returns each version with its workers, and its counts for `open`, `waiting`, `stuck` and `endings`. */
export function listVersions(monitor: Monitor, endings: readonly string[]) {
  const { kind, scheduler } = monitor
  const stuck = monitor.stuck()
  return sortByVersion(monitor.jobs()).map((job) => {
    const ended = Map.groupBy(historyOf(scheduler.state, job), (one) => kind.outcomeOf(one).status)
    const counts: Record<string, number> = {
      stuck: stuck.get(job)?.length ?? 0,
      open: scheduler.openWork.count(job),
      waiting: countWaiting(monitor, [job], stuck.get(job) ?? []),
      ...Object.fromEntries(endings.map((status) => [status, ended.get(status)?.length ?? 0])),
    }
    const workerCount = monitor.workerCountOf(job)
    return { ...splitName(job), app: job.policy.app, workerCount, isPaused: job.isPaused, counts }
  })
}

/**
 * Finds the newest firing with this id, also in the archive. An id can have several: one for each
 * generation of a workflow, and a new one once the scheduler has forgotten the id.
 * @param selects chooses among them.
 */
export async function findInstance(
  instances: Instances,
  fullName: string,
  id: string,
  selects: (firing: Firing) => boolean = () => true,
): Promise<Firing> {
  const { monitor, archive } = instances
  const [name = ''] = fullName.split('@')
  const live = await peekLive(monitor, name, id)
  if (live !== undefined && selects(live)) return live
  const query = { name, id, acceptsEnded: selects, limit: 1, needsHistory: true }
  const page = await findEnded(instances, query, findInHistory(monitor, query))
  const [firing] = name === '' || id === '' ? [] : page.items
  if (firing !== undefined) return (await withHistory(monitor, rowOf(firing))) ?? firing
  const absence = await requireLive(monitor, name, id).then(
    () => `"${monitor.kind.name}:${name}" with id "${id}" has no such earlier run`,
    messageOf,
  )
  throw await explainNotFound(archive, page, absence)
}

/** Returns the timeline of all firings whose id is `key`. */
export async function findTimeline(
  instances: Instances,
  key: string,
  eventsOf: (firing: Firing) => TimelineEvent[] | Promise<TimelineEvent[]>,
): Promise<TimelineEvent[]> {
  const { monitor } = instances
  const live = await findLive(monitor, monitor.jobs(), key)
  const page = await findEnded(instances, { name: '', id: key, limit: maxTimelineFirings }, [])
  const events: TimelineEvent[] = []
  for (const firing of new Map([...page.items, ...live].map((one) => [one.id, one])).values())
    events.push(...(await eventsOf(firing)))
  return [...events, ...describeIncompleteSearch(page, monitor.kind.name, monitor.scheduler.now)]
}

/**
 * Returns the trace id of the caller that started the firing. If the caller had no trace, returns the
 * trace id of its last run.
 */
export function traceIdOf({ trace, runs }: Firing): string {
  try {
    return readTrace(JSON.parse(trace) as Record<string, string>).span!.traceId
  } catch {
    return runs[0]?.attempts.at(-1)?.traceId ?? ''
  }
}
