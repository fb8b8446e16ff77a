/** The limits of a node and of its ranges: their defaults and their validation. */
import { checkOptionNames, countRange, numberOptions } from '@settee/kit/internal'
import { badRequest } from '../errors.ts'
import type { KvLimits } from '../types.ts'

const mebibyte = 2 ** 20
const bytesUpTo = (max: number) => ({ min: 1, max, unit: 'bytes' }) as const

export const defaultLimits: KvLimits = {
  maxKeyBytes: 4096,
  maxValueBytes: mebibyte,
  maxOperations: 1000,
  maxScanBytes: 4 * mebibyte,
  maxRangeBytes: 256 * mebibyte,
  historyBytes: 16 * mebibyte,
}

/** The limits that each node applies by itself. */
export interface NodeLimits {
  readonly maxWaiters: number
  readonly maxWatches: number
  readonly maxEntryBytes: number
}

export const defaultMaxWaiters = 100_000
export const defaultMaxWatches = 250_000

export function readLimits(limits: Partial<KvLimits>): KvLimits {
  const table = {
    maxKeyBytes: [defaultLimits.maxKeyBytes, bytesUpTo(8192)],
    maxValueBytes: [defaultLimits.maxValueBytes, bytesUpTo(16 * mebibyte)],
    maxOperations: [defaultLimits.maxOperations, { ...countRange, max: 10_000 }],
    maxScanBytes: [defaultLimits.maxScanBytes, bytesUpTo(16 * mebibyte)],
    maxRangeBytes: [defaultLimits.maxRangeBytes, bytesUpTo(2048 * mebibyte)],
    historyBytes: [defaultLimits.historyBytes, bytesUpTo(1024 * mebibyte)],
  } as const
  const values = numberOptions('limits.', limits, table, badRequest)
  const names = Object.fromEntries(Object.keys(table).map((name) => [name, true]))
  checkOptionNames('limits', limits, names as Record<keyof KvLimits, boolean>, badRequest)
  return values
}

export function readNodeLimits(
  given: { readonly [Name in keyof NodeLimits]?: number | undefined },
  { maxValueBytes }: KvLimits,
): NodeLimits {
  const table = {
    maxWaiters: [defaultMaxWaiters, countRange],
    maxWatches: [given.maxWaiters ?? defaultMaxWatches, countRange],
    maxEntryBytes: [Math.max(5 * mebibyte, maxValueBytes + mebibyte), bytesUpTo(32 * mebibyte)],
  } as const
  return numberOptions('', given, table, badRequest)
}
