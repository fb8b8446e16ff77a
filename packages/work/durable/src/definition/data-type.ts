/** Describes the data of an event to the operator who has to type it. */
import type { JsonSchema } from '@settee/boot/internal'
import type { StandardSchema } from '@settee/kit/internal'

interface ValibotSchema {
  readonly type: string
  readonly wrapped?: ValibotSchema
  readonly item?: ValibotSchema
  readonly entries?: Readonly<Record<string, ValibotSchema>>
  readonly expects: string
}

interface JsonSchemaProvider {
  readonly vendor: string
  readonly jsonSchema?: { input(options: object): JsonSchema }
}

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
    const { vendor, jsonSchema }: JsonSchemaProvider = schema['~standard']
    // Without `unrepresentable`, Zod refuses a whole schema that has a Date or a bigint.
    const options = { target: 'draft-2020-12', libraryOptions: { unrepresentable: 'any' } }
    const text = formatType(
      vendor === 'valibot' ? readValibot(schema as never) : (jsonSchema?.input(options) ?? {}),
    )
    if (text === 'unknown') return ''
    return text.length > maxLength ? `${text.slice(0, maxLength).toWellFormed()}…` : text
  } catch {
    return ''
  }
}

/** Valibot's own converter would add 25 kB to what every application loads at its start. */
function readValibot({ wrapped, item, entries, expects }: ValibotSchema): JsonSchema {
  if (wrapped) return readValibot(wrapped)
  if (item) return { items: readValibot(item) }
  if (entries === undefined) return { type: expects.replace(/^\((.*)\)$/, '$1') }
  const fields = Object.entries(entries)
  return {
    properties: Object.fromEntries(fields.map(([name, field]) => [name, readValibot(field)])),
    required: fields.flatMap(([name, { type }]) =>
      /^(?:exact_)?optional|^nullish/.test(type) ? [] : name,
    ),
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
