/**
 * Lists sagas or workflows in three parts: the stuck ones and the other open ones, each oldest
 * first, and then the ended ones, newest first. The ended ones come from the scheduler's history
 * and the archive.
 */
import type { ArchiveCursor, ArchivePage, TimeRange } from '@settee/boot/internal/archive'
import { businessKeyTerm, matchesTerms, readAttributes } from '@settee/scheduler/internal/histories'
import {
  parseJobName,
  endedFiringsOf,
  type Firing,
  type Job,
} from '@settee/scheduler/internal/module'
import { matchesName, parseFullName } from '../protocol/full-name.ts'
import type { Searchable } from '../protocol/queries.ts'
import type { Instances } from '../server/instances.ts'
import type { Monitor } from '../server/monitor.ts'
import { selectReports } from '../server/reports.ts'
import { findLive, hasEnded } from './lookup.ts'
import type { Part } from './merge-pages.ts'
import { rowOf, scanOpen, type Row } from './open-rows.ts'
import { findErrorCode } from './search.ts'

export interface ListQuery extends Partial<TimeRange>, Searchable {
  /** `NAME`, `NAME@VERSION`, or empty for all. */
  readonly name: string
  /** `stuck`, `open`, `waiting`, `reported`, or a status of the kind's `outcomeOf`. */
  readonly only?: string | undefined
  /** With `stuck` or `reported`: the group of one incident. */
  readonly group?: string | undefined
  /** A hint for the archive: no match has succeeded. */
  readonly isUnusual?: boolean
  readonly app?: string | undefined
  readonly id?: string | undefined
  /** A part of the id. */
  readonly text?: string | undefined
  /** The value of any attribute. No index has it. */
  readonly attributeValue?: string | undefined
  readonly startedAt?: number | undefined
  readonly limit: number
  /** Without it, an archived workflow may lack its input, history and result. */
  readonly needsHistory?: boolean
  /** The caller reads no further page. */
  readonly isOnlyPage?: boolean
  /**
   * Selects among the open ones, and among the stuck ones whatever `only` is. `liveCount` does not
   * take it into account.
   */
  readonly accepts?: ((row: Row) => boolean | Promise<boolean>) | undefined
  /** After this time, a search among the open ones returns what it has found. Default 250. */
  readonly maxScanMs?: number
  /** Selects among the ended ones. */
  readonly acceptsEnded?: (firing: Firing) => boolean
}

export interface ListPage {
  readonly items: readonly Row[]
  /** The part of each item. */
  readonly parts: readonly Part[]
  /**
   * The number of matches that are not archived, on all pages. For a filter by a part of the id, by
   * time or by attributes, only the oldest open ones are counted, and for one by error code, none.
   */
  readonly liveCount: number
  /**
   * `stuck.ID`, `open.ID` or `ended.TIME.ID`, with the scheduler's id of the last firing that was
   * examined. A page that has reached its time limit is short or empty, and still has this.
   */
  readonly next: string | null
}

const defaultScanMs = 250
const maxCountedRows = 1000

export async function listInstances(
  instances: Instances,
  request: ListQuery,
  cursor = 'stuck.0',
): Promise<ListPage> {
  const { monitor } = instances
  const query = request.only === 'reported' ? narrowToReported(monitor, request) : request
  const { only, limit } = query
  const selection = await select(monitor, query)
  const listsEnded = only !== 'open' && only !== 'stuck' && only !== 'waiting'
  const history = listsEnded ? findInHistory(monitor, query) : []
  const liveCount = (await countUnended(monitor, query, selection)) + history.length
  const { items, position, hasMore } = await findUnended(monitor, query, selection, cursor)
  const partOf = ({ id }: Row): Part => (selection.stuckIds.has(id) ? 'stuck' : 'open')
  const unended = { items, parts: items.map(partOf), liveCount }
  if (hasMore) return { ...unended, next: position }
  if (!listsEnded) return { ...unended, next: null }
  const [part, first, second] = cursor.split('.')
  const before = part === 'ended' ? { order: Number(first), id: Number(second) } : undefined
  const endedQuery = { ...query, limit: Math.max(limit - items.length, 1) }
  const { items: ended, next } = await findEnded(instances, endedQuery, history, before)
  if (items.length === limit)
    return { ...unended, next: ended.length > 0 || next ? position : null }
  // One that has ended during the scan is listed with the ended ones.
  const endedIds = new Set(ended.map(({ id }) => id))
  const remaining = items.filter(({ id }) => !endedIds.has(id))
  return {
    items: [...remaining, ...ended.map(rowOf)],
    parts: [...remaining.map(partOf), ...ended.map((): Part => 'ended')],
    liveCount,
    next: next ? `ended.${next.order}.${next.id}` : null,
  }
}

