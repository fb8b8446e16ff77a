/** Parses the JSON that an operator gives to a saga or workflow, without rounding any number. */
import { maxValueDepth, readValue } from '@settee/bolt/internal'
import { findJsonMistake, isSetteeError, Literal, parseWithLongNumbers } from '@settee/kit/internal'
import type { Kind } from '../server/kind.ts'

/**
 * An integer that a number cannot hold becomes a bigint. Errors omit the text, because refused
 * requests are stored in the change log.
 * @returns undefined for an empty text.
 */
export function parseJsonOption(kind: Kind, name: string, text = ''): unknown {
  if (text === '') return undefined
  function keepDigits(source: string): number | bigint {
    const value = Number(source)
    if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source)
    if (new Literal(source, value, () => name).isExact) return value
    throw kind.badOption(
      `the ${name} has a number with more digits than a JavaScript number holds; round it, or put it in double quotes`,
    )
  }
  try {
    // A tilde starts the form of `writeValue`, which has tags for Map, Set and bytes.
    if (text.startsWith('~')) return readValue(text)
    const value = parseWithLongNumbers(text, keepDigits)
    if (!isDeeperThan(value, maxValueDepth)) return value
  } catch (error) {
    if (isSetteeError(error)) throw error
    if (!(error instanceof RangeError)) {
      const mistake = findJsonMistake(text.replace(/^~/, ' '))
      throw kind.badOption(`the ${name} is not valid JSON${mistake ? ` at ${mistake}` : ''}`)
    }
  }
  throw kind.badOption(`the ${name} is nested more than ${maxValueDepth} levels deep; flatten it`)
}

function isDeeperThan(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false
  if (depth === 0) return true
  for (const item of Object.values(value)) if (isDeeperThan(item, depth - 1)) return true
  return false
}
