/** A job as Dapr's API defines it, and its translation into a job of the scheduler. */
import { hash } from 'node:crypto'
import type { JobOptions } from '@settee/scheduler/internal'
import type { PutRequest } from '@settee/scheduler/internal/managed'
import { badRequest } from '../errors.ts'
import { readDurationMs, readInstant } from '../protocol/times.ts'

/** It is stored as the payload of the scheduler's job. @format */
export interface JobDefinition {
  readonly name: string
  readonly schedule?: string | undefined
  readonly repeats?: number | undefined
  readonly dueTime?: string | undefined
  readonly ttl?: string | undefined
  /** JSON text from HTTP, or a `google.protobuf.Any` from gRPC. */
  readonly data?: { json: string } | { typeUrl: string; base64: string } | undefined
  readonly failurePolicy?: FailurePolicy | undefined
}

interface FailurePolicy {
  readonly drop?: object | undefined
  readonly constant?: { intervalMs?: number; maxRetries?: number | undefined } | undefined
}

const maxNameLength = 1000
const maxAttempts = 1_000_000
/** Dapr's default. */
const defaultRetries = { intervalMs: 1000, maxRetries: 3 }
const weekdays = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

/** Reads a stored job. As in Dapr, one without a failure policy shows the default. */
export function parseJob(payload: string): JobDefinition {
  return { failurePolicy: { constant: defaultRetries }, ...(JSON.parse(payload) as JobDefinition) }
}

/** Returns `APP:NAME`. If the scheduler would refuse that, a hash keeps different names different. */
export function toSchedulerName(appId: string, name: string): string {
  if (name === '' || name.length > maxNameLength)
    throw badRequest(`a job's name has 1 to ${maxNameLength} characters`, 'DAPR_SCHEDULER_JOB_NAME')
  const whole = `${appId}:${name}`
  if (whole.length <= 128 && /^[a-z\d][\w.-]*:[\w.-]+$/i.test(whole)) return whole
  const readable = whole.replaceAll(/[^\w.:-]/g, '_').slice(0, 80)
  return `job:${readable}:${hash('sha1', JSON.stringify([appId, name]))}`
}

/** @throws SETTEE_RUNTIME_BAD_REQUEST. */
export function translateJob(
  job: JobDefinition,
): Pick<PutRequest, 'options' | 'start' | 'end' | 'count'> {
  const { schedule, dueTime, ttl, repeats, failurePolicy = {} } = job
  // The application's framework could route `/job/../pay` to `/pay`.
  if (job.name.split('/').some((part) => part === '.' || part === '..'))
    throw badRequest(
      `the job's name ${JSON.stringify(job.name.slice(0, 100))} becomes a path, so it cannot have the segment "." or ".."; choose another name`,
      'DAPR_SCHEDULER_JOB_NAME',
    )
  if (!schedule && !dueTime)
    throw badRequest('a job needs a schedule or a dueTime', 'DAPR_SCHEDULER_SCHEDULE_EMPTY')
  if (repeats === 0) throw badRequest('repeats must be at least 1; omit it for no limit')
  const { intervalMs = 0, maxRetries = Infinity } = failurePolicy.constant ?? defaultRetries
  const pauseMs = Math.max(intervalMs, 1)
  const options: JobOptions = {
    ...(schedule && readSchedule(schedule.trim())),
    // The times of a job fire one after another, and none is skipped.
    catchUp: 'all',
    overlap: 'queue',
    maxAttempts: failurePolicy.drop ? 1 : Math.min(maxRetries + 1, maxAttempts),
    backoff: { minMs: pauseMs, maxMs: pauseMs, jitter: 0 },
  }
  return {
    options: JSON.stringify(options),
    start: readMoment('dueTime', dueTime),
    end: readMoment('ttl', ttl),
    count: schedule ? (repeats ?? 0) : 1,
  }
}

function readMoment(name: string, text: string | undefined): PutRequest['start'] {
  if (!text) return { at: 0, delayMs: 0 }
  if (/^\d{4}-/.test(text)) return { at: readInstant(name, text), delayMs: 0 }
  return { at: 0, delayMs: Math.max(readDurationMs(name, text), 1) }
}

/** @throws SETTEE_RUNTIME_BAD_REQUEST. */
export function readSchedule(schedule: string): JobOptions {
  const [, timeZone = 'UTC', text = ''] = /^(?:(?:CRON_)?TZ=(\S+)\s+)?(.*)$/s.exec(schedule)!
  if (text.startsWith('@every '))
    return { fixedRateMs: readDurationMs('@every', text.slice(7).trim()) }
  if (text.startsWith('@')) return { cron: text, timeZone }
  const [second, minute, hour, date, month, weekday, extra] = text.split(/\s+/)
  if (weekday === undefined || extra !== undefined) {
    throw badRequest(
      `the schedule ${JSON.stringify(text.slice(0, 100))} needs six fields, beginning with the second, or a period such as "@every 5m"; for a single time, use dueTime`,
    )
  }
  // With five fields, the scheduler reads days as Dapr does. With six, it follows Quartz.
  if (second === '0') return { cron: [minute, hour, date, month, weekday].join(' '), timeZone }
  const names = weekday.replaceAll(/(?<![/\d])\d+/g, (day) => weekdays[Number(day)] ?? `day${day}`)
  const fields = [second, minute, hour, date === '*' && names !== '*' ? '?' : date, month, names]
  return { cron: fields.join(' '), timeZone }
}
