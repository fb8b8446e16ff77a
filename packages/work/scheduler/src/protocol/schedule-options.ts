/** The options and the name of a schedule that an application creates while it runs. */
import { hash } from 'node:crypto'
import { checkOptionNames, countRange, numberOption } from '@settee/kit/internal'
import { hasSchedule, instantOf, specOf, type JobOptions, type Spec } from '../core/options.ts'
import { badOption } from '../errors.ts'
import { checkWeekdays } from '../time/cron-weekdays.ts'
import { checkTiming } from '../time/timetable.ts'
import { checkLimitKey } from './limit.ts'

// prettier-ignore
type SharedName =
  | 'cron' | 'fixedRateMs' | 'fixedDelayMs' | 'timeZone' | 'except' | 'calendar' | 'catchUp' | 'catchUpWindowMs' | 'priority'

/** When a schedule enqueues its job. It needs `cron`, `fixedRateMs` or `fixedDelayMs`. */
export interface ScheduleTimes extends Pick<JobOptions, SharedName> {
  /** No earlier time fires. With `fixedRateMs`, the interval counts from here. Default: now. */
  readonly startAt?: Date | string
  /** No later time fires. Default: none. */
  readonly endAt?: Date | string
  /** The number of times, after which the schedule is removed. Default: no limit. */
  readonly count?: number
  /** The key under which the job's `limit` counts the firings. Default: the key of the schedule. */
  readonly limitKey?: string
}

export interface CheckedSchedule extends Spec {
  /** Each is 0 if it is not set. */
  readonly startAt: number
  readonly endAt: number
  readonly count: number
}

// prettier-ignore
const optionNames = {
  cron: true, fixedRateMs: true, fixedDelayMs: true, timeZone: true, except: true, calendar: true, catchUp: true,
  catchUpWindowMs: true, priority: true, startAt: true, endAt: true, count: true, limitKey: true, payload: true,
}
/** The id of a firing has the key and a time, and at most 200 characters. */
const maxKeyLength = 150
/** The last time of a cron expression is found by counting, which blocks the event loop. */
export const maxCronCount = 10_000

/** Throws SETTEE_JOB_BAD_OPTION. Ignores `payload`. */
export function checkSchedule(times: ScheduleTimes): CheckedSchedule {
  checkOptionNames('upsertSchedule()', times, optionNames, badOption)
  const { startAt, endAt, count, limitKey, ...options } = times
  const spec = specOf('schedule', { ...options, overlap: 'beside', payload: '', app: 'any' })
  const { timing } = spec
  if (!hasSchedule(timing)) throw badOption('a schedule needs cron, fixedRateMs or fixedDelayMs')
  if (timing.fixedDelayMs > 0 && (startAt ?? endAt ?? count) !== undefined)
    throw badOption('startAt, endAt and count need cron or fixedRateMs')
  checkTiming(timing)
  checkWeekdays(timing.cron)
  if (limitKey !== undefined) checkLimitKey(limitKey)
  const range = timing.cron === '' ? countRange : { ...countRange, max: maxCronCount }
  return {
    ...spec,
    startAt: startAt === undefined ? 0 : instantOf('startAt', startAt),
    endAt: endAt === undefined ? 0 : instantOf('endAt', endAt),
    count: numberOption('count', count, 0, range, badOption),
  }
}

/** Returns the name of the job that stands for the schedule. Throws SETTEE_JOB_BAD_OPTION. @format */
export function scheduleNameOf(job: string, key: string): string {
  if (typeof key !== 'string' || key === '' || key.length > maxKeyLength || !key.isWellFormed())
    throw badOption(`the key of a schedule must be a string of 1 to ${maxKeyLength} characters`)
  const name = `schedule:${job}:${key}`
  if (name.length <= 128 && !job.includes('@') && /^[\w-]+$/.test(key)) return name
  const readable = name.replaceAll(/[^\w.:-]+/g, '_').slice(0, 100)
  // The dot keeps these names apart from those above.
  return `${readable}.${hash('sha256', `${job}/${key}`, 'base64url').slice(0, 22)}`
}
