/**
 * Validates an enqueue request. The client validates too, because a request can no longer be
 * refused after its transaction has committed.
 */
import { numberOption } from '@settee/kit/internal'
import { checkName, checkRetryOptions, priorityRange, spanRange } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'
import { managerOf, parseJobName } from './job-name.ts'
import { hasRetryOptions, readRetryOptions } from './retry-options.ts'
import { maxPayloadBytes, maxSmallPayloadBytes, maxTraceLength, type Call } from './worker-api.ts'

const atRange = { min: 0, max: Date.UTC(10_000), unit: 'ms' }

/** Throws SETTEE_JOB_BAD_OPTION or _TOO_LARGE. */
export function checkCall({ job, id, payload, trace, at, delayMs, priority, keying }: Call): void {
  checkName('the name of a job', job)
  checkId(id, job)
  checkPayload(job, payload, managerOf(job) ? maxSmallPayloadBytes : maxPayloadBytes)
  if (trace.length > maxTraceLength)
    throw jobError('SETTEE_JOB_TOO_LARGE', `the baggage exceeds ${maxTraceLength} characters`)
  numberOption('at', at, 0, atRange, badOption)
  numberOption('delayMs', delayMs, 0, spanRange, badOption)
  if (priority !== 0) numberOption('priority', priority, 0, priorityRange, badOption)
  if (hasRetryOptions(trace)) checkRetryOptions(readRetryOptions(trace))
  if (keying === undefined) return
  checkKey(keying.key)
  numberOption('debounce.maxDelayMs', keying.maxDelayMs, 0, spanRange, badOption)
}

export function checkKey(key: unknown): string {
  if (typeof key === 'string' && key !== '' && key.length <= 200 && key.isWellFormed()) return key
  throw badOption('key must be a string of 1 to 200 characters')
}

/** Names what release 0.4.0 cannot store of this enqueue of an ordinary job; undefined if nothing. */
export function findNewFeature({ payload, trace, keying }: Call): string | undefined {
  if (keying !== undefined) return 'an enqueue with a key'
  if (hasRetryOptions(trace)) return 'an enqueue with maxAttempts, backoff or timeoutMs'
  return fits(payload, maxSmallPayloadBytes) ? undefined : 'a payload of over 32 KiB'
}

/** @param job lets the error name the saga or workflow, whose id usually comes from a request. */
export function checkId(id: string, job = ''): void {
  if (typeof id === 'string' && id !== '' && id.length <= 200 && id.isWellFormed()) return
  const { kind, name } = parseJobName(job)
  const rule = 'id must be a string of 1 to 200 characters'
  if (kind === 'job') throw badOption(rule)
  throw jobError('SETTEE_JOB_BAD_OPTION', `${kind} "${name}" was not started: its ${rule}`, {
    status: 400,
  })
}

/** Returns why no new saga or workflow may have this id; undefined if one may. */
export function findNewIdProblem(id: unknown): string | undefined {
  if (id !== '.' && id !== '..') return undefined
  return `the id "${id}" cannot be part of a URL; choose another id`
}

/** For a default payload, or an event of a saga. */
export function checkSmallPayload(job: string, payload: string): void {
  checkPayload(job, payload, maxSmallPayloadBytes)
}

function fits(text: string, maxBytes: number): boolean {
  return 3 * text.length <= maxBytes || Buffer.byteLength(text) <= maxBytes
}

function checkPayload(job: string, payload: string, maxBytes: number): void {
  if (fits(payload, maxBytes)) return
  const { kind, name } = parseJobName(job)
  throw jobError(
    'SETTEE_JOB_TOO_LARGE',
    `${kind === 'job' ? 'a payload' : 'an input or event'} of ${kind} "${name}" exceeds ${maxBytes} bytes; store the content in a database, and pass its key`,
  )
}
