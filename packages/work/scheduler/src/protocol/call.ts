/**
 * Validates an enqueue request. The client validates too, because a request can no longer be
 * refused after its transaction has committed.
 */
import { numberOption } from '@settee/kit/internal'
import { checkName, priorityRange, spanRange } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'
import { parseJobName } from './job-name.ts'
import { maxPayloadBytes, maxTraceLength, type Call } from './worker-api.ts'

const atRange = { min: 0, max: Date.UTC(10_000), unit: 'ms' }

/** Throws SETTEE_JOB_BAD_OPTION or _TOO_LARGE. */
export function checkCall({ job, id, payload, trace, at, delayMs, priority }: Call): void {
  checkName('the name of a job', job)
  checkId(id, job)
  checkPayload(job, payload)
  if (trace.length > maxTraceLength)
    throw jobError('SETTEE_JOB_TOO_LARGE', `the baggage exceeds ${maxTraceLength} characters`)
  numberOption('at', at, 0, atRange, badOption)
  numberOption('delayMs', delayMs, 0, spanRange, badOption)
  if (priority !== 0) numberOption('priority', priority, 0, priorityRange, badOption)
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

export function checkPayload(job: string, payload: string): void {
  if (3 * payload.length <= maxPayloadBytes || Buffer.byteLength(payload) <= maxPayloadBytes) return
  const { kind, name } = parseJobName(job)
  throw jobError(
    'SETTEE_JOB_TOO_LARGE',
    `${kind === 'job' ? 'a payload' : 'an input or event'} of ${kind} "${name}" exceeds ${maxPayloadBytes} bytes; store the content in a database, and pass its key`,
  )
}
