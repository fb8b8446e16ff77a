/** Reads `Resiliency` resources: named timeouts, retries and circuit breakers, and their targets. */
import { isFields, longestTimerMs, messageOf, type BackoffOptions } from '@settee/kit/internal'
import type { Resource } from '../config/model.ts'
import { badOption } from '../errors.ts'
import { readDurationMs } from '../protocol/times.ts'
import { parseMatch } from '../pubsub/match.ts'
import { countNames, type BreakerSpec } from './breaker.ts'

export interface RetrySpec {
  readonly backoff: BackoffOptions
  /** Including the first. It may be `Infinity`. */
  readonly maxAttempts: number
  readonly maxElapsedMs: number
  /** @param status of gRPC (0 to 16) or of HTTP (100 to 599). */
  readonly matches: (status: number) => boolean
}

/** The names of the policies of one target. An empty name means none. */
export type PolicyNames = Readonly<Record<'timeout' | 'retry' | 'circuitBreaker', string>>

export interface ResiliencySpec {
  readonly timeout: Map<string, number>
  readonly retry: Map<string, RetrySpec>
  readonly circuitBreaker: Map<string, BreakerSpec>
  readonly apps: Map<string, PolicyNames & { readonly breakerCount: number }>
  readonly components: Map<string, Readonly<Record<'Inbound' | 'Outbound', PolicyNames>>>
}

const policyKinds = ['timeout', 'retry', 'circuitBreaker'] as const
/** The circuit breakers of one application, one for each method. */
export const defaultBreakerCount = 100

/** A value in a resource, with its place for messages. As in Dapr, keys match in any case. */
class Value {
  readonly #value: unknown
  readonly #place: string
  readonly #warn: (message: string) => void

  constructor(value: unknown, place: string, warn: (message: string) => void) {
    this.#value = value
    this.#place = place
    this.#warn = warn
  }

  get text(): string {
    const value = this.#value ?? ''
    if (typeof value === 'string') return value.trim()
    return typeof value === 'number' ? String(value) : this.refuse('must be text or a number')
  }

