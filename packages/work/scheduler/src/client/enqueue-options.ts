/** Turns the options of an enqueue into its request. */
import { hash } from 'node:crypto'
import { checkOptionNames, describeContent, numberOption } from '@settee/kit/internal'
import type { OptionNames, RequestContext } from '@settee/kit/internal'
import { checkRetryOptions, instantOf, priorityRange, spanRange } from '../core/options.ts'
import type { JobOptions } from '../core/options.ts'
import { badOption } from '../errors.ts'
import { checkKey } from '../protocol/call.ts'
import { managerOf } from '../protocol/job-name.ts'
import type { Keying } from '../protocol/keys.ts'
import { checkLimitKey, limitKeyHeader } from '../protocol/limit.ts'
import { retryHeader } from '../protocol/retry-options.ts'
import type { Call } from '../protocol/worker-api.ts'
import type { JobEnqueueOptions, EnqueueOptions } from './job-client-types.ts'
import { encodeJobTrace } from './job-trace.ts'

const startNames = {
  id: true,
  delayMs: true,
  at: true,
  priority: true,
}
// prettier-ignore
const enqueueNames: OptionNames<JobEnqueueOptions> = {
  ...startNames, limitKey: true, key: true, unique: true, debounce: true, throttleMs: true,
  maxAttempts: true, backoff: true, timeoutMs: true,
}
const delayRange = { ...spanRange, min: 1 }
/** The id of a period is known for longer than this. */
const throttleRange = { min: 1, max: 86_400_000, unit: 'ms' }

export function checkEnqueueOptions(job: string, options: JobEnqueueOptions): void {
  if (managerOf(job))
    return checkOptionNames<EnqueueOptions>('start()', options, startNames, badOption)
  checkOptionNames('enqueue()', options, enqueueNames, badOption)
  const { key, unique, debounce, throttleMs, id } = options
  if ((key ?? unique ?? debounce ?? throttleMs) === undefined) return
  const modeCount = [unique, debounce, throttleMs].filter((one) => one !== undefined).length
  if (modeCount === 0)
    throw badOption(
      "key needs unique: 'waiting', unique: 'unfinished', debounce or throttleMs; for a limit, write limitKey",
    )
  if (modeCount > 1) throw badOption('unique, debounce and throttleMs cannot be combined; keep one')
  // Such a key probably comes from a missing field, and must not fall back to the default.
  if ('key' in options) checkKey(key)
  if (unique !== undefined && unique !== 'waiting' && unique !== 'unfinished')
    throw badOption(`unique must be 'waiting' or 'unfinished', not ${JSON.stringify(unique)}`)
  if (throttleMs !== undefined && id !== undefined)
    throw badOption('throttleMs chooses the id itself; leave id out')
  if (debounce !== undefined) checkDebounce(options)
}

export function checkSharedOptions(shared: JobEnqueueOptions): void {
  if (typeof shared !== 'object' || shared === null || Array.isArray(shared))
    throw badOption('the options of enqueueMany() must be an object, such as { delayMs: 5000 }')
  checkOptionNames('enqueueMany()', shared, enqueueNames, badOption)
  if (shared.id !== undefined)
    throw badOption('the items of enqueueMany() cannot share an id; write [{ payload, id }]')
}

/** Fills in what the item leaves undefined. A time of its own replaces both `at` and `delayMs`. */
export function addSharedOptions<Item extends JobEnqueueOptions>(
  item: Item,
  shared: JobEnqueueOptions,
): Item {
  const hasTime = (item.at ?? item.delayMs) !== undefined
  const inherited = Object.entries(shared).filter(([name]) => {
    if (name === 'at' || name === 'delayMs') return !hasTime
    // An undefined key stays, so that it is refused.
    return name === 'key' ? !('key' in item) : item[name as keyof Item] === undefined
  })
  return inherited.length === 0 ? item : { ...item, ...Object.fromEntries(inherited) }
}

function checkDebounce({ key, debounce, delayMs, at }: JobEnqueueOptions): void {
  if (key === undefined || typeof debounce !== 'object' || debounce?.delayMs === undefined)
    throw badOption(
      "write { key: 'what the enqueues have in common', debounce: { delayMs: 5000 } }",
    )
  checkOptionNames('debounce', debounce, { delayMs: true, maxDelayMs: true }, badOption)
  if ((delayMs ?? at) !== undefined)
    throw badOption('debounce has a delay of its own, and cannot be combined with delayMs or at')
}

/** Returns the id that all enqueues with this key have in the current period. */
export function throttledIdOf(payload: unknown, options: JobEnqueueOptions, now: number): string {
  const periodMs = numberOption('throttleMs', options.throttleMs, 0, throttleRange, badOption)
  return `throttle-${digest(keyOf(payload, options))}-${now - (now % periodMs)}`
}

/** @param text the encoded payload. */
export function buildCall(
  job: string,
  id: string,
  { value, text }: { readonly value: unknown; readonly text: string },
  options: JobEnqueueOptions,
  context: RequestContext,
): Call {
  const { at, debounce, delayMs = debounce?.delayMs ?? 0, priority } = options
  return {
    job,
    id,
    payload: text,
    trace: addHeaders(encodeJobTrace(context), options),
    at: at === undefined ? 0 : instantOf('at', at),
    // A negative delay, such as the time until a past deadline, means no delay.
    delayMs: typeof delayMs === 'number' ? Math.max(Math.ceil(delayMs), 0) : delayMs,
    priority: numberOption('priority', priority, 0, priorityRange, badOption),
    keying: keyingOf(id, value, options),
  }
}

function keyingOf(id: string, payload: unknown, options: JobEnqueueOptions): Keying | undefined {
  const { unique, debounce, throttleMs } = options
  if (unique !== undefined) return { key: keyOf(payload, options), mode: unique, maxDelayMs: 0 }
  // The id does the work. With a key, the scheduler accepts that the payloads differ.
  if (throttleMs !== undefined) return { key: id, mode: 'waiting', maxDelayMs: 0 }
  if (debounce === undefined) return undefined
  const min = numberOption('debounce.delayMs', debounce.delayMs, 0, delayRange, badOption)
  const [fallback, range] = [Math.min(10 * min, spanRange.max), { ...spanRange, min }]
  const maxDelayMs = numberOption(
    'debounce.maxDelayMs',
    debounce.maxDelayMs,
    fallback,
    range,
    badOption,
  )
  return { key: options.key!, mode: 'debounce', maxDelayMs }
}

function keyOf(payload: unknown, { key }: JobEnqueueOptions): string {
  return key ?? `payload-${digest(describeContent(payload))}`
}

function digest(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, 22)
}

function addHeaders(trace: string, options: JobEnqueueOptions): string {
  const { limitKey, maxAttempts, backoff, timeoutMs } = options
  const hasRetryOptions = (maxAttempts ?? backoff ?? timeoutMs) !== undefined
  if (limitKey === undefined && !hasRetryOptions) return trace
  return JSON.stringify({
    ...JSON.parse(trace || '{}'),
    [limitKeyHeader]: limitKey === undefined ? undefined : checkLimitKey(limitKey),
    [retryHeader]: hasRetryOptions ? checkRetryOptions(options as JobOptions) : undefined,
  })
}