/** Limits the search of the archive to the time and the statuses that the reported runs can have. */
function narrowToReported(monitor: Monitor, query: ListQuery): ListQuery {
  const groups = selectReports(monitor, query).map(([, group]) => group)
  const isListed = ({ id, key }: Row | Firing): boolean =>
    groups.some(({ firings }) => firings.get(key) === id)
  const inMemory = findInHistory(monitor, { ...query, acceptsEnded: isListed })
  const isComplete = inMemory.length === groups.reduce((sum, one) => sum + one.firings.size, 0)
  const times = isComplete
    ? [inMemory.at(-1)?.endedAt ?? monitor.scheduler.now]
    : groups.map(({ since }) => since)
  return {
    ...query,
    accepts: isListed,
    acceptsEnded: isListed,
    since: Math.max(query.since ?? 0, Math.min(...times)),
    isUnusual: groups.every(({ kind }) => kind === 'failed'),
  }
}

/** Where the unended matches of a query can be. */
interface Selection {
  /** Oldest first. */
  readonly stuck: readonly Firing[]
  readonly stuckIds: ReadonlySet<number>
  /** The jobs whose open firings must be scanned. */
  readonly jobs: readonly Job[]
  /** The open firings that an index has found. */
  readonly indexed: readonly Firing[]
}

async function select(monitor: Monitor, query: ListQuery): Promise<Selection> {
  const { name, only, app, id, group, accepts } = query
  const jobs = monitor.jobs(name).filter(({ policy }) => !app || policy.app === app)
  const hasOpen = only === undefined || only === 'open' || only === 'waiting'
  const stuckByJob = monitor.stuck()
  const stuckJobs = hasOpen || only === 'stuck' || accepts ? jobs : []
  const stuck = stuckJobs
    .map((job) => stuckByJob.get(job) ?? [])
    .flatMap((all) =>
      only === 'stuck' && group ? (monitor.groupStuck(all).get(group) ?? []) : all,
    )
    .sort(byId)
  const stuckIds = new Set(stuck.map((one) => one.id))
  const found = hasOpen && id ? await findLive(monitor, jobs, id) : []
  const indexed = found.filter((one) => !hasEnded(one) && !stuckIds.has(one.id)).sort(byId)
  return { stuck, stuckIds, jobs: hasOpen && !id ? jobs : [], indexed }
}

/** Counts those that wait for an event or a time and are not stuck, without reading any of them. */
export function countWaiting(
  { scheduler }: Monitor,
  jobs: readonly Job[],
  stuck: readonly Firing[],
): number {
  const deferredCount = jobs.reduce((sum, job) => sum + scheduler.openWork.countDeferred(job), 0)
  return deferredCount - stuck.filter(({ phase }) => phase === 'deferred').length
}

async function countUnended(
  monitor: Monitor,
  query: ListQuery,
  { stuck, stuckIds, jobs, indexed }: Selection,
): Promise<number> {
  const { text, startedAt, attributes, until = Infinity } = query
  if (query.errorCode !== undefined || query.only === 'reported') return 0
  const { scheduler } = monitor
  if (
    jobs.length > 0 &&
    !text &&
    !attributes &&
    !query.attributeValue &&
    startedAt === undefined &&
    until === Infinity
  ) {
    if (query.only === 'waiting') return countWaiting(monitor, jobs, stuck)
    return jobs.reduce((sum, job) => sum + scheduler.openWork.count(job), 0)
  }
  let count = [...stuck, ...indexed].filter((one) => matchesUnended(rowOf(one), query)).length
  let scannedCount = 0
  for await (const row of scanOpen(scheduler, jobs, 0, maxCountedRows, attributes)) {
    if (!stuckIds.has(row.id) && matchesUnended(row, query)) count++
    if (++scannedCount === maxCountedRows) break
  }
  return count
}

/** Returns the first matches after the cursor, and the cursor after the last examined firing. */
async function findUnended(monitor: Monitor, query: ListQuery, from: Selection, cursor: string) {
  const { clock } = monitor.scheduler
  const untilMs = isSearch(query)
    ? clock.monotonic() + (query.maxScanMs ?? defaultScanMs)
    : Infinity
  const items: Row[] = []
  let position = cursor
  for await (const row of listUnended(monitor, query, from, cursor)) {
    if (position !== cursor && clock.monotonic() >= untilMs)
      return { items, position, hasMore: true }
    if (matchesUnended(row, query) && (await isAccepted(monitor, row, query))) {
      if (items.length === query.limit) return { items, position, hasMore: true }
      items.push(row)
    }
    position = `${from.stuckIds.has(row.id) ? 'stuck' : 'open'}.${row.id}`
  }
  return { items, position, hasMore: false }
}

