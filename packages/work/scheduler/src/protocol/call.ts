/**
 * Validates an enqueue request. The client validates too, because a request can no longer be
 * refused after its transaction has committed.
 */
import { numberOption } from '@settee/kit/internal'
import { checkName, priorityRange, spanRange } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'
import { maxPayloadBytes, maxTraceLength, type Call } from './worker-api.ts'

const atRange = { min: 0, max: Date.UTC(10_000), unit: 'ms' }

/** Throws SETTEE_JOB_BAD_OPTION or _TOO_LARGE. */
export function checkCall({ job, id, payload, trace, at, delayMs, priority }: Call): void {
  checkName('the name of a job', job)
  checkId(id)
  checkPayload(job, payload)
  if (trace.length > maxTraceLength)
    throw jobError('SETTEE_JOB_TOO_LARGE', `the baggage exceeds ${maxTraceLength} characters`)
  numberOption('at', at, 0, atRange, badOption)
  numberOption('delayMs', delayMs, 0, spanRange, badOption)
  if (priority !== 0) numberOption('priority', priority, 0, priorityRange, badOption)
}

export function checkId(id: string): void {
  if (typeof id !== 'string' || id === '' || id.length > 200 || !id.isWellFormed()) {
    throw badOption('id must be a string of 1 to 200 characters')
  }
}

/** Returns why no new saga or workflow may have this id; undefined if one may. */
export function findNewIdProblem(id: unknown): string | undefined {
  if (id !== '.' && id !== '..') return undefined
  return `the id "${id}" cannot be part of a URL; choose another id`
}

export function checkPayload(job: string, payload: string): void {
  if (3 * payload.length <= maxPayloadBytes || Buffer.byteLength(payload) <= maxPayloadBytes) return
  throw jobError(
    'SETTEE_JOB_TOO_LARGE',
    `a payload of job "${job}" exceeds ${maxPayloadBytes} bytes; store the content in a database, and pass its key`,
  )
}
