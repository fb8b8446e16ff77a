/** Translates XXL-Job jobs to Settee's options, and notes where the behaviour differs. */
import { longestTimerMs, messageOf } from '@settee/kit/internal'
import { withFollowUpJobs } from '../../core/limits.ts'
import { specOf, type Definition, type JobOptions, type Spec } from '../../core/options.ts'
import { nameWeekdays } from '../../time/cron-weekdays.ts'
import { badOption } from '../../errors.ts'
import { checkSmallPayload } from '../../protocol/call.ts'
import { checkTiming } from '../../time/timetable.ts'
import { payloadOf, scriptsRefusal } from '../messages.ts'
import type { Row } from './tables.ts'

export interface Translation {
  readonly job: string
  /** Undefined if the job is refused. */
  readonly definition: Definition | undefined
  /** The job has a schedule, but is disabled in XXL-Job. */
  readonly isStopped: boolean
  /** Differences in behaviour, or the reason for a refusal. */
  readonly remarks: readonly string[]
}

const overlaps: Readonly<Record<string, JobOptions['overlap']>> = {
  DISCARD_LATER: 'skip',
  COVER_EARLY: 'replace',
}
const stickyRoutes = new Set(['FIRST', 'LAST', 'CONSISTENT_HASH', 'FAILOVER'])
const broadcast = 'SHARDING_BROADCAST'
/** The interval at which the XXL-Job admin checks for failures to retry. */
const backoff = { minMs: 10_000, maxMs: 10_000 }

/** @param names the job names, by XXL-Job id. */
export function translate(
  rows: readonly Row[],
  names: ReadonlyMap<string, string>,
  timeZone: string,
): Translation[] {
  const childIds = new Set(rows.flatMap(childIdsOf))
  const specs = new Map<string, Spec>()
  const drafts = rows.map((row): Translation => {
    const job = names.get(row['id']!)!
    try {
      const next = childIdsOf(row).map((id) => names.get(id) ?? id)
      const draft = translateRow(row, childIds.has(row['id']!), timeZone)
      const definition = { ...draft.definition, next }
      const spec = specOf(job, definition)
      checkTiming(spec.timing)
      checkSmallPayload(job, spec.payload)
      if (withFollowUpJobs(next, (one) => specs.get(one)).has(job))
        throw badOption('its child jobs lead back to it, which would be an endless cycle')
      specs.set(job, spec)
      return { ...draft, job, definition }
    } catch (error) {
      return { job, definition: undefined, isStopped: true, remarks: [messageOf(error)] }
    }
  })
  return drafts.map((draft) => {
    const { taken: next = [], left: missingChildren } = Object.groupBy(
      draft.definition?.next ?? [],
      (one) => (specs.has(one) ? 'taken' : 'left'),
    )
    if (missingChildren === undefined) return draft
    const remarks = [
      ...draft.remarks,
      `these child jobs are refused or missing and will not follow it: ${missingChildren.join(', ')}`,
    ]
    return { ...draft, definition: { ...draft.definition, next }, remarks }
  })
}

function translateRow(row: Row, isChild: boolean, timeZone: string): Omit<Translation, 'job'> {
  const { app_name: app, executor_handler: handler = '', executor_param: params = '' } = row
  if (row['glue_type'] !== 'BEAN') throw badOption(scriptsRefusal)
  if (app === undefined) throw badOption('its executor group does not exist')
  const schedule = translateSchedule(row)
  const isDisabled = Object.keys(schedule).length > 0 && row['trigger_status'] !== '1'
  const retries = Math.max(Number(row['executor_fail_retry_count'] ?? 0), 0)
  const timeoutMs = 1000 * Number(row['executor_timeout'])
  const definition: Definition = {
    app,
    handler: handler.trim(),
    ...(!(isDisabled && isChild) && schedule),
    timeZone,
    // A follow-up job without a payload would inherit its parent's payload.
    payload: payloadOf(params) || (isChild ? '""' : ''),
    catchUp: row['misfire_strategy'] === 'FIRE_ONCE_NOW' ? 'last' : 'none',
    overlap: overlaps[String(row['executor_block_strategy'])] ?? 'queue',
    maxAttempts: retries + 1,
    ...(retries > 0 && { backoff }),
    timeoutMs: timeoutMs > 0 ? Math.min(timeoutMs, longestTimerMs) : longestTimerMs,
    ...(row['executor_route_strategy'] === broadcast && { shards: 'all' }),
  }
  return {
    definition,
    isStopped: isDisabled && !isChild,
    remarks: listRemarks(row, definition, isChild, isDisabled),
  }
}

/** XXL-Job 2.2 and earlier support only cron. */
function translateSchedule({
  schedule_type: type = 'CRON',
  job_cron: cron = '',
  schedule_conf: conf = cron,
}: Row): JobOptions {
  if (type === 'NONE') return {}
  if (type === 'CRON') return { cron: nameWeekdays(conf.trim()) }
  if (type === 'FIX_RATE') return { fixedRateMs: 1000 * Number(conf) }
  throw badOption(`its schedule type "${type}" is unknown`)
}

function listRemarks(
  row: Row,
  { fixedRateMs, overlap, cron = '' }: Definition,
  isChild: boolean,
  isDisabled: boolean,
): string[] {
  const route = String(row['executor_route_strategy'])
  const remarks = {
    'it is no longer bound to one executor: each run goes to the least busy one':
      stickyRoutes.has(route),
    'its block strategy applies across all executors, not to each one': !stickyRoutes.has(route),
    'its child jobs fire once when all shards have succeeded, not once per shard':
      route === broadcast && childIdsOf(row).length > 0,
    'its rate counts from the Unix epoch, not from when it was started': fixedRateMs !== undefined,
    'the step after a name in its cron expression is applied, whereas XXL-Job may ignore it':
      cron !== '' && /[a-z]\//i.test(row['schedule_conf'] ?? row['job_cron'] ?? ''),
    'it is stopped but runs as a child job, so it is imported without its schedule':
      isDisabled && isChild,
    'as a child job it always queues: it is never discarded and never replaces a run':
      isChild && overlap !== 'queue',
    'its executor addresses were entered manually; with Settee the executors must register':
      row['address_type'] === '1',
    'no alarm mail is sent; failures appear in "settee incidents"': Boolean(row['alarm_email']),
  }
  return Object.entries(remarks).flatMap(([message, applies]) => (applies ? message : []))
}

function childIdsOf({ id, child_jobid: ids = '' }: Row): string[] {
  return ids.split(/[,\s]+/).filter((one) => /^\d+$/.test(one) && one !== id)
}