async function isAccepted(
  monitor: Monitor,
  row: Row,
  { errorCode, accepts }: ListQuery,
): Promise<boolean> {
  if (errorCode !== undefined && (await findErrorCode(monitor, row)) !== errorCode) return false
  return accepts?.(row) ?? true
}

/** Whether a scan can pass any number of firings without a match. Otherwise `limit` ends it. */
function isSearch({
  only,
  text,
  accepts,
  startedAt,
  errorCode,
  attributeValue,
  until = Infinity,
}: ListQuery): boolean {
  return (
    only === 'waiting' ||
    until < Infinity ||
    Boolean(text || accepts || startedAt || errorCode || attributeValue)
  )
}

async function* listUnended(
  { scheduler }: Monitor,
  { limit, attributes }: ListQuery,
  { stuck, stuckIds, jobs, indexed }: Selection,
  cursor: string,
): AsyncGenerator<Row> {
  const [part, lastId] = cursor.split('.')
  if (part === 'ended') return
  const followers = (firings: readonly Firing[], after: number) =>
    firings
      .values()
      .filter(({ id }) => id > after)
      .map(rowOf)
  if (part === 'stuck') yield* followers(stuck, Number(lastId))
  const after = part === 'stuck' ? 0 : Number(lastId)
  yield* followers(indexed, after)
  for await (const row of scanOpen(scheduler, jobs, after, limit + 1, attributes))
    if (!stuckIds.has(row.id)) yield row
}

/** Returns the matching ended firings that the scheduler still has, newest first. */
export function findInHistory(monitor: Monitor, query: ListQuery): Firing[] {
  return monitor
    .jobs(query.name)
    .flatMap((job) => endedFiringsOf(monitor.scheduler.state, job))
    .filter((one) => matchesEnded(monitor, one, query))
    .sort((one, other) => other.endedAt - one.endedAt || other.id - one.id)
}

/** Returns one page of ended firings from `history` and the archive. */
export function findEnded(
  { monitor, archive }: Instances,
  query: ListQuery,
  history: readonly Firing[],
  before?: ArchiveCursor,
): Promise<ArchivePage<Firing>> {
  const { kind } = monitor
  const { name, app = '', id = '', text = '', limit, since, until, attributes, errorCode } = query
  // The headers have the business key in another encoding.
  const { [businessKeyTerm]: _key, ...named } = attributes ?? {}
  const values = [...Object.values(named), query.attributeValue ?? []]
    .flat()
    .map((value) => JSON.stringify(value))
  const status = statusOf(query)
  const hints = [status ? kind.archiveHintOf(status) : '', errorCode ?? '', ...values]
  const isAfterCursor = (one: Firing): boolean =>
    before === undefined || (one.endedAt - before.order || one.id - before.id) < 0
  return archive.search({
    matches: (one) => matchesEnded(monitor, one, query),
    live: history.filter(isAfterCursor).slice(0, limit + 1),
    texts: [id, text, name && `${kind.name}:${name}`, app, ...hints],
    attributes,
    isUnusual: errorCode !== undefined || query.isUnusual,
    columns: {
      name: parseFullName(name).name,
      key: id,
      application: app,
      status,
      part: text,
    },
    isOnlyPage: query.isOnlyPage,
    isAbridged: query.needsHistory !== true,
    limit,
    before,
    since,
    until,
  })
}

function matches({ job, key, scheduledAt, trace }: Row | Firing, query: ListQuery): boolean {
  const { app, id, text, startedAt = scheduledAt, until = Infinity } = query
  if (scheduledAt >= until || scheduledAt !== startedAt) return false
  if (query.attributes && !matchesTerms(trace, query.attributes)) return false
  if (
    query.attributeValue &&
    !Object.values(readAttributes(trace) ?? {}).includes(query.attributeValue)
  )
    return false
  return (!app || job.policy.app === app) && (!id || key === id) && (!text || key.includes(text))
}

function matchesUnended(row: Row, query: ListQuery): boolean {
  const isWaiting = row.phase === 'deferred' && row.problemJson === ''
  return (query.only !== 'waiting' || isWaiting) && matches(row, query)
}

function matchesEnded({ kind }: Monitor, firing: Firing, query: ListQuery): boolean {
  const { name, since = 0, acceptsEnded } = query
  if (firing.endedAt < since || !matches(firing, query)) return false
  if (!matchesName(name, parseJobName(firing.job.name))) return false
  if (acceptsEnded?.(firing) === false) return false
  if (query.errorCode && kind.errorCodeOf(rowOf(firing)) !== query.errorCode) return false
  const status = statusOf(query)
  return status === undefined || kind.outcomeOf(firing).status === status
}

function statusOf({ only }: ListQuery): string | undefined {
  return only === 'reported' ? undefined : only
}

function byId(one: Firing, other: Firing): number {
  return one.id - other.id
}
