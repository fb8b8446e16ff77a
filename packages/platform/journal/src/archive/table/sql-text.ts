/**
 * Converts users' text and values for the columns that SQL reads. A character that the database
 * cannot store is written as `\uXXXX`, and so is a backslash that would look like such an escape.
 * Different texts therefore stay different.
 */
import { hash } from 'node:crypto'

/** Longer names and keys would not fit into an index. In UTF-16 units. */
export const maxColumnLength = 600

const hashLength = 32
const unsafeInUtf8 = /\0|\p{Surrogate}|\\(?=u[\da-f]{4})/gu
// oxlint-disable-next-line no-control-regex -- NUL is one of the characters to escape.
const unsafeInAscii = /[^\x01-\x7f]|\\(?=u[\da-f]{4})/g
/** JSON.stringify escapes NUL and lone surrogates. Every escape is matched, to stay in step. */
const jsonEscape = /\\(?:u(?:0000|d[89a-f][\da-f]{2})|\\(?=u[\da-f]{4})|.)/g

function escapeCharacter(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}

/** @param isAscii the database has another encoding than UTF-8. */
export function toColumnText(text: string, isAscii: boolean): string {
  if (text.length <= maxColumnLength && /^[ -[\]-~]*$/.test(text)) return text
  const escaped = text.replaceAll(isAscii ? unsafeInAscii : unsafeInUtf8, escapeCharacter)
  if (escaped.length <= maxColumnLength) return escaped
  const start = escaped.slice(0, maxColumnLength - hashLength - 3).replace(/\p{Surrogate}$/u, '')
  return `${start}...${hash('sha256', escaped).slice(0, hashLength)}`
}

/** Escapes the strings in the output of JSON.stringify as {@link toColumnText} does. */
export function toColumnJson(json: string, isAscii: boolean): string {
  const escaped = json.includes('\\u') ? json.replaceAll(jsonEscape, escapeJsonEscape) : json
  if (!isAscii) return escaped
  return escaped.replaceAll(/[\u0080-\uffff]/g, (character) => `\\${escapeCharacter(character)}`)
}

function escapeJsonEscape(escape: string, at: number, json: string): string {
  if (escape.length === 6) return `\\${escape}`
  const looksLikeEscape = escape === '\\\\' && /^u[\da-f]{4}/.test(json.slice(at + 2, at + 7))
  return looksLikeEscape ? '\\\\u005c' : escape
}

/** Formats a value as ordinary JSON, for a view. Returns null for undefined. */
export function toViewJson(value: unknown): string | null {
  return JSON.stringify(value, toJsonValue) ?? null
}

const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown }

function toJsonValue(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // `value` is the result of `toJSON`, which for a Buffer is a list of numbers.
  const original = this[name]
  if (original instanceof Uint8Array) return Buffer.from(original).toString('base64')
  if (value instanceof Map || value instanceof Set) return [...(value as Iterable<unknown>)]
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value)
  if (typeof value !== 'bigint') return value
  // MySQL would round a number of more than 64 bits.
  return value >= -(2n ** 63n) && value < 2n ** 64n ? rawJSON(String(value)) : String(value)
}
