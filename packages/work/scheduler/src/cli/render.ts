/** The output of the `settee job` commands that list or show jobs, firings and workers. */
import type { Shown } from '@settee/boot/internal/api'
import { formatAge, formatInstant, formatTable } from '@settee/boot/internal/cli'
import {
  paragraphs,
  quoteName,
  renderFields,
  renderKeyChanges,
  renderTable,
} from '@settee/boot/internal/cli'
import { durationUnits, formatScaled, several, type ResponseOf } from '@settee/kit/internal'
import { statusLabels, formatTimes, type LimitList } from '../api.ts'
import type { Edited, FiringDetail, FiringView, jobApi, JobDetail, JobList } from '../api.ts'
import type { JobView } from '../api.ts'
import type { Rate } from '../protocol/limit.ts'

export interface Page {
  readonly skip?: number | undefined
}

/** Says how to get the rest of a list. */
export function describeNextPage(
  count: number,
  shownCount: number,
  { skip = 0 }: Page,
): string | false {
  const end = skip + shownCount
  return count > end && `${count - end} more not shown. For the next page, add --skip ${end}.`
}

export function renderJobs({ now, count, items }: JobList, page: Page = {}): string {
  const table = renderTable(items, {
    columns: {
      job: (one) => one.job,
      app: (one) => one.app,
      schedule: describeSchedule,
      state: (one) => describeState(one, now),
      next: (one) => formatInstant(one.nextAt),
      open: (one) => one.openCount,
    },
    empty: 'No jobs.',
    footnote(one) {
      const reason = one.why?.message ?? describeIncident(one)
      return reason && `${one.job}: ${reason}`
    },
  })
  return paragraphs(table, describeNextPage(count, items.length, page))
}

export function renderJob(view: JobDetail): string {
  const { job, why, last, options, now } = view
  return paragraphs(
    renderFields({
      job,
      state: `${describeState(view, now)}${why ? `: ${why.message}` : ''}`,
      'last firing': last && `${labelOf(last)}, ${formatInstant(last.endedAt)}`,
      'last problem': describeIncident(view),
      firings: `${view.openCount} open, ${view.deadCount} of them dead`,
      missed: view.owed && formatTimes(view.owed),
      workers: view.workerCount,
      ...describeFeatures(view),
    }),
    renderTable(
      options.filter(({ isDefault, inCode }) => !isDefault || inCode !== null),
      {
        columns: { option: (one) => one.name, value: (one) => one.value },
        uncut: ['option', 'value'],
        note: ({ inCode }) =>
          inCode === null ? '' : `edited; the code declares ${inCode || 'no value'}`,
      },
    ),
    view.times.length > 0 && renderTimes(view),
  )
}

function describeFeatures({ job, features }: JobDetail): Record<string, string | null> {
  if (features === undefined) return {}
  const { takesBatches, hasOnFailure, scheduleCount, scheduleOf } = features
  const traits = [takesBatches && 'takes batches', hasOnFailure && 'has onFailure'].filter(Boolean)
  return {
    handler: traits.join(', ') || null,
    schedules:
      scheduleCount > 0 ? `${scheduleCount}; see settee job list --match schedule:${job}:` : null,
    enqueues: scheduleOf && `${scheduleOf.job}, for the key ${quoteName(scheduleOf.key)}`,
  }
}

export function renderEdited(
  edited: Edited,
  { job, dryRun }: { job: string; dryRun: boolean },
): string {
  const head = dryRun
    ? 'Nothing was changed.'
    : `${quoteName(job)} is now at version ${edited.version}.`
  return paragraphs([head, ...renderKeyChanges(edited.changes)].join('\n'), renderTimes(edited))
}

export function renderTimes({ timeZone, times }: Pick<Edited, 'timeZone' | 'times'>): string {
  if (times.length === 0) return 'No firing is scheduled.'
  // The Swedish locale writes dates as ISO 8601 does.
  const formatInZone = (at: number): string =>
    `${new Date(at).toLocaleString('en', { timeZone, weekday: 'short' })} ${new Date(at).toLocaleString('sv', { timeZone })}`
  return formatTable(
    [`next in ${timeZone}`, 'local time'],
    times.map((at) => [formatInZone(at), formatInstant(at)]),
  )
}

export function renderFirings(firings: readonly FiringView[]): string {
  return renderTable(firings, {
    columns: {
      firing: (one) => one.id,
      scheduled: (one) => formatInstant(one.scheduledAt),
      cause: ({ cause }) => (cause === 'person' ? 'operator' : cause),
      state: describeOutcome,
      delay: (one) => formatAge(one.delayMs),
      duration: (one) => (one.startedAt === null ? null : formatAge(one.durationMs)),
      id: (one) => one.key,
    },
    empty: 'No firings.',
    footnote: ({ id, why }) => why && `${id}: ${why.message}`,
  })
}

