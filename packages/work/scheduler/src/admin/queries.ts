/** Read-only admin handlers. Long queries yield, so that scheduling continues. */
import { setImmediate as turn } from 'node:timers/promises'
import type { AdminHandlers } from '@settee/boot/internal'
import { hash32, oneLine } from '@settee/kit/internal'
import type { jobApi, JobDetail, JobView, WorkerView } from '../api.ts'
import { keepsTimes, findDueTimes, splitDueTimes } from '../core/catch-up.ts'
import { readLog, type StoredLog } from '../core/failure-log.ts'
import { findFiring, endedFiringsOf } from '../core/ended-lists.ts'
import {
  defaultPolicy,
  defaultTiming,
  hasSchedule,
  specOf,
  timingOf,
  type Definition,
} from '../core/options.ts'
import type { Member } from '../core/roster.ts'
import { isOpen, type Firing, type Job, type ShardRun, type State } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { editsOf } from '../server/catalog.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { managerOf } from '../protocol/job-name.ts'
import { listEvicted, listEvictedIds, readEvicted } from './evicted-firings.ts'
import { describeContent, describeJobFeatures } from './features.ts'
import { JobScan, usualDepth, type Row } from './job-scan.ts'
import { formatListed } from './listed-firings.ts'
import { readOptions, writeOptions } from './option-texts.ts'
import { statusOfRun } from './status.ts'
import { timesOf, Views } from './views.ts'
import { hasProblem, statuses } from '../statuses.ts'
import type { JobMonitor } from './monitor.ts'

export type Handlers = AdminHandlers<typeof jobApi.methods>

/**
 * A scan stays cached for this long per additional slice that it needed, so larger scans are cached
 * for longer.
 */
const cacheMsPerSlice = 100
const maxCachedScans = 32
/**
 * The upper limit for the time of a log line. The time comes from a worker, and may be too large
 * for a valid date.
 */
const maxLogTime = Date.UTC(9999)
const rowsPerYield = 5
const maxShownShards = 100
const maxNamedHandlers = 20

/** @param depth the number of items that the caller needs. A scan for a late page is not cached. */
export type CachedScan = (target: Job | string, depth?: number) => Promise<JobScan>

export function createCachedScan(scheduler: Scheduler): CachedScan {
  const cache = new Map<Job | string, { scan: JobScan; untilMs: number }>()
  return async (target, depth = 0) => {
    const isUsual = depth <= usualDepth
    for (const [key, { untilMs }] of cache) if (untilMs <= scheduler.steadyMs) cache.delete(key)
    if (isUsual && cache.has(target)) return cache.get(target)!.scan
    const scan = new JobScan(scheduler, Math.max(depth, usualDepth))
    const slices =
      typeof target === 'string'
        ? scan.run(
            scheduler.state.jobs.values(),
            ({ name, policy }) => name.includes(target) || policy.app.includes(target),
          )
        : scan.run([target], () => true)
    let untilMs = scheduler.steadyMs
    for (; !slices.next().done; untilMs += cacheMsPerSlice) await turn()
    if (isUsual && cache.size < maxCachedScans) cache.set(target, { scan, untilMs })
    return scan
  }
}

