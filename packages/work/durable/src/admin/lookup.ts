/** Finds the versions of a saga or workflow, and its firings by id. */
import { bootError } from '@settee/boot/internal'
import { formatJobName, isRowError, type Firing, type Job } from '@settee/scheduler/internal/module'
import { splitName } from '../server/kind.ts'
import type { Monitor } from '../server/monitor.ts'
import type { Row } from './open-rows.ts'

const byName = new Intl.Collator('en', { numeric: true })

/**
 * Returns the open or recently ended firing with this id, in any version, for an action.
 * @throws SETTEE_JOB_NOT_FOUND.
 */
export function requireLive(
  { kind, scheduler }: Monitor,
  name: string,
  id: string,
): Promise<Firing> {
  return scheduler.durables.find(formatJobName(kind.name, name), id)
}

/** Like {@link requireLive}, for reading. Returns undefined if the scheduler has no such firing. */
export function peekLive(
  { kind, scheduler }: Monitor,
  name: string,
  id: string,
): Promise<Firing | undefined> {
  return scheduler.eviction.peek(formatJobName(kind.name, name), id)
}

/**
 * Returns the firing of a row with its history. Returns undefined if the scheduler has dropped it
 * since, or if its history is lost, which is an incident and must not hide the rest of a list.
 */
export async function withHistory(
  monitor: Monitor,
  { job, key, firing }: Pick<Row, 'job' | 'key' | 'firing'>,
): Promise<Firing | undefined> {
  try {
    if (firing === undefined) return await peekLive(monitor, splitName(job).name, key)
    return (await monitor.scheduler.eviction.completeEnded(firing)) ?? firing
  } catch (error) {
    if (isRowError(error)) return undefined
    throw error
  }
}

export function hasEnded({ phase }: Pick<Firing, 'phase'>): boolean {
  return phase === 'succeeded' || phase === 'cancelled'
}

/** A firing that was read from the archive has a job of its own. */
export function isArchived({ job }: { readonly job: Job }): boolean {
  return job.id === 0
}

/** Returns the open and recently ended firings of these jobs that have this id. */
export async function findLive(
  monitor: Monitor,
  jobs: readonly Job[],
  id: string,
): Promise<Firing[]> {
  const names = new Set(jobs.map((job) => splitName(job).name))
  const found = await Promise.all([...names].map((name) => peekLive(monitor, name, id)))
  return found.filter((one) => one !== undefined).filter(({ job }) => jobs.includes(job))
}

/**
 * Returns the job of `NAME@VERSION`. If no version is given, returns the highest version that has
 * workers, or else the highest version.
 */
export function jobOf(monitor: Monitor, name: string): Job {
  const jobs = versionsOf(monitor, name)
  return jobs.findLast((job) => monitor.workerCountOf(job) > 0) ?? jobs.at(-1)!
}

function versionsOf(monitor: Monitor, name: string): Job[] {
  const jobs = monitor.jobs(name)
  if (name !== '' && jobs.length > 0) return sortByVersion(jobs)
  throw bootError('SETTEE_HTTP_NOT_FOUND', `there is no ${monitor.kind.name} "${name}"`)
}

export function sortByVersion<Item extends Pick<Job, 'name'>>(jobs: Item[]): Item[] {
  return jobs.sort((one, other) => byName.compare(one.name, other.name))
}
