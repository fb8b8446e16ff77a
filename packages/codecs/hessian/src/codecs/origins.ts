/**
 * What Java has sent about a value, but its JavaScript form cannot show. It is kept
 * beside the value, so that the same object is written again as Java sent it.
 */
import { isDeepStrictEqual, types } from 'node:util'

export interface Origin {
  /** The class of the Java value. */
  readonly className?: string
  /** The items or keys of a collection, in Java's order. */
  readonly keys?: readonly unknown[]
  /** Whether the key `null` of a plain object stands for Java's null. */
  readonly hasNullKey?: boolean
  /** The comparator of a sorted collection of Guava, as an untyped value. */
  readonly comparator?: unknown
  /** The time of a date that is beyond the range of a JavaScript `Date`. */
  readonly timeMs?: bigint
  /** A Java object that is read both with and without `$class` is two beans. This is the other. */
  readonly firstReading?: Readonly<Record<string, unknown>>
}

const origins = new WeakMap<object, Origin>()
const maxDateMs = 8.64e15

export function findOrigin(value: object): Origin | undefined {
  return origins.get(value)
}

export function addOrigin(value: object, origin: Origin): void {
  const known = origins.get(value)
  origins.set(value, known === undefined ? origin : { ...known, ...origin })
}

/** Returns the first or the last `Date` that JavaScript has. */
export function createDistantDate(timeMs: bigint): Date {
  const date = new Date(timeMs < 0n ? -maxDateMs : maxDateMs)
  origins.set(date, { timeMs })
  return date
}

/** The exact time of a date from {@link createDistantDate}, unless the date has been changed. */
export function findDistantTime(date: Date): bigint | undefined {
  if (Math.abs(date.getTime()) !== maxDateMs) return undefined
  const timeMs = origins.get(date)?.timeMs
  return timeMs !== undefined && timeMs < 0n === date.getTime() < 0 ? timeMs : undefined
}

/** The entries of a map that is a plain object, in Java's order and with Java's null key. */
export function listJavaEntries(record: object): [string | null, unknown][] {
  const entries = Object.entries(record).filter(([, value]) => value !== undefined)
  const origin = origins.get(record)
  if (origin === undefined) return entries
  const values = new Map(
    entries.map(([key, value]) => [key === 'null' && origin.hasNullKey ? null : key, value]),
  )
  const earlierKeys = (origin.keys ?? []) as readonly (string | null)[]
  const keys = new Set([...earlierKeys.filter((key) => values.has(key)), ...values.keys()])
  return Array.from(keys, (key) => [key, values.get(key)])
}

export function listKeys(collection: object): readonly unknown[] {
  if (Array.isArray(collection)) return collection
  if (types.isSet(collection) || types.isMap(collection)) return [...collection.keys()]
  return listJavaEntries(collection).map(([key]) => key)
}

/** Whether a collection still has the items or keys that Java has sent, in the same order. */
export function hasOriginalKeys(collection: object, { keys }: Origin): boolean {
  const current = listKeys(collection)
  return keys?.length === current.length && keys.every((key, at) => Object.is(key, current[at]))
}

/** Returns the same object for both readings of one Java object, unless they differ by now. */
export function identifyJavaBean(bean: object): object {
  const first = origins.get(bean)?.firstReading
  if (first === undefined) return bean
  const isSame = (name: string): boolean => {
    const value: unknown = Reflect.get(bean, name)
    // Each reading creates its own dates and byte arrays, and shares all other objects.
    const isCopied = types.isDate(value) || types.isUint8Array(value)
    return isCopied ? isDeepStrictEqual(value, first[name]) : Object.is(value, first[name])
  }
  const names = [...Object.keys(first), ...Object.keys(bean)]
  return names.every((name) => name === '$class' || isSame(name)) ? first : bean
}

/** Makes the complete `copy` of a collection or a date be written as `value` would be. */
export function copyJavaOrigin(value: object, copy: object): void {
  const origin = origins.get(value)
  if (origin === undefined || origin.firstReading !== undefined) return
  origins.set(copy, origin)
  if (origin.keys !== undefined && hasOriginalKeys(value, origin)) {
    origins.set(copy, { ...origin, keys: [...listKeys(copy)] })
  }
}
