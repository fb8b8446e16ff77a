/** The admin API of the scheduler, used by the console and the command line. */
import { Applied, countUpTo, requestFields, withPreconditions } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { Edited, FiringDetail, FiringView, JobDetail, JobList } from './admin/views-api.ts'
import { laggingPartitions, LimitList, Log, missingPartitions } from './admin/views-api.ts'
import { status, timeRange, Times, Why, WorkerView } from './admin/views-api.ts'

export * from './admin/views-api.ts'
export { formatTimes, statusLabels } from './statuses.ts'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const [strings, instant] = [v.array(string), v.nullable(number)]

const { text, whole, flag, dryRun, ifVersion } = requestFields
/** An option as a value or as text; null removes it. The scheduler validates it further. */
const option = (summary: string, ...otherSchemas: v.GenericSchema[]) =>
  v.optional(v.pipe(v.union([string, v.null(), ...otherSchemas]), v.description(summary)))
const exclusions = {
  timeZone: option('Time zone, such as Asia/Shanghai. Default UTC.'),
  except: option(
    'Days and hours at which the job does not fire, such as sat,2027-01-01,23:50-00:10.',
    strings,
  ),
  calendar: option('Name of a calendar with more exclusions.'),
}
const options = {
  cron: option('Cron expression with five fields, or six or seven with seconds and years.'),
  fixedRateMs: option(
    'Interval between firings, such as 30s, counted from the Unix epoch.',
    number,
  ),
  fixedDelayMs: option('Delay from the end of one firing to the next, such as 5m.', number),
  at: option('Time of a single firing, such as 2027-01-04T08:00+08:00.'),
  ...exclusions,
  app: option('Application whose workers run the job.'),
  handler: option('Name of the handler in that application. Default: the name of the job.'),
  payload: option('Default payload, usually JSON.'),
  catchUp: option('Which late times fire: ask, last, all or none.'),
  catchUpWindowMs: option(
    'Maximum age of a late time that is caught up; 0 means no limit.',
    number,
  ),
  overlap: option('What a firing does while an earlier one runs: skip, queue, replace or beside.'),
  maxAttempts: option('Number of attempts before a run is dead and needs an operator.', number),
  backoff: option('Pauses between attempts, such as minMs=1s,maxMs=5m.', v.record(string, number)),
  timeoutMs: option('Time limit of one attempt, such as 10m.', number),
  shards: option('Number of runs per firing; "all" means one on each worker.', number),
  zone: option('Zone that a worker must be in.'),
  labels: option('Labels that a worker must have, such as disk=ssd.', v.record(string, string)),
  priority: option('Priority from 1 to 9; higher runs first.', number),
  concurrency: option('Maximum number of concurrent runs; 0 means no limit.', number),
  group: option('Name of a group of jobs that share a concurrency limit.'),
  groupConcurrency: option('Maximum number of concurrent runs in the group.', number),
  next: option('Jobs that fire after this job has succeeded.', strings),
}

const jobField = { job: text('Name of the job.') }
const calendarField = { calendar: text('Name of the calendar.') }
const firing = v.pipe(whole('Number of the firing.'), v.minValue(1), v.safeInteger())
const spanMs = v.optional(whole('How far back to search for problems, in ms.'), 3_600_000)
const statusFilter = v.optional(v.pipe(status, v.description('Show only items with this status.')))
const skip = v.optional(
  v.pipe(whole('Number of items to skip, for a later page.'), v.maxValue(2_000_000)),
)
const listed = v.optional(
  v.pipe(
    text(
      'The "listed" value of a list of firings; leaves out those that came or died later.',
      4000,
    ),
    v.regex(/^\d+@\d+(,\d+@\d+)*$/, 'must be the "listed" value of a list of firings'),
  ),
)
const countResponse = v.object({ count: number })
const jobResponse = v.object({ job: string, laggingPartitions })

/**
 * The options of `settee job import`. The import is not an API method, so that the database
 * password never leaves the local machine.
 */
export const ImportRequest = v.object({
  database: text(
    'Database URL, such as mysql://USER@HOST:3306/xxl_job. The password may be in MYSQL_PWD.',
  ),
  timeZone: v.optional(
    text("Time zone of the XXL-Job admin's JVM, such as Asia/Shanghai. Required."),
  ),
  app: v.optional(text('Import only the jobs with this appname.')),
  prefix: v.optional(
    text('Prefix of the job names; use a different one for each XXL-Job admin.'),
    'xxl',
  ),
  start: flag(
    'Activate the jobs that are enabled in XXL-Job. Stop the XXL-Job admin first, or they fire twice.',
  ),
  overwrite: flag('Replace jobs from an earlier import if they differ.'),
  dryRun,
})

