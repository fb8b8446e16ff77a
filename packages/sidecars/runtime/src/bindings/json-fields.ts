/** Reads the fields of a JSON object in any case, as Dapr does. */
import { splitJsonObject } from '../protocol/json.ts'

/** Names are given in lower case. A missing field counts as null. */
export interface JsonFields {
  text(name: string): string
  bytes(name: string): Buffer
  parse(name: string): unknown
}

/** Returns undefined if the valid JSON `json` is no object. */
export function readFields(json: string): JsonFields | undefined {
  const fields = splitJsonObject(json)
  if (fields === undefined) return undefined
  const texts = new Map(fields.entries().map(([name, value]) => [name.toLowerCase(), value]))
  const text = (name: string): string => texts.get(name) ?? 'null'
  return {
    text,
    bytes: (name) => Buffer.from(text(name)),
    parse: (name): unknown => JSON.parse(text(name)),
  }
}