export function jobQueries(
  scheduler: Scheduler,
  monitor: JobMonitor,
): Pick<Handlers, 'list' | 'show' | 'firings'> {
  const { state, catalog, roster } = scheduler
  const scanCached = createCachedScan(scheduler)
  return {
    async list({ match, only: statusFilter, limit, skip = 0, spanMs }) {
      const end = skip + limit
      const scan =
        (match === '' && end <= usualDepth && monitor.scan) || (await scanCached(match, end))
      const { jobs, upcoming, at } = scan
      const { count, items: matchingRows } = jobs.of(statusFilter)
      const views = new Views(scheduler, monitor)
      const rows =
        match === '' && !statusFilter ? listProblemsFirst(state, views, scan) : matchingRows
      const items = []
      for (const row of rows.slice(skip, end)) {
        if (state.jobs.get(row.job.name) !== row.job) continue
        if (items.push(views.job(row, spanMs)) % rowsPerYield === 0) await turn()
      }
      items.sort(compareJobs)
      return {
        now: views.now,
        countedAt: at,
        count,
        counts: countJobs(scan),
        workerCount: roster.members.size,
        upcoming,
        items,
      }
    },
    async show(request) {
      const job = catalog.jobOf(request.job)
      const [row] = (await scanCached(job)).jobs.of().items
      const views = new Views(scheduler, monitor)
      const timetable = job.isPaused && hasSchedule(job.timing) && catalog.timetableOf(job)
      return {
        ...views.job(row!, request.spanMs),
        now: views.now,
        version: job.version,
        isDeclared: job.declared !== '',
        ...describeManager(job),
        ...describeJobFeatures(state, job),
        owed: timetable ? findDueTimes(job, timetable, views.now) : null,
        droppedByCatchUp: timetable ? splitDueTimes(job, timetable, views.now, true).dropped : null,
        keepsTimes: keepsTimes(job) || job.policy.catchUp === 'ask',
        options: optionsOf(job),
      }
    },
    firings: async ({ job: name, ...page }) => {
      const job = catalog.jobOf(name)
      const scan = await scanCached(job, (page.skip ?? 0) + page.limit)
      return listFirings(scheduler, new Views(scheduler, monitor), { job, scan }, page)
    },
  }
}

function describeManager({ name }: Job): Pick<JobDetail, 'managedBy'> {
  const managedBy = managerOf(name)
  return managedBy ? { managedBy } : {}
}

async function listFirings(
  scheduler: Scheduler,
  views: Views,
  { job, scan }: { readonly job: Job; readonly scan: JobScan },
  { only, limit, skip = 0 }: Omit<Parameters<Handlers['firings']>[0], 'job'>,
): Promise<Awaited<ReturnType<Handlers['firings']>>> {
  const end = skip + limit
  const openFirings = scan.firings.of(only)
  const allEnded = endedFiringsOf(scheduler.state, job)
  const matchesFilter = (one: Firing) => only === undefined || views.status(one) === only
  const endedFirings = allEnded.filter(matchesFilter).reverse()
  const resident = openFirings.items.filter(matchesFilter)
  const evictedIds = listEvictedIds(scheduler, job, end - resident.length, only)
  const inMemory = new Map([...resident, ...endedFirings].map((one) => [one.id, one]))
  const ids = new Set([...resident.map(({ id }) => id), ...evictedIds, ...inMemory.keys()])
  const page = [...ids].slice(skip, end)
  for (const one of await readEvicted(
    scheduler,
    job,
    page.filter((id) => !inMemory.has(id)),
  ))
    inMemory.set(one.id, one)
  const items = page.flatMap((id) => inMemory.get(id) ?? []).map((one) => views.firing(one))
  return {
    count: openFirings.count + endedFirings.length,
    openCount: openFirings.count,
    listed: formatListed(scan),
    counts: countFirings(scan, allEnded, views),
    keptSince: views.keptSince(job, allEnded),
    items,
  }
}

function countJobs({ jobs }: JobScan) {
  return statuses
    .map((status) => ({ status, count: jobs.of(status).count }))
    .filter((one) => one.count > 0)
}

function countFirings(scan: JobScan, allEnded: readonly Firing[], views: Views) {
  const ended = Map.groupBy(allEnded, (one) => views.status(one))
  const counts = statuses.map(
    (one) => [one, scan.firings.of(one).count + (ended.get(one)?.length ?? 0)] as const,
  )
  return Object.fromEntries(counts.filter(([, count]) => count > 0))
}

export function compareJobs(one: JobView, other: JobView): number {
  return rankOf(one) - rankOf(other) || (one.job < other.job ? -1 : 1)
}

/**
 * The sort key of a job in the list. All healthy statuses rank equally, so that a job does not
 * change its position each time it runs.
 */
function rankOf({ status, incident }: JobView): number {
  return hasProblem(status) ? statuses.indexOf(status) : statuses.length + Number(!incident)
}

/**
 * Returns the jobs that have a problem, then idle jobs whose last firing had a problem, then all
 * other jobs. Without this order, hundreds of healthy jobs could push the problem jobs out of the
 * list.
 */
