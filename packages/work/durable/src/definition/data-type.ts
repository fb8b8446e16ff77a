/** Describes the data of an event to the operator who has to type it. */
import { jsonSchemaOf, type JsonSchema } from '@settee/boot/internal'
import type { StandardSchema } from '@settee/kit/internal'

/** Each wait stores the text. */
const maxLength = 300
const cache = new WeakMap<object, string>()

/** Returns a text such as `{ "by": string, "note"?: string }`, or '' if the schema gives none. */
export function describeDataType(schema: StandardSchema<unknown> | undefined): string {
  if (schema === undefined) return ''
  if (!cache.has(schema)) cache.set(schema, convert(schema))
  return cache.get(schema)!
}

function convert(schema: StandardSchema<unknown>): string {
  try {
    // Without this option, Zod refuses a whole schema that has a Date or a bigint.
    const text = formatType(jsonSchemaOf(schema, { unrepresentable: 'any' }))
    if (text === 'unknown') return ''
    return text.length > maxLength ? `${text.slice(0, maxLength).toWellFormed()}…` : text
  } catch {
    return ''
  }
}

function formatType(schema: JsonSchema): string {
  const { type = 'unknown', properties, required, items, anyOf = schema.oneOf } = schema
  if (schema.enum) return schema.enum.map((one) => JSON.stringify(one)).join(' | ')
  if (anyOf) return [...new Set(anyOf.map(formatType))].join(' | ')
  if (items) return `[${formatType(items)}, …]`
  if (properties === undefined) return [type].flat().join(' | ')
  const fields = Object.entries(properties).map(
    ([name, field]) =>
      `${JSON.stringify(name)}${required?.includes(name) ? '' : '?'}: ${formatType(field)}`,
  )
  return `{ ${fields.join(', ')} }`
}
