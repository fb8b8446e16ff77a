/** What an enqueue says about its key; see core/keys.ts. */
import { oneOf, struct, text, uint } from '@settee/kit/internal/fields'

/** `waiting` and `debounce` hold the key until the first attempt starts. @format */
export const keyModes = ['waiting', 'unfinished', 'debounce'] as const
export type KeyMode = (typeof keyModes)[number]

export interface Keying {
  readonly key: string
  readonly mode: KeyMode
  /** For `debounce`: the longest delay, from the first enqueue. Otherwise 0. */
  readonly maxDelayMs: number
}

/** @format */
export const keying = struct<Keying>({ key: text, mode: oneOf(keyModes), maxDelayMs: uint })
