/** The definition of a limit that jobs and the steps of workflows share. */
import { checkOptionNames, countRange, numberOption } from '@settee/kit/internal'
import { badOption } from '../errors.ts'

/** At most `count` attempts start within any `periodMs`, which may be up to 366 days. */
export interface Rate {
  readonly count: number
  readonly periodMs: number
}

/** A limit, created by {@link defineLimit}. A number that is absent limits nothing. */
export interface Limit {
  readonly name: string
  /** The maximum number of attempts that run at once. */
  readonly concurrency?: number | undefined
  /** The same for each key. All work without a key shares one key. */
  readonly perKey?: number | undefined
  /** The maximum number of attempts that start in any second. 0.1 means one in ten seconds. */
  readonly perSecond?: number | undefined
  /** One rate, or up to eight that all apply, such as `{ count: 100, periodMs: 60_000 }`. */
  readonly rate?: Rate | readonly Rate[] | undefined
  /** The same for each key. */
  readonly ratePerKey?: Rate | readonly Rate[] | undefined
}

/** The key of a job's firing is among its trace headers, which follow-up jobs inherit. @format */
export const limitKeyHeader = 'settee-limit-key'
export const maxLimitKeyLength = 200

const optionNames = { concurrency: 1, perKey: 1, perSecond: 1, rate: 1, ratePerKey: 1 }
const maxRates = 8
const periodRange = { min: 1, max: 366 * 86_400_000, unit: 'ms' }

/**
 * Defines a limit for the option `limit` of steps and jobs. It holds across all workers, and its
 * keys are served in turn.
 *
 * ```ts
 * const bank = defineLimit('bank', { concurrency: 20, perKey: 1, perSecond: 50 })
 * const mail = defineLimit('mail', {
 *   rate: { count: 10_000, periodMs: 86_400_000 },
 *   ratePerKey: { count: 5, periodMs: 1000 },
 * })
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
  checkOptionNames(subject, options ?? {}, optionNames, badOption)
  const entries = Object.entries(options ?? {}).filter(([, value]) => value !== undefined)
  if (entries.length === 0)
    throw badOption(`${subject} needs concurrency, perKey, perSecond, rate or ratePerKey`)
  for (const entry of entries) {
    const [option, value] = entry
    const isSlow = option === 'perSecond' && typeof value === 'number' && value >= 0.01 && value < 1
    if (option.startsWith('rate')) entry[1] = checkRates(`${option} of ${subject}`, value)
    else if (!isSlow) checkNumber(`${option} of ${subject}`, value, countRange)
  }
  return { name, ...Object.fromEntries(entries) }
}

function checkRates(subject: string, value: unknown): Rate[] {
  const rates = [value].flat() as Rate[]
  const hasOnlyObjects = rates.every((rate) => typeof rate === 'object' && rate !== null)
  if (rates.length === 0 || rates.length > maxRates || !hasOnlyObjects)
    throw badOption(`${subject} must be { count, periodMs }, or a list of 1 to ${maxRates} of them`)
  return rates.map((rate) => {
    checkOptionNames(subject, rate, { count: 1, periodMs: 1 }, badOption)
    const count = checkNumber(`count in ${subject}`, rate.count, countRange)
    const periodMs = checkNumber(`periodMs in ${subject}`, rate.periodMs, periodRange)
    return { count, periodMs }
  })
}

function checkNumber(subject: string, value: unknown, range: typeof countRange): number {
  return numberOption(subject, (value ?? 0) as number, 0, range, badOption)
}

/** Returns why an installation before format version 6 refuses the limit, whose nodes would ignore a rate. */
export function explainNewFormat({ name, rate, ratePerKey }: Limit): string | undefined {
  if ((rate ?? ratePerKey) === undefined) return undefined
  return `rate and ratePerKey of limit "${name}" need format version 6; finish the upgrade of the control plane`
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