const contract = defineContract('settee.Job', {
  list: method({
    http: 'GET /jobs',
    summary: 'List jobs with their status and its reason, late and failed ones first.',
    request: v.object({
      match: v.optional(text('Text that the name of the job or its application must contain.'), ''),
      only: statusFilter,
      limit: countUpTo(500, 50),
      skip,
      spanMs,
    }),
    response: JobList,
  }),
  show: method({
    http: 'GET /jobs/:job',
    summary: "Show a job's status, options and next times.",
    request: v.object({ ...jobField, spanMs }),
    response: JobDetail,
  }),
  next: method({
    http: 'GET /next',
    summary: 'List the next times of a job or a cron expression.',
    request: v.object({
      when: text('Name of a job, or a cron expression in quotes.', 500),
      ...exclusions,
      limit: countUpTo(500, 10),
    }),
    response: Times,
  }),
  firings: method({
    http: 'GET /jobs/:job/firings',
    summary: "List a job's firings: open ones first, worst status first, then recently ended ones.",
    request: v.object({ ...jobField, only: statusFilter, limit: countUpTo(500, 20), skip }),
    response: v.object({
      count: number,
      /** The number of firings of each status that has any, whatever `only` is. */
      counts: v.optional(v.record(v.string(), number)),
      /** The number of matching firings that have not ended. */
      openCount: v.optional(number),
      /** Limits a later retry or cancel to the firings that were counted here. */
      listed: v.optional(string),
      keptSince: instant,
      items: v.array(FiringView),
      missingPartitions,
    }),
  }),
  firing: method({
    http: 'GET /jobs/:job/firings/:firing',
    role: 'operator',
    summary: 'Show a firing with its shards and attempts.',
    request: v.object({ ...jobField, firing, skip }),
    response: FiringDetail,
  }),
  log: method({
    http: 'GET /jobs/:job/log',
    role: 'operator',
    summary: 'Show the log of an attempt, by default the last attempt of the newest firing.',
    request: v.object({
      ...jobField,
      firing: v.optional(firing),
      shard: v.optional(whole('Number of the shard.'), 0),
      attempt: v.optional(whole('Fencing token of an earlier attempt.')),
      from: v.optional(whole('Number of lines to skip.'), 0),
    }),
    response: Log,
  }),
  workers: method({
    http: 'GET /workers',
    summary: 'List the workers and their load.',
    request: v.object({
      app: v.optional(text('Show only the workers of this application.')),
      limit: countUpTo(500, 200),
      skip,
    }),
    response: v.object({ count: number, items: v.array(WorkerView), missingPartitions }),
  }),
  limits: method({
    http: 'GET /limits',
    summary: 'List the limits that steps and jobs are using, the longest queue first.',
    request: v.object({ limit: countUpTo(500, 50), skip }),
    response: LimitList,
  }),
  add: method({
    http: 'POST /jobs/:job/add',
    summary: 'Create a job for a handler of the application given by --app.',
    request: v.strictObject({
      ...jobField,
      ...options,
      paused: flag('Create the job paused.'),
      dryRun,
    }),
    response: Edited,
  }),
  edit: method({
    http: 'POST /jobs/:job/edit',
    summary: 'Change options of a job. Edits override the code until the job is reset.',
    request: v.strictObject({
      ...jobField,
      ...options,
      unset: v.optional(text('Options to remove, such as calendar,zone.', 500)),
      ifVersion,
      dryRun,
    }),
    response: Edited,
  }),
  reset: method({
    http: 'POST /jobs/:job/reset',
    summary: 'Reset a job to the options that its code declares.',
    request: v.strictObject({ ...jobField, dryRun }),
    response: Edited,
  }),
  declare: method({
    http: 'POST /jobs/:job/declare',
    summary: 'Create a job, or replace all its edits. The payload is kept unless one is given.',
    applies: 'jobs',
    request: v.object({ ...jobField, values: v.strictObject(options), ifVersion, dryRun }),
    response: Edited,
  }),
  run: method({
    http: 'POST /jobs/:job/run',
    summary: 'Run a job now, even if it is paused.',
    request: v.strictObject({
      ...jobField,
      payload: v.optional(
        text('Payload, usually JSON. Default: the payload of the job.', 32_768),
        '',
      ),
      id: v.optional(text('Deduplication id: the job fires only once for the same id.')),
      extra: flag('Fire a job that has a schedule, although this may do its work a second time.'),
    }),
    response: v.object({
      firing: number,
      workerCount: number,
      /** Why the firing is queued behind others; null if it is not. */
      why: v.nullable(Why),
      /**
       * Whether the id was already known, so that nothing was fired. `firing` is then the earlier
       * firing with that id, or 0 if that is no longer stored.
       */
      isDuplicate: v.optional(boolean),
    }),
  }),
  pause: method({
    http: 'POST /jobs/:job/pause',
    summary: 'Pause a job. Running attempts continue, and enqueued firings wait.',
    request: v.object(jobField),
    response: jobResponse,
  }),
  resume: method({
    http: 'POST /jobs/:job/resume',
    summary:
      'Resume a job. If it has missed times and fires at most hourly, say what becomes of them.',
    request: v.strictObject({
      ...jobField,
      catchUp: flag('Catch up past times according to the catchUp option of the job.'),
      drop: flag('Drop all past times, including those from before the pause.'),
    }),
    response: v.object({
      job: string,
      wasPaused: boolean,
      dropped: timeRange,
      caughtUp: timeRange,
      laggingPartitions,
    }),
  }),
  cancel: method({
    http: 'POST /jobs/:job/cancel',
    summary: 'Cancel firings, including dead ones, or dismiss a missed time.',
    request: v.strictObject({
      ...jobField,
      firing: v.optional(firing),
      dead: flag('Cancel all dead firings; with --firing, cancel it only if it is dead.'),
      all: flag('Cancel all firings that have not ended.'),
      listed,
    }),
    response: countResponse,
  }),
  retry: method({
    http: 'POST /jobs/:job/retry',
    summary:
      'Retry the failed shards of one or all dead firings, or run a time missed by a schedule change.',
    request: v.strictObject({ ...jobField, firing: v.optional(firing), listed }),
    response: countResponse,
  }),
  promote: method({
    http: 'POST /jobs/:job/firings/:firing/promote',
    summary: 'Start a delayed firing now.',
    request: v.object({ ...jobField, firing }),
    response: countResponse,
  }),
  replay: method({
    http: 'POST /jobs/:job/replay',
    summary:
      'Make all scheduled times since a given time due again. The catchUp option decides which fire.',
    request: v.strictObject({
      ...jobField,
      from: text(
        'Start of the replay: an age such as 10m, a time such as 2027-01-04T08:00+08:00, or now.',
      ),
      dryRun,
    }),
    response: v.object({ count: number, missedCount: number, isCapped: boolean, catchUp: string }),
  }),
  remove: method({
    http: 'POST /jobs/:job/remove',
    summary: 'Remove a job and its history. No running application may declare the job.',
    request: v.object(jobField),
    response: v.object({
      job: string,
      /** Times that were due and had not fired. */
      dropped: v.optional(timeRange),
      laggingPartitions,
    }),
  }),
  calendars: method({
    http: 'GET /calendars',
    summary: 'List the calendars.',
    request: v.object({}),
    response: v.array(
      v.object({
        calendar: string,
        exclusionCount: number,
        version: v.optional(number),
        isUsed: v.optional(boolean),
      }),
    ),
  }),
  calendar: method({
    http: 'GET /calendars/:calendar',
    summary: 'Show the exclusions of a calendar.',
    request: v.object(calendarField),
    response: strings,
  }),
  setCalendar: method({
    http: 'POST /calendars/:calendar',
    summary: 'Create or replace a calendar, such as except=sat,sun,2027-01-01.',
    applies: 'calendars',
    request: v.object({
      ...calendarField,
      values: v.strictObject({ except: v.union([strings, string]) }),
      ifVersion,
      dryRun,
    }),
    response: Applied,
  }),
  removeCalendar: method({
    http: 'POST /calendars/:calendar/remove',
    summary: 'Remove a calendar that no job uses.',
    request: v.object(calendarField),
    response: v.object({ calendar: string }),
  }),
})

