/**
 * Job options and their validation. Code, files, the command line and the console use the same
 * names.
 */
import {
  backoffOption,
  checkOptionNames,
  countRange,
  longestTimerMs,
  numberOptions,
} from '@settee/kit/internal'
import type { BackoffOptions } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { parseJobName } from '../protocol/job-name.ts'
import { checkLimit, type Limit } from '../protocol/limit.ts'
import type { RetryOptions } from '../protocol/retry-options.ts'
import { maxShards } from '../protocol/worker-api.ts'
import type { Timing } from './timing.ts'

export const catchUps = ['ask', 'last', 'all', 'none'] as const
export const overlaps = ['skip', 'queue', 'replace', 'beside'] as const

/** A job without `cron`, `fixedRateMs`, `fixedDelayMs` or `at` fires only when it is enqueued. */
export interface JobOptions {
  /** Five fields, or Quartz's six or seven with seconds and years. */
  readonly cron?: string
  /** Fires at every multiple of this interval since the Unix epoch. At least 10 ms. */
  readonly fixedRateMs?: number
  /** Fires this long after the previous firing has ended. At least 10 ms. */
  readonly fixedDelayMs?: number
  /** Fires once. A string must include its offset: `2027-01-01T00:00:00+08:00`. */
  readonly at?: Date | string
  /** The IANA time zone for `cron` and exclusions. Default `UTC`, never the machine's zone. */
  readonly timeZone?: string
  /** When the job does not fire: `2027-01-01`, `2027-02-06..2027-02-12`, `sat`, `23:50-00:10`. */
  readonly except?: readonly string[]
  /**
   * The name of a calendar with more exclusions. The job does not fire until the calendar exists.
   */
  readonly calendar?: string
  /**
   * Which times still fire when they are more than 5 s late, because the scheduler or all workers
   * were down. `last` fires only the newest due time, and drops the earlier ones. The default, `ask`,
   * does the same, but if the job fires at most hourly, each time that it misses or skips raises an
   * incident. Use `all` if each date has its own work; it also catches up after a pause.
   */
  readonly catchUp?: (typeof catchUps)[number]
  /** Times older than this are not caught up. Default 0, no limit. */
  readonly catchUpWindowMs?: number
  /**
   * What a firing does while an earlier firing has not ended. `replace` stops the earlier firing
   * and waits for it to end; `beside` runs both concurrently. Enqueued firings are queued, never
   * skipped. The default is `skip`, except that it is `queue` with `catchUp: 'all'`, and `beside`
   * for a job without a schedule.
   */
  readonly overlap?: (typeof overlaps)[number]
  /**
   * After this many attempts the run is dead. An attempt counts if its worker has died, but not if
   * it has shut down cleanly. Default 5.
   */
  readonly maxAttempts?: number
  /** Pauses between attempts. Default: 1,000 ms, doubling up to an hour. */
  readonly backoff?: Partial<BackoffOptions>
  /** Time limit of an attempt, after which its signal is aborted. Default 3,600,000. */
  readonly timeoutMs?: number
  /**
   * The number of runs per firing, up to 1,000. `all` means one run on each worker that is
   * connected when the job fires. Default 1.
   */
  readonly shards?: number | 'all'
  /**
   * Only workers in this zone and with these labels run the job. Each run goes to the least busy of
   * these workers.
   */
  readonly zone?: string
  readonly labels?: Readonly<Record<string, string>>
  /**
   * From 1 to 9. Among runs that wait for the same slot, the run with the highest priority starts
   * first. Default 5.
   */
  readonly priority?: number
  /** The maximum number of concurrent runs over all workers. Default 0, no limit. */
  readonly concurrency?: number
  /** All jobs of a group together have at most `groupConcurrency` (default 1) concurrent runs. */
  readonly group?: string
  readonly groupConcurrency?: number
  /** Each attempt needs a permit of this limit, for the `limitKey` of its enqueue. */
  readonly limit?: Limit
  /** Follow-up jobs, which fire with the shards' results when all shards have succeeded. */
  readonly next?: readonly string[]
}

/**
 * The shard counts of past time ranges, in ascending order. Each range begins where the previous
 * range ends.
 */
export type PastShards = readonly (readonly [untilAt: number, shardCount: number])[]

