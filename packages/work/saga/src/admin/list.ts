/**
 * Lists sagas in three parts: the stuck ones and the other open ones, each oldest first, and then
 * the ended ones, newest first. The ended ones come from the scheduler's history and the archive.
 */
import { setImmediate as turn } from 'node:timers/promises'
import type { ArchiveCursor, ArchivePage, TimeRange } from '@settee/boot/internal/archive'
import { historyOf, type Firing, type Job } from '@settee/scheduler/internal/module'
import type { Group } from '../api.ts'
import { jobPrefix } from '../job.ts'
import type { SagaArchive } from './archive.ts'
import type { SagaMonitor } from './monitor.ts'
import { outcomeOf } from './outcome.ts'

export interface SagaQuery extends Partial<TimeRange> {
  /** `NAME`, `NAME@VERSION`, or empty for all. */
  readonly saga: string
  readonly only?: Group | undefined
  readonly app?: string | undefined
  readonly id?: string | undefined
  /** A part of the id. */
  readonly text?: string | undefined
  readonly startedAt?: number | undefined
  readonly limit: number
  /**
   * Selects among the open sagas, and among the stuck ones whatever `only` is. It may parse their
   * logs, so `liveCount` does not take it into account.
   */
  readonly accepts?: (firing: Firing) => boolean
}

export interface SagaList {
  readonly items: readonly Firing[]
  /** The number of matches in memory, on all pages. */
  readonly liveCount: number
  /** `stuck.ID`, `open.ID` or `ended.TIME.ID`, with the scheduler's id of the last saga. */
  readonly next: string | null
}

const firingsPerTurn = 20_000
const parsedLogsPerTurn = 200

export async function listSagas(
  monitor: SagaMonitor,
  archive: SagaArchive,
  query: SagaQuery,
  cursor = 'stuck.0',
): Promise<SagaList> {
  const { only, limit } = query
  const { unended, count, stuckSet } = await findUnended(monitor, query, cursor)
  const items = unended.slice(0, limit)
  const hasEnded = only !== 'open' && only !== 'stuck'
  const history = hasEnded ? findInHistory(monitor, query) : []
  const liveCount = count + history.length
  const last = items.at(-1)
  const afterLast = last && `${stuckSet.has(last) ? 'stuck' : 'open'}.${last.id}`
  if (unended.length > limit) return { items, liveCount, next: afterLast! }
  if (!hasEnded) return { items, liveCount, next: null }
  const [part, first, second] = cursor.split('.')
  const before = part === 'ended' ? { order: Number(first), id: Number(second) } : undefined
  const endedQuery = { ...query, limit: Math.max(limit - items.length, 1) }
  const { items: ended, next } = await findEnded(archive, endedQuery, history, before)
  if (items.length === limit)
    return { items, liveCount, next: ended.length > 0 || next ? afterLast! : null }
  return {
    items: [...items, ...ended],
    liveCount,
    next: next ? `ended.${next.order}.${next.id}` : null,
  }
}

/** Counts the matching sagas that have not ended, and returns the first ones after the cursor. */
async function findUnended(monitor: SagaMonitor, query: SagaQuery, cursor: string) {
  const { only, accepts } = query
  const [part, afterId] = cursor.split('.')
  const jobs = monitor.jobs(query.saga)
  const stuckByJob = monitor.stuck()
  const hasOpen = only === undefined || only === 'open'
  const stuckJobs = hasOpen || only === 'stuck' || accepts ? jobs : []
  const stuckSet = new Set(stuckJobs.flatMap((job) => stuckByJob.get(job) ?? []))
  const stuck = [...stuckSet].filter((one) => matches(one, query)).sort(byId)
  const openAfter = part === 'stuck' ? 0 : part === 'open' ? Number(afterId) : Infinity
  const open = await findOpen(hasOpen ? jobs : [], query, stuckSet, openAfter)
  const stuckAfter = part === 'stuck' ? stuck.filter(({ id }) => id > Number(afterId)) : []
  const accepted = stuckAfter.values().filter((one) => accepts?.(one) ?? true)
  const unended = [...accepted.take(query.limit + 1), ...open.firings]
  return { unended, count: stuck.length + open.count, stuckSet }
}

/** Returns the matching ended sagas that the scheduler still has, newest first. */
export function findInHistory(monitor: SagaMonitor, query: SagaQuery): Firing[] {
  return monitor
    .jobs(query.saga)
    .flatMap((job) => historyOf(monitor.scheduler.state, job))
    .filter((one) => matchesEnded(one, query))
    .sort((one, other) => other.endedAt - one.endedAt || other.id - one.id)
}

/** Returns one page of ended sagas from `history` and the archive. */
export function findEnded(
  archive: SagaArchive,
  query: SagaQuery,
  history: readonly Firing[],
  before?: ArchiveCursor,
): Promise<ArchivePage<Firing>> {
  const { saga, only, app = '', id = '', text = '', limit, since, until } = query
  const isAfterCursor = (one: Firing): boolean =>
    before === undefined || (one.endedAt - before.order || one.id - before.id) < 0
  // The verdict is part of the last log entry. An abandoned saga has none, but it is cancelled.
  const status = only === 'abandoned' ? 'cancelled' : only ? `"verdict":"${only}"` : ''
  return archive.search({
    matches: (one) => matchesEnded(one, query),
    live: history.filter(isAfterCursor).slice(0, limit + 1),
    texts: [id, text, saga && jobPrefix + saga, app, status],
    limit,
    before,
    since,
    until,
  })
}

/** Counts the matching open sagas that are not stuck, and returns the first ones after an id. */
async function findOpen(
  jobs: readonly Job[],
  query: SagaQuery,
  stuck: ReadonlySet<Firing>,
  afterId: number,
): Promise<{ readonly count: number; readonly firings: readonly Firing[] }> {
  const firings: Firing[] = []
  let [count, scannedCount, parsedCount] = [0, 0, 0]
  for (const { backlog } of jobs) {
    // A backlog is in the order of the ids.
    const maxLength = firings.length + query.limit + 1
    for (const firing of backlog?.firings ?? []) {
      if (++scannedCount % firingsPerTurn === 0) await turn()
      if (!matches(firing, query) || stuck.has(firing)) continue
      count++
      if (firing.id <= afterId || firings.length >= maxLength) continue
      if (query.accepts?.(firing) ?? true) firings.push(firing)
      if (query.accepts && ++parsedCount % parsedLogsPerTurn === 0) await turn()
    }
  }
  // A saga that has ended during the scan is listed with the ended ones.
  const stillOpen = firings.filter((one) => one.job.backlog?.firings.has(one) === true)
  return { count, firings: stillOpen.sort(byId) }
}

function matches({ job, key, scheduledAt }: Firing, query: SagaQuery): boolean {
  const { app, id, text, startedAt = scheduledAt, until = Infinity } = query
  if (scheduledAt >= until || scheduledAt !== startedAt) return false
  return (!app || job.policy.app === app) && (!id || key === id) && (!text || key.includes(text))
}

function matchesEnded(firing: Firing, query: SagaQuery): boolean {
  const { saga, only, since = 0 } = query
  if (firing.endedAt < since || !matches(firing, query)) return false
  if (saga !== '' && !`${firing.job.name}@`.startsWith(`${jobPrefix}${saga}@`)) return false
  return only === undefined || outcomeOf(firing).status === only
}

function byId(one: Firing, other: Firing): number {
  return one.id - other.id
}
