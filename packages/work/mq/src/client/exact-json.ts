/** Reads and writes JSON for peers in other languages without changing any value. */
import { readValue, writeValue } from '@settee/bolt/internal'
import { Literal, parseWithLongNumbers } from '@settee/kit/internal'

/** Matches the client ids that `clientIdOf` creates. */
const setteeProducerPattern = /@.*\/[\da-f]{8}$/

/**
 * Like `readValue`, but an integer beyond 2^53 becomes a bigint, and any other number that a double
 * would change becomes a string of its digits.
 *
 * @param producer the sender. If it is a Settee application, a large number that prints exactly as
 *   written was a JavaScript number, and stays a number.
 */
export function readExact(text: string, producer: string): unknown {
  if (text.startsWith('~')) return readValue(text)
  return parseWithLongNumbers(text, (source) => {
    const value = Number(source)
    if (!/^-?\d+$/.test(source)) return new Literal(source, value, String).isExact ? value : source
    if (
      Number.isSafeInteger(value) ||
      (String(value) === source && setteeProducerPattern.test(producer))
    )
      return value
    return BigInt(source)
  })
}

/**
 * Converts a body in Settee's own format to plain JSON, and returns any other body unchanged. A
 * Date becomes an ISO string, a bigint a string of digits, bytes base64, a Set an array, and a Map
 * an object (or an array of pairs, unless all its keys are strings).
 *
 * @throws for a value that JSON cannot represent: NaN, Infinity, an invalid Date.
 */
export function toPlainJson(body: Uint8Array): Uint8Array {
  if (body[0] !== '~'.charCodeAt(0)) return body
  const text = Buffer.from(body).toString()
  let value: unknown
  try {
    value = readValue(text)
    // The body only happens to start with `~`.
    if (!writeValue(value)?.startsWith('~')) return body
  } catch {
    return body
  }
  return Buffer.from(JSON.stringify(value, plainJsonReplacer))
}

/**
 * Reads the original value from the containing object, because JSON.stringify calls `toJSON` before
 * it passes a value to the replacer.
 */
function plainJsonReplacer(this: Record<string, unknown>, key: string): unknown {
  const value = this[key]
  if (typeof value === 'bigint') return String(value)
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new Error(`JSON cannot represent ${value}`)
  if (value instanceof Date) return value.toISOString()
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (value instanceof Set) return [...value]
  if (!(value instanceof Map)) return value
  return value.keys().every((one) => typeof one === 'string')
    ? Object.fromEntries(value)
    : [...value]
}
