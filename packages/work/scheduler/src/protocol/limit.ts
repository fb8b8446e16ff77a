/** The definition of a limit that jobs and the steps of workflows share. */
import { checkOptionNames, countRange, numberOption } from '@settee/kit/internal'
import { badOption } from '../errors.ts'

/** A limit, created by {@link defineLimit}. A number that is absent limits nothing. */
export interface Limit {
  readonly name: string
  /** The maximum number of attempts that run at once. */
  readonly concurrency?: number | undefined
  /** The same for each key. All work without a key shares one key. */
  readonly perKey?: number | undefined
  /** The maximum number of attempts that start in any second. 0.1 means one in ten seconds. */
  readonly perSecond?: number | undefined
}

/** The key of a job's firing is among its trace headers, which follow-up jobs inherit. @format */
export const limitKeyHeader = 'settee-limit-key'
export const maxLimitKeyLength = 200

/**
 * Defines a limit for the option `limit` of steps and jobs. It holds across all workers, and its
 * keys are served in turn.
 *
 * ```ts
 * const bank = defineLimit('bank', { concurrency: 20, perKey: 1, perSecond: 50 })
 * await flow.step('charge', charge, { limit: bank, key: tenant })
 * ```
 *
 * @param name 1 to 100 letters, digits or `_ . -`. All applications share the limit of that name.
 * @throws SETTEE_JOB_BAD_OPTION.
 */
export function defineLimit(name: string, options: Omit<Limit, 'name'>): Limit {
  if (typeof name !== 'string' || !/^[\p{L}\p{N}_.-]{1,100}$/u.test(name))
    throw badOption('a limit needs defineLimit() with a name of 1 to 100 letters, digits or _ . -')
  const subject = `limit "${name}"`
  checkOptionNames(subject, options ?? {}, { concurrency: 1, perKey: 1, perSecond: 1 }, badOption)
  const numbers = Object.entries(options ?? {}).filter(([, value]) => value !== undefined)
  if (numbers.length === 0) throw badOption(`${subject} needs concurrency, perKey or perSecond`)
  for (const [option, value] of numbers) {
    const isSlow = option === 'perSecond' && typeof value === 'number' && value >= 0.01 && value < 1
    if (!isSlow) numberOption(`${option} of ${subject}`, value ?? 0, 0, countRange, badOption)
  }
  return { name, ...Object.fromEntries(numbers) }
}

/** Throws SETTEE_JOB_BAD_OPTION, as does {@link checkLimitKey}. */
export function checkLimit(limit: Limit): Limit {
  const { name, ...options } = { ...limit }
  return defineLimit(name, options)
}

export function checkLimitKey(key: unknown): string {
  if (typeof key === 'string' && key.length <= maxLimitKeyLength && key.isWellFormed()) return key
  throw badOption('the key of a limit must be a string of at most 200 characters')
}
