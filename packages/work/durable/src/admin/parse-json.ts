/** Parses the JSON that an operator gives to a saga or workflow, without rounding any number. */
import { readValue } from '@settee/bolt/internal'
import { isSetteeError, Literal } from '@settee/kit/internal'
import type { Kind } from '../server/kind.ts'

/**
 * An integer that a number cannot hold becomes a bigint. Errors omit the text, because refused
 * requests are stored in the change log.
 * @returns undefined for an empty text.
 */
export function parseJsonOption(kind: Kind, name: string, text = ''): unknown {
  if (text === '') return undefined
  function keepDigits(_key: string, value: unknown, context?: { source?: string }): unknown {
    if (typeof value !== 'number') return value
    const source = context!.source!
    if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source)
    if (new Literal(source, value, () => name).isExact) return value
    throw kind.badOption(
      `the ${name} has a number with more digits than a JavaScript number holds; round it, or put it in double quotes`,
    )
  }
  try {
    // A tilde starts the form of `writeValue`, which has tags for Map, Set and bytes.
    return text.startsWith('~') ? readValue(text) : (JSON.parse(text, keepDigits) as unknown)
  } catch (error) {
    if (isSetteeError(error)) throw error
    throw kind.badOption(`the ${name} is not valid JSON; put a string in double quotes`)
  }
}
