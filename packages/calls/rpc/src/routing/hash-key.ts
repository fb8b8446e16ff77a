/**
 * Hashes the keys and addresses of consistent hashing. Callers of different releases must send a key
 * to the same provider, so the results of this file must never change.
 */
import { fnv1a } from '@settee/kit/internal'

/** Objects below this depth are ignored, which also ends a circular reference. */
const maxDepth = 8

/** Returns an unsigned 32-bit hash. `7`, `7n` and `'7'` are the same key, and property order is ignored. */
export function hashKey(key: unknown): number {
  return mixBits(fnv1a(formatKey(key, 0)))
}

/** The finalizer of MurmurHash3: each input bit affects every output bit. */
export function mixBits(value: number): number {
  let bits = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2_ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}

function formatKey(key: unknown, depth: number): string {
  if (typeof key !== 'object' || key === null) return String(key)
  if (key instanceof Date) return String(key.getTime())
  if (key instanceof Uint8Array) return key.join()
  if (depth === maxDepth) return ''
  const format = (value: unknown): string => formatKey(value, depth + 1)
  if (Array.isArray(key)) return `[${key.map(format).join()}]`
  if (key instanceof Set) return `[${Array.from(key, format).toSorted().join()}]`
  const entries: [unknown, unknown][] = key instanceof Map ? [...key] : Object.entries(key)
  const fields = entries
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${format(name)}:${format(value)}`)
  return `{${fields.toSorted().join()}}`
}