  entries(): (readonly [string, Value])[] {
    const fields = this.#value ?? {}
    if (!isFields(fields)) return this.refuse('must be a mapping')
    return Object.entries(fields).map(([key, value]) => [key, this.#child(key, value)])
  }

  keys<Key extends string>(...keys: readonly Key[]): Record<Key, Value> {
    const values = Object.fromEntries(keys.map((key) => [key, this.#child(key, undefined)]))
    for (const [written, value] of this.entries()) {
      const key = keys.find((one) => one.toLowerCase() === written.toLowerCase())
      if (key === undefined) value.warn(`has no effect; the keys here are ${keys.join(', ')}`)
      else values[key] = value
    }
    return values as Record<Key, Value>
  }

  integer(fallback: number): number {
    if (this.text === '') return fallback
    return /^-?\d{1,10}$/.test(this.text)
      ? Number(this.text)
      : this.refuse('must be a whole number')
  }

  /** A number without a unit is in ms. */
  durationMs(fallbackMs: number): number {
    const read = (text: string): number =>
      /^\d+$/.test(text) ? Number(text) : readDurationMs('it', text)
    return this.text === '' ? fallbackMs : Math.min(this.parse(read), longestTimerMs)
  }

  parse<Result>(parse: (text: string) => Result): Result {
    const { text } = this
    try {
      return parse(text)
    } catch (error) {
      return this.refuse(`is invalid: ${messageOf(error)}`)
    }
  }

  warn(problem: string): void {
    this.#warn(`${this.#place} ${problem}`)
  }

  refuse(problem: string): never {
    throw badOption(`${this.#place} ${problem}`)
  }

  #child(key: string, value: unknown): Value {
    return new Value(value, `${this.#place}.${key}`, this.#warn)
  }
}

/**
 * As in Dapr, all resources share their names, and a later one replaces what an earlier one names.
 * @throws SETTEE_RUNTIME_BAD_OPTION.
 */
export function readResiliency(
  resources: readonly Resource[],
  warn: (message: string) => void,
): ResiliencySpec {
  const result: ResiliencySpec = {
    timeout: new Map(),
    retry: new Map(),
    circuitBreaker: new Map(),
    apps: new Map(),
    components: new Map(),
  }
  const specs = resources.map(({ name, path, spec }) =>
    new Value(spec, `${path}: Resiliency "${name}": spec`, warn).keys('policies', 'targets'),
  )
  for (const { policies } of specs) {
    const all = policies.keys('timeouts', 'retries', 'circuitBreakers')
    for (const [name, one] of all.timeouts.entries()) result.timeout.set(name, one.durationMs(0))
    for (const [name, one] of all.retries.entries()) {
      if (name.startsWith('DaprBuiltIn')) one.warn('has no effect; give the target a retry policy')
      result.retry.set(name, readRetry(one))
    }
    for (const [name, one] of all.circuitBreakers.entries())
      result.circuitBreaker.set(name, readBreaker(one))
  }
  for (const { targets } of specs) addTargets(result, targets)
  return result
}

function addTargets(result: ResiliencySpec, targets: Value): void {
  const readNames = (values: Record<keyof PolicyNames, Value>): PolicyNames => {
    for (const kind of policyKinds) {
      const { text } = values[kind]
      if (text !== '' && !result[kind].has(text))
        values[kind].warn(`has no effect, because no such policy has the name "${text}"`)
    }
    const { timeout, retry, circuitBreaker } = values
    return { timeout: timeout.text, retry: retry.text, circuitBreaker: circuitBreaker.text }
  }
  const { apps, actors, components } = targets.keys('apps', 'actors', 'components')
  if (actors.entries().length > 0) actors.warn('has no effect, because Settee has no actors')
  for (const [id, target] of apps.entries()) {
    const values = target.keys(...policyKinds, 'circuitBreakerCacheSize')
    const breakerCount = values.circuitBreakerCacheSize.integer(0) || defaultBreakerCount
    result.apps.set(id, { ...readNames(values), breakerCount })
  }
  for (const [name, target] of components.entries()) {
    const { inbound, outbound } = target.keys('inbound', 'outbound')
    result.components.set(name, {
      Inbound: readNames(inbound.keys(...policyKinds)),
      Outbound: readNames(outbound.keys(...policyKinds)),
    })
  }
}

function readRetry(value: Value): RetrySpec {
  const keys = value.keys('policy', 'duration', 'maxInterval', 'maxRetries', 'matching')
  const { httpStatusCodes, gRPCStatusCodes } = keys.matching.keys(
    'httpStatusCodes',
    'gRPCStatusCodes',
  )
  const matchesHttp = readStatuses(httpStatusCodes, 100, 599)
  const matchesGrpc = readStatuses(gRPCStatusCodes, 0, 16)
  const maxRetries = keys.maxRetries.integer(-1)
  const shared = {
    maxAttempts: maxRetries < 0 ? Infinity : maxRetries + 1,
    matches: (status: number) => (status < 100 ? matchesGrpc(status) : matchesHttp(status)),
  }
  const kind = keys.policy.text.toLowerCase() || 'constant'
  if (kind === 'constant') {
    const pauseMs = Math.max(keys.duration.durationMs(5000), 1)
    const backoff = { minMs: pauseMs, maxMs: pauseMs, jitter: 0 }
    return { ...shared, backoff, maxElapsedMs: Infinity }
  }
  if (kind !== 'exponential') keys.policy.refuse('must be constant or exponential')
  // Dapr begins at 500 ms and varies each pause by half in both directions. Jitter only subtracts.
  const maxMs = Math.max(keys.maxInterval.durationMs(60_000), 1)
  const backoff = { minMs: Math.min(750, maxMs), maxMs, factor: 1.5, jitter: 2 / 3 }
  return { ...shared, backoff, maxElapsedMs: 15 * 60_000 }
}

/** Reads a list such as `429,500-599`. An empty list matches every status. */
function readStatuses(value: Value, min: number, max: number): (status: number) => boolean {
  const parts = value.text.split(',').filter((part) => part.trim() !== '')
  const ranges = parts.map((part) => {
    const [, first, last = first] = /^\s*(\d+)(?:-(\d+))?\s*$/.exec(part) ?? []
    const [from, to] = [Number(first), Number(last)]
    if (min <= from && from <= to && to <= max) return { from, to }
    return value.refuse(`must list statuses or ranges from ${min} to ${max}, not "${part}"`)
  })
  return (status) =>
    ranges.length === 0 || ranges.some(({ from, to }) => from <= status && status <= to)
}

function readBreaker(value: Value): BreakerSpec {
  const keys = value.keys('maxRequests', 'interval', 'timeout', 'trip')
  const trip = keys.trip.parse((text) => parseMatch(text || 'consecutiveFailures > 5', countNames))
  return {
    probeCount: Math.max(keys.maxRequests.integer(1), 1),
    intervalMs: keys.interval.durationMs(0) || Infinity,
    openMs: keys.timeout.durationMs(0) || 60_000,
    shouldOpen: (counts) => trip(counts) === true,
  }
}
