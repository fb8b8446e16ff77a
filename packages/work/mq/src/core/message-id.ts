/**
 * The queue stores an id once, and barriers handle it once. So a further message with the same id
 * of its sender is stored under that id with a suffix: `~` and 16 hexadecimal digits. @format
 */
import type { Envelope } from '../protocol/message.ts'
import { idHeader } from './queue-id.ts'

const suffixPattern = /~[\da-f]{16}$/
const digitCount = 16
/** Leaves room for the suffix in the 128 characters of an id. */
export const maxPrefixLength: number = 127 - digitCount

export function addSuffix(id: string, hexDigits: string): string {
  return `${id.slice(0, maxPrefixLength)}~${hexDigits.slice(0, digitCount)}`
}

export function removeSuffix(id: string): string {
  return id.includes('~') ? id.replace(suffixPattern, '') : id
}

/** The id that the producer gave to a message. */
export function sentIdOf({ id, trace }: Pick<Envelope, 'id' | 'trace'>): string {
  for (const { name, value } of trace) if (name === idHeader) return value
  return removeSuffix(id)
}