/** How a job runs, and where. */
export interface Policy extends Required<Omit<JobOptions, keyof Timing | 'backoff' | 'limit'>> {
  /** Empty for a job that was enqueued but is not declared yet. */
  readonly app: string
  readonly handler: string
  readonly backoff: BackoffOptions
  readonly limit?: Limit
  /** Written by the scheduler; not an option. */
  readonly pastShards?: PastShards | undefined
  /**
   * Written by the scheduler; not an option. A scheduled time that raises an incident instead of
   * firing; see `findRepeatedTime`.
   */
  readonly heldAt?: number | undefined
  /**
   * Written by the scheduler; not an option. The application that has stored the schedule. Absent if
   * an operator or release 0.2.0 has stored it.
   */
  readonly owner?: ScheduleOwner | undefined
  /** Whether the handler takes a batch of runs, which share a slot of their worker. */
  readonly batch?: true | undefined
  /** Whether a firing that dies is followed by one that calls `onFailure`; see follow-ups.ts. */
  readonly hasOnFailure?: true | undefined
  /**
   * Set for a schedule that an application has created; see server/schedules.ts. Each of its firings
   * only enqueues the job in `next`, with this trace and the schedule's priority.
   */
  readonly schedule?: ApplicationSchedule | undefined
  /** Written by the scheduler; not an option. See server/run-keys.ts. */
  readonly hasHeaderKeys?: true | undefined
}

/** @format */
export interface ApplicationSchedule {
  readonly key: string
  readonly trace: string
  /** The options that the application has given, as JSON. */
  readonly options: string
  /** 0 means the priority of the job. */
  readonly priority: number
}

/** @format */
export interface ScheduleOwner {
  /** The name in access rules, which may be `anonymous`. */
  readonly name: string
  /** The fingerprint, if a certificate has identified the owner. */
  readonly certificate?: string
}

/** All options that code or an operator can set for a job. */
export interface Definition extends JobOptions, Pick<Policy, 'batch' | 'hasOnFailure'> {
  readonly app?: string
  /** Default: the name of the job. */
  readonly handler?: string
  /** The default payload, as text. */
  readonly payload?: string
}

/** A validated definition. */
export interface Spec {
  readonly timing: Timing
  readonly policy: Policy
  readonly payload: string
}

/**
 * Journals store only the differences from these two defaults, so the defaults must never change
 * what a command does. Release 0.4.0 reads a missing `catchUp` as `last`, and never stores `ask`.
 */
// prettier-ignore
export const defaultTiming: Timing = {
  cron: '', fixedRateMs: 0, fixedDelayMs: 0, at: 0, timeZone: 'UTC', except: [], calendar: '',
}
// prettier-ignore
export const defaultPolicy: Policy = {
  app: '', handler: '', catchUp: 'ask', catchUpWindowMs: 0, overlap: 'skip', maxAttempts: 5,
  backoff: { minMs: 1000, maxMs: 3_600_000, factor: 2, jitter: 0.2 }, timeoutMs: 3_600_000,
  shards: 1, zone: '', labels: {}, priority: 5, concurrency: 0, group: '', groupConcurrency: 1, next: [],
}

export const scheduleOptionNames = ['cron', 'fixedRateMs', 'fixedDelayMs', 'at'] as const
export const priorityRange = { ...countRange, max: 9 }
/** Ten years. */
export const spanRange = { min: 0, max: 3653 * 86_400_000, unit: 'ms' }
const maxTextLength = 16_000
const maxFollowUpJobs = 32

const periodRules = {
  fixedRateMs: [0, { ...spanRange, min: 10 }],
  fixedDelayMs: [0, { ...spanRange, min: 10 }],
} as const
const retryRules = {
  maxAttempts: [defaultPolicy.maxAttempts, { ...countRange, max: 1_000_000 }],
  timeoutMs: [defaultPolicy.timeoutMs, { min: 1, max: longestTimerMs, unit: 'ms' }],
} as const
const numberRules = {
  catchUpWindowMs: [0, spanRange],
  ...retryRules,
  priority: [defaultPolicy.priority, priorityRange],
  concurrency: [0, { ...countRange, min: 0 }],
  groupConcurrency: [1, countRange],
} as const
const shardCountRules = { shards: [1, { ...countRange, max: maxShards }] } as const
// prettier-ignore
const definitionNames = { ...defaultTiming, ...defaultPolicy, payload: '', limit: '', batch: '', hasOnFailure: '' }

/**
 * Validates everything but cron expressions, zones and exclusions. Throws SETTEE_JOB_BAD_OPTION.
 */
