/** Timeline events for a job name, an enqueue id, or a business key. */
import { setImmediate as turn } from 'node:timers/promises'
import { hasPart, type TimelineEvent } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import { endedFiringsOf } from '../core/ended-lists.ts'
import type { Firing, State } from '../core/state.ts'
import { managerOf } from '../protocol/job-name.ts'
import { readBusinessKey } from '../protocol/search-terms.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { isRowError } from '../server/eviction/failures.ts'
import { sliceLength } from './job-scan.ts'
import { listEvicted } from './evicted-firings.ts'
import { pageOf } from './status.ts'
import type { Views } from './views.ts'

/** A timeline has at most this many ended firings, and at most this many open firings. */
export const maxTimelineFirings = 20

const messages: Readonly<Record<Firing['phase'], string>> = {
  deferred: 'will fire',
  queued: 'is queued',
  active: 'is active',
  dead: 'failed permanently',
  succeeded: 'succeeded',
  cancelled: 'was cancelled',
  replaced: 'was replaced',
  skipped: 'was skipped',
  missed: 'was missed',
}

export async function timelineOf(
  scheduler: Scheduler,
  views: Views,
  key: string,
): Promise<TimelineEvent[]> {
  const { state, openWork } = scheduler
  const job = state.jobs.get(key)
  const firings = job
    ? [
        ...endedFiringsOf(state, job).slice(-maxTimelineFirings),
        ...(job.backlog?.firings.values().take(maxTimelineFirings) ?? []),
        ...(await listEvicted(
          scheduler,
          job,
          maxTimelineFirings - (job.backlog?.firings.size ?? 0),
        )),
      ]
    : [...(await findFiringsByKey(state, key)), ...(await findEvictedByKey(scheduler, key))]
  const events = [...new Map(firings.map((one) => [one.id, one])).values()].map(
    (firing): TimelineEvent => {
      const { id, job: name, scheduledAt, endedAt, why } = views.firing(firing)
      const kind = firing.phase
      return {
        at: endedAt ?? scheduledAt,
        kind,
        message: messages[kind],
        subject: `${name} #${id}`,
        why: why?.message ?? '',
        values: {},
        page: pageOf(name, id),
      }
    },
  )
  const namedJobs = job
    ? [job]
    : state.jobs
        .values()
        .filter(({ name }) => !managerOf(name) && hasPart(name, key))
        .take(maxTimelineFirings)
  const jobEvents = Array.from(namedJobs, (one) => ({
    at: views.now,
    kind: 'job',
    ...describeOpenCount(openWork.count(one)),
    subject: one.name,
    why: '',
    page: pageOf(one.name),
  }))
  return [...events, ...jobEvents]
}

export function describeOpenCount(count: number): Pick<TimelineEvent, 'message' | 'values'> {
  return { message: `a job with ${several(count, 'open firing')}`, values: { count } }
}

/** Finds a firing in the table only by its enqueue id. A lost row has an incident of its own. */
async function findEvictedByKey({ state, jobFirings }: Scheduler, key: string): Promise<Firing[]> {
  const firings: Firing[] = []
  for (const job of new Set([...state.stubs.tables.keys(), ...state.blocks.byJob.keys()])) {
    if (managerOf(job.name) || firings.length === maxTimelineFirings) continue
    const firing = await jobFirings.find(job, key).catch((error: unknown) => {
      if (!isRowError(error)) throw error
    })
    if (firing !== undefined) firings.push(firing)
  }
  return firings
}

async function findFiringsByKey(
  { firings, ended, lastFiringId }: State,
  key: string,
): Promise<Firing[]> {
  // Most keys need no encoding, and the headers of most firings are then not parsed.
  const hint = /^[\w.-]+$/.test(key) ? key : ''
  const matches = new Set<Firing>()
  let count = 0
  const addIfMatching = (one: Firing): void => {
    if (matches.size >= 2 * maxTimelineFirings || managerOf(one.job.name)) return
    if (one.key === key || (one.trace.includes(hint) && readBusinessKey(one.trace) === key))
      matches.add(one)
  }
  for (const firing of firings.values()) {
    if (firing.id > lastFiringId) break
    addIfMatching(firing)
    if (++count % sliceLength === 0) await turn()
  }
  for (const entries of ended.values()) entries.forEach(addIfMatching)
  return [...matches]
}