export function renderFiring(firing: FiringDetail): string {
  const { key, payload, result, heldKey, failureOf, shards, shardCount } = firing
  const held = heldKey && `${quoteName(heldKey.key)} (${heldKey.mode})`
  return paragraphs(
    renderFirings([firing]),
    renderFields({ id: key, key: held, 'onFailure for': failureOf, payload, result }),
    ...shards.map(renderShard),
    shardCount > shards.length &&
      `${several(shardCount - shards.length, 'more shard')} not shown; none is in a worse state.`,
  )
}

function renderShard(one: FiringDetail['shards'][number]): string {
  const { shard, done, total, retryAt, attempts } = one
  const head = [
    `shard ${shard}: ${labelOf(one)}`,
    total > 0 && `${done} of ${total}`,
    retryAt !== null && `next attempt at ${formatInstant(retryAt)}`,
  ]
  const table = renderTable(attempts, {
    columns: {
      'fencing token': ({ token }) => token,
      started: ({ startedAt }) => formatInstant(startedAt),
      outcome: ({ ending }) => ending,
      worker: ({ worker }) => worker,
    },
    note: ({ reason, traceId }) =>
      [reason, traceId && `trace ${traceId}`].filter(Boolean).join('; '),
  })
  return `${head.filter(Boolean).join(', ')}\n${table}`.trimEnd()
}

export function renderWorkers(
  { count, items }: Shown<ResponseOf<typeof jobApi.methods.workers>>,
  page: Page = {},
): string {
  const table = renderTable(items, {
    columns: {
      worker: (one) => one.worker,
      app: (one) => one.app,
      zone: (one) => one.zone,
      state: (one) => one.state,
      runs: (one) => `${one.runCount} of ${one.concurrency}`,
      handlers: ({ handlers, handlerCount }) =>
        handlers.join(', ') + (handlerCount > handlers.length ? ', …' : ''),
    },
    empty: 'No workers.',
  })
  return paragraphs(table, describeNextPage(count, items.length, page))
}

export function renderLimits({ count, items }: LimitList, page: Page = {}): string {
  const table = renderTable(items, {
    columns: {
      limit: (one) => one.name,
      used: ({ usedCount, concurrency }) =>
        `${usedCount}${concurrency ? ` of ${concurrency}` : ''}`,
      waiting: (one) => one.waitingCount,
      'per key': (one) => one.perKey ?? '',
      'per second': (one) => String(one.perSecond ?? ''),
      'waiting by key': ({ keys }) =>
        keys.map((one) => `${quoteName(one.key)} ${one.waitingCount}`).join(', '),
    },
    empty: 'No limit is in use.',
  })
  const notes = items.flatMap((one) => describeRates(one).map((text) => `${one.name}: ${text}`))
  return paragraphs(
    table,
    notes.length > 0 && notes.join('\n'),
    describeNextPage(count, items.length, page),
  )
}

/** These lines are too long for the table. A server of 0.4.0 sends no rates. */
function describeRates(view: Partial<LimitList['items'][number]>): string[] {
  const { rates = [], ratesPerKey = [], keys = [], resumesAt, awaitsHolders } = view
  const formatRate = ({ count, periodMs }: Rate): string =>
    `${count} in ${formatScaled(periodMs, durationUnits)}`
  const describeRest = (subject: string, at: number | null = null): string[] =>
    at === null ? [] : [`${subject} is used up until ${formatInstant(at)}`]
  return [
    ...rates.map((one) => `${one.startCount} of ${formatRate(one)}`),
    ...ratesPerKey.map((one) => `${formatRate(one)} for each key`),
    ...describeRest('the rate', resumesAt),
    ...keys.flatMap((one) => describeRest(`the rate of key ${quoteName(one.key)}`, one.resumesAt)),
    ...(awaitsHolders ? ['it waits for processes that had permits before the restart'] : []),
  ]
}

function describeSchedule({ whenKind, when, timeZone }: JobView): string {
  const texts = {
    cron: `${when} ${timeZone}`,
    fixedRateMs: `every ${when}`,
    fixedDelayMs: `${when} after each run`,
    at: 'once',
    call: 'on demand',
  }
  return texts[whenKind]
}

function describeState(view: JobView, now: number): string {
  const { since, isPaused, isEdited, status } = view
  const state = labelOf(view) + (since === null ? '' : ` ${formatAge(Math.max(now - since, 0))}`)
  return [
    state,
    isPaused && status !== 'paused' && 'paused',
    isEdited && 'edited',
    view.workerCount === 0 && status !== 'late' && 'no worker',
  ]
    .filter(Boolean)
    .join(', ')
}

function describeIncident({ incident: one }: JobView): string {
  if (one === null) return ''
  return `${formatInstant(one.scheduledAt)} ${describeOutcome(one)}: ${one.why?.message}`
}

function describeOutcome(one: FiringView): string {
  return (
    labelOf(one) + (one.count > 1 ? ` ${one.count}${one.isCapped ? ' or more' : ''} times` : '')
  )
}

function labelOf({ status }: Pick<JobView, 'status'>): string {
  return statusLabels[status].toLowerCase()
}