export function specOf(name: string, input: Definition): Spec {
  checkName('the name of a job', name)
  checkOptionNames('a job', input, definitionNames, badOption)
  const timing = timingOf(input)
  const { shards, labels = {}, next = [], payload = '' } = input
  const policy: Policy = {
    app: checkText('app', input.app ?? ''),
    handler: checkText('handler', input.handler, name),
    catchUp: checkChoice('catchUp', input.catchUp ?? defaultPolicy.catchUp, catchUps),
    overlap: checkChoice('overlap', input.overlap ?? defaultOverlap(timing, input), overlaps),
    ...numberOptions('', input, numberRules, badOption),
    backoff: backoffOption('backoff', input.backoff, defaultPolicy.backoff, badOption),
    ...(shards === 'all' ? { shards } : numberOptions('', { shards }, shardCountRules, badOption)),
    zone: checkText('zone', input.zone),
    labels,
    group: checkText('group', input.group),
    next: [...new Set(checkTexts('next', next))],
    ...(input.limit !== undefined && { limit: checkLimit(input.limit) }),
    ...pickFlags(input),
  }
  if (typeof labels !== 'object' || labels === null || Array.isArray(labels)) {
    throw badOption("labels must be an object such as { disk: 'ssd' }")
  }
  checkTexts('labels', Object.values(labels))
  for (const one of next) checkName('a name in next', one)
  checkDurable(name, timing, policy)
  if (next.length > maxFollowUpJobs)
    throw badOption(`next can name at most ${maxFollowUpJobs} jobs, not ${next.length}`)
  if (input.groupConcurrency !== undefined && policy.group === '') {
    throw badOption('groupConcurrency needs a group; to limit a single job, use concurrency')
  }
  if (JSON.stringify([timing, policy]).length > maxTextLength) {
    throw badOption(
      `the options exceed ${maxTextLength} characters; move long lists of exclusions to a calendar`,
    )
  }
  return { timing, policy, payload }
}

function pickFlags({ batch, hasOnFailure }: Definition): Pick<Policy, 'batch' | 'hasOnFailure'> {
  return { ...(batch && { batch: true }), ...(hasOnFailure && { hasOnFailure: true }) }
}

/** Returns the given options of an enqueue, with a complete `backoff`. Throws SETTEE_JOB_BAD_OPTION. */
export function checkRetryOptions(
  input: Pick<JobOptions, keyof RetryOptions>,
): Partial<RetryOptions> {
  const { maxAttempts, timeoutMs } = numberOptions('', input, retryRules, badOption)
  const backoff = backoffOption('backoff', input.backoff, defaultPolicy.backoff, badOption)
  return {
    ...(input.maxAttempts !== undefined && { maxAttempts }),
    ...(input.timeoutMs !== undefined && { timeoutMs }),
    ...(input.backoff !== undefined && { backoff }),
  }
}

function checkDurable(name: string, timing: Timing, { shards, overlap, next }: Policy): void {
  if (next.some((one) => parseJobName(one).isDurable))
    throw badOption(
      'next can name only jobs without an @; start others, and sagas, from the handler',
    )
  const { isDurable, isSibling } = parseJobName(name)
  const reason = isSibling ? 'has an @ in its name' : 'is a saga or workflow'
  if (isDurable && (hasSchedule(timing) || shards !== 1 || overlap !== 'beside')) {
    throw badOption(
      `"${name}" ${reason} and cannot have a schedule, shards or overlap; start it from a job`,
    )
  }
}

/** Throws SETTEE_JOB_BAD_OPTION. */
export function timingOf(input: Pick<JobOptions, Exclude<keyof Timing, 'window'>>): Timing {
  const usedNames = scheduleOptionNames.filter((name) => name in input)
  if (usedNames.length > 1)
    throw badOption(`${usedNames.join(' and ')} cannot be combined; keep one`)
  // An undefined schedule option probably comes from an unset environment variable. If it were
  // accepted, the job would never fire.
  for (const name of usedNames)
    if (input[name] === undefined) throw badOption(`${name} is undefined`)
  return {
    cron: checkText('cron', input.cron),
    ...numberOptions('', input, periodRules, badOption),
    at: input.at === undefined ? 0 : instantOf('at', input.at),
    timeZone: checkText('timeZone', input.timeZone, 'UTC'),
    except: checkTexts('except', input.except ?? []),
    calendar: checkText('calendar', input.calendar),
  }
}

export function hasSchedule(timing: Timing): boolean {
  return scheduleOptionNames.some((name) => timing[name] !== defaultTiming[name])
}