const jobOf = (action: { readonly job: string }) => ({ job: action.job, spanMs: 0 })
const selectVersion = ({ version }: JobDetail): number => version
const selectIsPaused = ({ isPaused }: JobDetail): boolean => isPaused

/** Unlike the version, this stays the same during a pause. The change log must not get a payload. */
function selectOptions({ options: all, isEdited }: JobDetail): unknown {
  const values = all
    .filter(({ isDefault }) => !isDefault)
    .map(({ name, value }) => (name === 'payload' ? name : `${name}=${value}`))
  return { values, isEdited }
}

export const jobApi = withPreconditions(contract, {
  add: { read: 'show', request: jobOf, select: selectVersion },
  edit: { read: 'show', request: jobOf, select: selectVersion },
  reset: { read: 'show', request: jobOf, select: selectOptions },
  declare: { read: 'show', request: jobOf, select: selectOptions },
  pause: { read: 'show', request: jobOf, select: selectIsPaused },
  resume: { read: 'show', request: jobOf, select: selectIsPaused },
  replay: { read: 'show', request: jobOf, select: selectVersion },
  remove: {
    read: 'show',
    request: jobOf,
    select: (view) => [selectOptions(view), view.isDeclared, view.openCount > 0],
  },
  setCalendar: {
    read: 'calendars',
    select: (all, action) => all.find(({ calendar }) => calendar === action.calendar)?.version,
  },
  removeCalendar: {
    read: 'calendars',
    select(all, action) {
      const found = all.find(({ calendar }) => calendar === action.calendar)
      return found && [found.version ?? 0, found.isUsed ?? false]
    },
  },
})
