/** The JSON Schemas of the forms that `Field` reads, for the sidecar's and the gateway's file. */
import { durationPattern, longestTimerMs, sizePattern } from '@settee/kit/internal'

export type Schema = Readonly<Record<string, unknown>>

export const text: Schema = { type: 'string' }
export const nonEmptyText: Schema = { type: 'string', minLength: 1 }
export const boolean: Schema = { type: 'boolean' }
/** Text that users also write without quotes, such as a version. */
export const scalar: Schema = { type: ['string', 'number', 'boolean'] }

export function either(...choices: readonly Schema[]): Schema {
  return { anyOf: choices }
}

export function oneOf(choices: readonly string[]): Schema {
  return { type: 'string', enum: choices }
}

export function matching(pattern: RegExp): Schema {
  return { type: 'string', pattern: pattern.source }
}

export function number(minimum: number, maximum: number): Schema {
  return { type: 'number', minimum, maximum }
}

export function integer(minimum: number, maximum: number): Schema {
  return { type: 'integer', minimum, maximum }
}

export function durationMs(minimum: number): Schema {
  return either(integer(minimum, longestTimerMs), { type: 'string', pattern: durationPattern })
}

export function sizeBytes(minimum: number, maximum: number): Schema {
  return either(integer(minimum, maximum), { type: 'string', pattern: sizePattern })
}

/** `host:port`, or only a port. */
export function address(minPort: 0 | 1): Schema {
  return either(integer(minPort, 65_535), matching(/^(.*:)?\d{1,5}$/))
}

/** A single value counts as a list of one. */
export function list(items: Schema, limits: Schema = {}): Schema {
  return either(items, { type: 'array', items, ...limits })
}

/** A mapping whose keys the user chooses. */
export function entries(values: Schema, limits: Schema = {}): Schema {
  return { type: 'object', additionalProperties: values, ...limits }
}

/** A mapping that may have only these keys. The title names its type in a generated schema. */
export function keys(
  title: string,
  properties: Readonly<Record<string, Schema>>,
  required: readonly string[] = [],
): Schema {
  return { title, type: 'object', properties, required, additionalProperties: false }
}

/** The top level of a file, where YAML anchors may be defined under keys that begin with `x-`. */
export function file(root: Schema): Schema {
  const $schema = 'https://json-schema.org/draft/2020-12/schema'
  return { $schema, ...root, patternProperties: { '^x-': {} } }
}
