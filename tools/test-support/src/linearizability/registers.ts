/** The model of a key-value store with read, write and compare-and-set. */
import type { Model, Operation } from './check.ts'

/** Null: the key is absent. */
export type RegisterValue = string | number | null

export type RegisterInput =
  | { readonly type: 'read'; readonly key: string }
  | { readonly type: 'write'; readonly key: string; readonly value: RegisterValue }
  | {
      readonly type: 'cas'
      readonly key: string
      readonly expected: RegisterValue
      readonly value: RegisterValue
    }

/** A read returns the value, a write returns true, and `cas` returns whether it has written. */
export type RegisterOutput = RegisterValue | boolean

export type RegisterOperation = Operation<RegisterInput, RegisterOutput>

export const registerModel: Model<RegisterValue, RegisterInput, RegisterOutput> = {
  initial: null,
  apply(state, input) {
    if (input.type === 'read') return [state, state]
    return input.type === 'write' || input.expected === state ? [input.value, true] : [state, false]
  },
  partitionOf: ({ key }) => key,
  isReadOnly: ({ type }, output) => type === 'read' || output === false,
}
