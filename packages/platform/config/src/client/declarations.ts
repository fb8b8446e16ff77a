/** Describes the settings of a process to the control plane. */
import type { AppContext, JsonSchema } from '@settee/boot/internal'
import type { StandardSchema } from '@settee/kit/internal'

/** The property through which a schema provides its JSON Schema (Standard JSON Schema). */
interface JsonSchemaProvider {
  readonly jsonSchema?: { input(options: { target: string; libraryOptions: object }): JsonSchema }
}

/** Resolves with the field `declared` of the `hello` request. */
export async function declareSettings({ settings }: AppContext): Promise<string> {
  const declared: [key: string, declaration: object][] = []
  for (const [key, setting] of Object.entries(settings.schema)) {
    const { type, summary } = setting
    const text = type === 'json' ? JSON.stringify(setting.default ?? null) : `${setting.default}`
    const schema = setting.schema === undefined ? null : await toJsonSchema(setting.schema)
    declared.push([key, { type, default: text, summary, schema }])
  }
  return JSON.stringify(Object.fromEntries(declared))
}

async function toJsonSchema(schema: StandardSchema<unknown>): Promise<JsonSchema | null> {
  const standard = schema['~standard']
  const { jsonSchema } = standard as JsonSchemaProvider
  // Only Valibot needs a converter, which is too large for every process to load.
  const needsConverter = standard.vendor === 'valibot' && jsonSchema === undefined
  const converter = needsConverter ? await import('./schema-converter.ts') : undefined
  try {
    if (converter !== undefined) return converter.jsonSchemaOf(schema)
    return jsonSchema?.input({ target: 'draft-2020-12', libraryOptions: {} }) ?? {}
  } catch {
    // Some schema libraries throw on rules that JSON Schema cannot express. Running instances still
    // validate those rules.
    return null
  }
}
