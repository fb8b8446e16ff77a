/** Reads the JSON objects in the bodies of the state and lock routes. */
import type { Ignore } from '../api/request-metadata.ts'
import { badRequest } from '../errors.ts'
import { splitJsonArray, splitJsonObject } from '../protocol/json.ts'

/** As in Dapr, names match in any case, and null counts as missing. Unknown names are ignored. */
export class Fields {
  readonly #texts = new Map<string, string>()

  /** @param json valid JSON. */
  constructor(json: string | undefined, names: readonly string[], ignore: Ignore) {
    for (const [sentName, text] of split(json, `an object with ${names.join(', ')}`)) {
      const plainName = sentName.replaceAll('_', '').toLowerCase()
      const name = names.find((one) => one.toLowerCase() === plainName)
      if (name === undefined) ignore('field', sentName)
      else if (text !== 'null') this.#texts.set(name, text)
    }
  }

  json(name: string): string | undefined {
    return this.#texts.get(name)
  }

  text(name: string): string {
    return toText(name, this.json(name) ?? '""')
  }

  number(name: string): number | undefined {
    return this.json(name) === undefined ? undefined : Number(this.text(name) || Number.NaN)
  }

  metadata(): Record<string, string> {
    const fields = [...split(this.json('metadata'), 'an object as metadata')]
    return Object.fromEntries(fields.map(([name, json]) => [name, toText(name, json)]))
  }
}

/** Returns the JSON text of each element. */
export function readList(name: string, json: string | undefined): readonly string[] {
  const elements = splitJsonArray(json ?? '[]')
  if (elements === undefined) throw badRequest(`${name} must be an array`)
  return elements
}

/** A number is taken with its digits. */
export function toText(name: string, json: string): string {
  if (json.startsWith('"')) return JSON.parse(json) as string
  if (/^[-\d]/.test(json)) return json
  throw badRequest(`${JSON.stringify(name.slice(0, 100))} must be a string`)
}

function split(json: string | undefined, expected: string): Map<string, string> {
  const fields = splitJsonObject(json ?? '{}')
  if (fields === undefined) throw badRequest(`the body must have ${expected}`)
  return fields
}