function listProblemsFirst({ ended }: State, views: Views, { jobs }: JobScan): Row[] {
  const problemRows = statuses.filter(hasProblem).flatMap((status) => jobs.of(status).items)
  const recentlyFailed = ended
    .values()
    .flatMap((entries) => entries.slice(-1))
    .filter(({ job }) => !managerOf(job.name))
    .filter((last) => last.job.backlog === undefined && hasProblem(views.status(last)))
    .map(({ job }) => ({ job, firing: undefined }))
  return [
    ...new Map(
      [...problemRows, ...recentlyFailed, ...jobs.of().items].map((row) => [row.job, row]),
    ).values(),
  ]
}

function optionsOf(job: Job): JobDetail['options'] {
  const defaultTexts = writeOptions({
    timing: defaultTiming,
    policy: { ...defaultPolicy, handler: job.name },
    payload: '',
  })
  const edits = editsOf(job)
  const declaredTexts =
    job.edits === ''
      ? undefined
      : writeOptions(specOf(job.name, JSON.parse(job.declared) as Definition))
  return Object.entries(writeOptions(job)).map(([name, value]) => ({
    name,
    value,
    isDefault: value === defaultTexts[name],
    inCode:
      declaredTexts && (name in edits || declaredTexts[name] !== value)
        ? declaredTexts[name]!
        : null,
  }))
}

export function firingQueries(
  scheduler: Scheduler,
  monitor: JobMonitor,
): Pick<Handlers, 'firing' | 'log'> {
  const { state, catalog } = scheduler
  return {
    async firing({ skip = 0, ...request }) {
      const firing = await peekFiring(scheduler, catalog.jobOf(request.job), request.firing)
      const views = new Views(scheduler, monitor)
      const runsByStatus = Map.groupBy(firing.runs, (run) => statusOfRun(state, run, views.now))
      const shards = statuses
        .flatMap((status) => runsByStatus.get(status) ?? [])
        .slice(skip, skip + maxShownShards)
        .sort((one, other) => one.shard - other.shard)
        .map((run) => views.shard(run))
      return {
        ...views.firing(firing),
        ...describeContent(firing),
        ...describeManager(firing.job),
        shardCount: firing.runs.length,
        shards,
      }
    },
    async log({ shard, from, ...request }) {
      const job = catalog.jobOf(request.job)
      const firing =
        request.firing === undefined
          ? findNewestFiring(
              state,
              job,
              await listEvicted(scheduler, job, job.backlog?.firings.size ? 0 : 1),
            )
          : await peekFiring(scheduler, job, request.firing)
      if (firing === undefined) throw notFound(`job "${job.name}" has no stored firings`)
      const { id, runs, phase } = firing
      const run = runs[shard]
      if (shard >= (runs[0]?.shardCount || Infinity))
        throw notFound(`firing ${id} has no shard ${shard}`)
      const tokens = run?.attempts.map(({ token }) => token) ?? []
      const { attempt = tokens.at(-1) ?? 0 } = request
      if (attempt !== 0 && !tokens.includes(attempt)) {
        throw notFound(`no recent attempt of shard ${shard} has the fencing token ${attempt}`)
      }
      const page = logOf(scheduler, run, attempt)
      const { lines, lineCount } = page ?? { lines: [], lineCount: from }
      const firstLineIndex = lineCount - lines.length
      return {
        firing: id,
        attempt,
        nextAttempt: tokens.find((token) => token > attempt) ?? null,
        isLive: isOpen(firing) && phase !== 'dead' && run?.phase !== 'done',
        isKept: page !== undefined,
        goneCount: Math.max(firstLineIndex - from, 0),
        next: lineCount,
        lines: lines
          .slice(Math.max(from - firstLineIndex, 0))
          .map(({ at, text }) => ({ at: Math.min(at, maxLogTime), text })),
      }
    },
  }
}

/**
 * Returns the attempt's log from memory, or the log that was stored for a dead run if the stored
 * log has more lines.
 */
function logOf(
  { attemptLogs }: Scheduler,
  run: ShardRun | undefined,
  token: number,
): StoredLog | undefined {
  const storedLog = readLog(run?.attempts.find((one) => one.token === token)?.reason ?? '')
  const memoryLog = attemptLogs.pageOf(token)
  return (memoryLog?.lines.length ?? -1) >= (storedLog?.lines.length ?? 0) ? memoryLog : storedLog
}

