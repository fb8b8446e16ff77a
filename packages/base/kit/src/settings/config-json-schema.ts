/** Describes the settings as a JSON Schema. */
import type { ConfigSchema, Setting } from './config.ts'
import { durationPattern, sizePattern } from './units.ts'

/** The JSON Schema (2020-12) of a configuration file, for editors. */
export function configJsonSchema(schema: ConfigSchema): object {
  const root: JsonGroup = { type: 'object', additionalProperties: false, properties: {} }
  root.properties['$schema'] = { type: 'string' }
  for (const [key, setting] of Object.entries(schema)) {
    const names = key.split('.')
    const last = names.pop()!
    let group = root
    for (const name of names) {
      group.properties[name] ??= { type: 'object', additionalProperties: false, properties: {} }
      group = group.properties[name] as JsonGroup
    }
    group.properties[last] = describeValue(setting)
  }
  return { $schema: 'https://json-schema.org/draft/2020-12/schema', ...root }
}

interface JsonGroup {
  readonly type: 'object'
  readonly additionalProperties: false
  readonly properties: Record<string, object>
}

function describeValue(setting: Setting): object {
  const { summary: description, type } = setting
  if (type === 'secret') return { type: 'string', description }
  const annotations = { description, default: setting.default }
  switch (type) {
    case 'json':
      return annotations
    case 'urls':
      return { type: 'string', ...annotations }
    case 'string':
    case 'boolean':
      return { type, ...annotations }
    case 'integer':
      return { type: 'integer', minimum: 0, ...annotations }
    case 'port':
      return { type: 'integer', minimum: 0, maximum: 65_535, ...annotations }
    case 'durationMs':
      return {
        type: ['integer', 'string'],
        pattern: setting.allowsForever ? `^forever$|${durationPattern}` : durationPattern,
        ...annotations,
      }
    case 'sizeBytes':
      return { type: ['integer', 'string'], pattern: sizePattern, ...annotations }
  }
}
