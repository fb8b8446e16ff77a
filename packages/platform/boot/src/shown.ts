/** The read-only types in which handlers and pages see requests and responses. */
import type { StandardSchema } from '@settee/kit/internal/contract'

/** A deeply read-only view of a value. */
export type Shown<Value> = Value extends (...parameters: never) => unknown
  ? Value
  : Value extends object
    ? { readonly [Key in keyof Value]: Shown<Value[Key]> }
    : Value

/** The deeply read-only output type of a schema. */
export type ShownBy<Schema> = Schema extends StandardSchema<infer Output> ? Shown<Output> : never
