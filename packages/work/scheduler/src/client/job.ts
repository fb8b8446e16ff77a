/** The job definition that callers and workers share, and the encoding of payloads. */
import { readValue, writeValue } from '@settee/bolt/internal'
import {
  checkOptionNames,
  checkQuietly,
  Literal,
  messageOf,
  type StandardSchema,
} from '@settee/kit/internal'
import { checkName } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'

const sixteenDigits = new RegExp(String.raw`[\d.]`.repeat(16))

/** A job definition, created by {@link job}. */
export interface Job<Payload = void, Result = unknown> {
  readonly name: string
  /** Validates a payload before it is enqueued and before it is handled. Default: no validation. */
  readonly schema?: StandardSchema<Payload>
  /** Carries the types, and does not exist at run time. */
  '~types'?(payload: Payload): Result
}

/**
 * Defines a job's name and the types of its payload and result, for both the caller and the worker.
 * Each can have up to 4 MiB as JSON; Date, Map, Set, bigint and bytes keep their types.
 *
 * ```ts
 * export const invoice = job<{ orderId: number }, { url: string }>('invoice')
 * export const mail = job('mail', { schema: v.object({ to: v.string() }) })
 * ```
 *
 * @param name 1 to 128 letters, digits or `_ . : -`, unique among all applications.
 * @throws SETTEE_JOB_BAD_OPTION.
 */
export function job<Payload = void, Result = unknown>(
  name: string,
  options: Pick<Job<Payload>, 'schema'> = {},
): Job<Payload, Result> {
  checkName('the name of a job', name)
  checkOptionNames('job()', options, { schema: true }, badOption)
  return { ...options, name }
}

export function jobOf<Payload>(jobOrName: Job<Payload> | string): Job<Payload> {
  return typeof jobOrName === 'object' && jobOrName !== null ? jobOrName : job(jobOrName)
}

/** Throws SETTEE_JOB_BAD_PAYLOAD, as do `decodePayload` and `validatePayload`. */
export function encodePayload(subject: string, value: unknown): string {
  try {
    return writeValue(value) ?? ''
  } catch (cause) {
    throw jobError('SETTEE_JOB_BAD_PAYLOAD', `${subject} cannot be sent: ${messageOf(cause)}`, {
      cause,
    })
  }
}

export function decodePayload(text: string): unknown {
  let value: unknown
  try {
    value = text === '' ? undefined : readValue(text)
  } catch {
    throw jobError('SETTEE_JOB_BAD_PAYLOAD', 'the payload is not valid JSON')
  }
  if (mayHaveRoundedNumber(text)) JSON.parse(text, rejectRoundedNumber)
  return value
}

/** The first two patterns are ten times as fast as the third, because they skip most characters. */
function mayHaveRoundedNumber(text: string): boolean {
  if (text.startsWith('~') || !(sixteenDigits.test(text) || /[\d.][eE][+-]?\d\d\d/.test(text)))
    return false
  return /(?:^|[:,[\s-])(?:[\d.]{16}|[\d.]+e[+-]?\d{3})/i.test(text)
}

/**
 * Rejects numbers that a JavaScript number would round. For example, an account id that is a Java
 * `long` could identify a different account after rounding.
 */
function rejectRoundedNumber(key: string, value: unknown, { source = '' } = {}): unknown {
  if (typeof value !== 'number' || new Literal(source, value, String).isExact) return value
  throw jobError(
    'SETTEE_JOB_BAD_PAYLOAD',
    `${key ? `"${key}"` : 'the payload'} has more digits than a JavaScript number can hold; put it in quotes`,
  )
}

export async function validatePayload<Payload>(
  { name, schema }: Job<Payload>,
  payload: unknown,
): Promise<Payload> {
  const result = await checkQuietly(schema!, payload, 'payload')
  if (result.problem === undefined) return result.value
  throw jobError(
    'SETTEE_JOB_BAD_PAYLOAD',
    `the payload does not match the schema of job "${name}": ${result.problem}`,
  )
}