async function peekFiring({ state, eviction }: Scheduler, job: Job, id: number): Promise<Firing> {
  const firing = await eviction.peekById(job, id)
  return firing?.job === job ? firing : firingOf(state, job, id)
}

export function firingOf(state: State, job: Job, id: number): Firing {
  const firing = state.firings.get(id) ?? findFiring(state, job, id)
  if (firing?.job === job) return firing
  throw notFound(messageCatalog.format('job.firingNotFound', { name: job.name, id }))
}

/**
 * Returns the newest firing that has started. If no firing has started, returns the newest firing.
 */
export function findNewestFiring(
  state: State,
  job: Job,
  evicted: readonly Firing[],
): Firing | undefined {
  const hasStarted = ({ runs }: Firing) => runs.some(({ attempts }) => attempts.length > 0)
  const firings = [...endedFiringsOf(state, job), ...(job.backlog?.firings ?? []), ...evicted]
  const startedFirings = firings.filter(hasStarted)
  if (firings.length === 0) return undefined
  return (startedFirings.length > 0 ? startedFirings : firings).reduce((one, other) =>
    other.id > one.id ? other : one,
  )
}

export function otherQueries(
  scheduler: Scheduler,
): Pick<Handlers, 'next' | 'workers' | 'calendars' | 'calendar'> {
  const { state, catalog, roster } = scheduler
  return {
    next({ when, limit, ...optionTexts }) {
      const job = /^@|[\s*]/.test(when) ? undefined : catalog.jobOf(when)
      const edits = readOptions(optionTexts)
      const timing = job
        ? catalog.draft(when, edits).timing
        : timingOf({ ...(edits as Definition), cron: when })
      if (timing.calendar !== '') calendarOf(state, timing.calendar)
      const after =
        job?.plan === 'timed' && timing.fixedDelayMs > 0
          ? job.cursor
          : Math.max(job?.cursor ?? 0, scheduler.now)
      return { timeZone: timing.timeZone, times: timesOf(state, timing, after, limit) }
    },
    workers({ app, ...page }) {
      const members = [...roster.members.values()].filter(
        ({ profile }) => app === undefined || profile?.app === app,
      )
      return listWorkers(members.map(toWorkerView), page)
    },
    calendars() {
      const used = new Set(state.jobs.values().map(({ timing }) => timing.calendar))
      return [...state.calendars.keys()].sort().map((calendar) => ({
        calendar,
        exclusionCount: calendarOf(state, calendar).length,
        version: versionOfCalendar(calendarOf(state, calendar)),
        isUsed: used.has(calendar),
      }))
    },
    calendar: ({ calendar }) => calendarOf(state, calendar),
  }
}

export function calendarOf({ calendars }: State, name: string): readonly string[] {
  if (calendars.has(name)) return calendars.get(name)!
  throw notFound(`there is no calendar "${name}"`)
}

/** A calendar has no version counter, so a hash of its content is used. */
export function versionOfCalendar(except?: readonly string[]): number {
  return except ? hash32(except.join(), 0) >>> 0 || 1 : 0
}

export function listWorkers(
  items: WorkerView[],
  { limit, skip = 0 }: { readonly limit: number; readonly skip?: number | undefined },
): { count: number; items: WorkerView[] } {
  items.sort((one, other) => (one.app + one.worker < other.app + other.worker ? -1 : 1))
  return { count: items.length, items: items.slice(skip, skip + limit) }
}

export function toWorkerView({
  id,
  profile,
  offers,
  runs,
  isConnected,
  isDraining,
  leftMs,
  silenceMs,
}: Member): WorkerView {
  const { app = '', zone = '', labels = [], concurrency = 0 } = profile ?? {}
  const liveness = 2 * leftMs < silenceMs ? 'silent' : 'ready'
  return {
    worker: oneLine(id),
    app: oneLine(app),
    state: isConnected ? (isDraining ? 'draining' : liveness) : 'away',
    runCount: runs.size,
    concurrency,
    zone: oneLine(zone),
    labels: oneLine(labels.map(({ name, value }) => `${name}=${value}`).join(', ')),
    handlerCount: offers.size,
    handlers: offers.keys().take(maxNamedHandlers).map(oneLine).toArray(),
  }
}

function notFound(message: string): Error {
  return jobError('SETTEE_JOB_NOT_FOUND', message)
}
