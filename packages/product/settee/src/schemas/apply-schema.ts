/** The JSON Schema of the stream of `settee apply -`, from the API method of each kind. */
import { createRuleFileSchema } from '@settee/access/internal'
import { jsonSchemaOf } from '@settee/boot/internal'
import type { AnyMethod } from '@settee/kit/internal'
import { listMethods } from '../commands/apply.ts'
import type { Schema } from './kcl.ts'

export function createApplySchema(): Schema & { readonly $schema: string } {
  const kinds = listMethods().map((method): [string, Schema] => [
    method.applies!,
    { description: method.summary, type: 'object', additionalProperties: describeContent(method) },
  ])
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Input of settee apply',
    type: 'object',
    properties: Object.fromEntries(kinds),
    additionalProperties: false,
  }
}

function describeContent({ applies, requestSchema }: AnyMethod): Schema {
  // The method takes any object, because its handler reads the rules itself.
  if (applies === 'access') return inlineReferences(createRuleFileSchema())
  const content = inlineReferences(jsonSchemaOf(requestSchema)).properties!['values']!
  // `settee apply` converts a payload to the text that the method takes.
  if (applies === 'jobs') return { ...content, properties: { ...content.properties, payload: {} } }
  return content
}

/** Makes a schema fit to be part of another. No kind has a recursive schema. */
function inlineReferences(schema: Schema & { readonly $schema?: string }): Schema {
  const { $defs, $schema: _dialect, title: _title, ...content } = schema
  const inline = (_key: string, value: unknown): unknown => {
    const reference = (value as Schema | null)?.$ref
    if (reference === undefined) return value
    return { ...$defs![reference.split('/').at(-1)!], ...(value as Schema), $ref: undefined }
  }
  return JSON.parse(JSON.stringify(content, inline)) as Schema
}
