/**
 * Derives JSON Schemas from Standard Schemas, for OpenAPI and for converting strings to typed
 * values.
 */
import { parseExactJson, type StandardSchema } from '@settee/kit/internal'
import { toJsonSchema } from '@valibot/to-json-schema'
import type { GenericSchema } from 'valibot'

/** The parts of a JSON Schema that are read here. */
export interface JsonSchema {
  /** Names an entry of the `$defs` of the outermost schema. */
  readonly $ref?: string
  readonly $defs?: Readonly<Record<string, JsonSchema>>
  readonly type?: string | readonly string[]
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly additionalProperties?: JsonSchema | boolean
  readonly items?: JsonSchema
  readonly prefixItems?: readonly JsonSchema[]
  readonly required?: readonly string[]
  readonly anyOf?: readonly JsonSchema[]
  readonly oneOf?: readonly JsonSchema[]
  readonly allOf?: readonly JsonSchema[]
  readonly enum?: readonly unknown[]
  /** @internal With `Strict`, the command line refuses an empty or repeated flag for this field. */
  readonly title?: string
  readonly description?: string
  readonly default?: unknown
}

/** The property through which a schema library provides JSON Schema (Standard JSON Schema). */
interface JsonSchemaProvider {
  readonly jsonSchema?: { input(options: { target: string; libraryOptions: object }): JsonSchema }
}

const cache = new WeakMap<object, JsonSchema>()

/**
 * @param libraryOptions options for the converter of the schema's library.
 * @returns `{}`, which allows any value, if the schema cannot be converted.
 */
export function jsonSchemaOf(
  schema: StandardSchema<unknown> | undefined,
  libraryOptions?: object,
): JsonSchema {
  if (schema === undefined) return {}
  if (libraryOptions !== undefined) return convertSchema(schema, libraryOptions)
  const cachedSchema = cache.get(schema)
  if (cachedSchema !== undefined) return cachedSchema
  const jsonSchema = convertSchema(schema, {})
  cache.set(schema, jsonSchema)
  return jsonSchema
}

function convertSchema(schema: StandardSchema<unknown>, libraryOptions: object): JsonSchema {
  const standard = schema['~standard']
  if (standard.vendor === 'valibot') {
    const { $schema: _dialect, ...jsonSchema } = toJsonSchema(schema as unknown as GenericSchema, {
      typeMode: 'input',
      errorMode: 'ignore',
      target: 'draft-2020-12',
      ...libraryOptions,
    })
    return jsonSchema as JsonSchema
  }
  return (
    (standard as JsonSchemaProvider).jsonSchema?.input({
      target: 'draft-2020-12',
      libraryOptions,
    }) ?? {}
  )
}

/**
 * Converts the strings of a query or of flags to the types that the schema expects, such as
 * `limit=50` to a number. A string that does not convert, or whose number would be rounded, is
 * kept, so that validation refuses it.
 */
export function readTexts(
  schema: JsonSchema,
  texts: Readonly<Record<string, string | undefined>>,
): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(texts).flatMap(([name, text]) =>
      text === undefined ? [] : [[name, readText(schema.properties?.[name], text)]],
    ),
  )
}

function readText(schema: JsonSchema | undefined, text: string): unknown {
  const types = [schema, ...(schema?.anyOf ?? [])].flatMap((one) => one?.type ?? [])
  const isNumber = types.includes('number') || types.includes('integer')
  if (isNumber && /^-?\d+(\.\d+)?$/.test(text) && isExact(text)) return Number(text)
  if (types.includes('boolean') && (text === 'true' || text === 'false')) return text === 'true'
  return text
}

function isExact(decimal: string): boolean {
  // A JavaScript number holds any 15 digits.
  if (decimal.length <= 15) return true
  try {
    parseExactJson(decimal.replace(/^(-?)0+(?=\d)/, '$1'), 'the number')
    return true
  } catch {
    return false
  }
}