/** With `catchUp: 'all'`, today's firing must not be skipped while yesterday's is catching up. */
function defaultOverlap(timing: Timing, { catchUp }: JobOptions): Policy['overlap'] {
  if (!hasSchedule(timing)) return 'beside'
  return catchUp === 'all' ? 'queue' : 'skip'
}

/** Returns the definition that produces this spec, without default values. */
export function definitionOf({ timing, policy, payload }: Spec): Definition {
  const { at, ...timingOptions } = differenceOf(timing, defaultTiming)
  return {
    ...timingOptions,
    ...(at !== undefined && { at: new Date(at).toISOString() }),
    ...differenceOf(policy, { ...defaultPolicy, overlap: defaultOverlap(timing, policy) }),
    ...(payload !== '' && { payload }),
  }
}

/** Changes to a definition; null removes an option. */
export type Edits = { readonly [Name in keyof Definition]?: Definition[Name] | null }

export function setsSchedule(edits: Edits): boolean {
  return scheduleOptionNames.some((name) => (edits[name] ?? null) !== null)
}

/** Merges edits. A new kind of schedule, such as `cron` after `at`, replaces the old one. */
export function mergeEdits(before: Edits, after: Edits): Edits {
  const isNewSchedule = setsSchedule(after)
  const keptEntries = Object.entries(before).filter(
    ([name]) => !(isNewSchedule && scheduleOptionNames.includes(name as 'at')),
  )
  return { ...Object.fromEntries(keptEntries), ...after }
}

export function applyEdits(base: Definition, edits: Edits): Definition {
  return Object.fromEntries(
    Object.entries(mergeEdits(base, edits)).filter(([, one]) => one !== null),
  )
}

export function differenceOf<Value extends object>(value: Value, defaults: Value): Partial<Value> {
  const difference: Partial<Value> = {}
  for (const name in defaults) {
    const [one, defaultValue] = [value[name], defaults[name]]
    if (one !== defaultValue && JSON.stringify(one) !== JSON.stringify(defaultValue))
      difference[name] = one
  }
  return difference
}

export function checkName(optionName: string, name: string): void {
  if (
    typeof name === 'string' &&
    /^[\p{L}\p{N}][\p{L}\p{N}_.:-]{0,127}(?:@[\w.-]{1,32})?$/u.test(name)
  )
    return
  throw badOption(
    `${optionName} must be 1 to 128 letters, digits or _ . : -, not ${JSON.stringify(name)?.slice(0, 200)}`,
  )
}

/**
 * Returns ms since the Unix epoch. A string must include a UTC offset, because its meaning would
 * otherwise depend on the machine's time zone.
 */
export function instantOf(optionName: string, input: Date | string): number {
  const hasOffset =
    typeof input === 'string' ? isValidInstantText(input) : typeof input === 'object'
  const at = hasOffset ? new Date(input).getTime() : NaN
  if (at > 0 && at < Date.UTC(10_000)) return at
  throw badOption(
    `${optionName} must be a Date, or a time with its offset such as 2027-01-01T00:00:00+08:00, not "${String(input)}"`,
  )
}

/** Also checks the day, because `Date` would turn 30 February into a day in March. */
function isValidInstantText(text: string): boolean {
  const day = /^\d{4}-\d\d-(\d\d)T[\d:.]+(?:Z|[+-]\d\d:\d\d)$/.exec(text)?.[1]
  return new Date(text.slice(0, 10)).getUTCDate() === Number(day)
}

function checkText(optionName: string, input: string | undefined, fallback = ''): string {
  if (input === undefined) return fallback
  if (typeof input === 'string' && input !== '' && input.length <= 500) return input
  throw badOption(`${optionName} must be a string of 1 to 500 characters`)
}

function checkTexts(optionName: string, input: readonly string[]): readonly string[] {
  if (Array.isArray(input) && input.every((one) => typeof one === 'string')) return input
  throw badOption(`${optionName} must contain only strings`)
}

function checkChoice<Choice extends string>(
  optionName: string,
  input: Choice,
  choices: readonly Choice[],
): Choice {
  if (choices.includes(input)) return input
  throw badOption(
    `${optionName} must be one of ${choices.join(', ')}, not ${JSON.stringify(input)}`,
  )
}

/**
 * Compares the schedules in two JSON-encoded option sets. If either cannot be parsed, the schedules
 * count as equal.
 */
export function haveSameTiming(one: string, other: string): boolean {
  if (one === other) return true
  try {
    const [first, second] = [one, other].map((json) => timingOf(JSON.parse(json) as Definition))
    return JSON.stringify(first) === JSON.stringify(second)
  } catch {
    return true
  }
}
