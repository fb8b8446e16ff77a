/** Parses the JSON object in a branch's applicationData. */
import { maxSmallContextLength } from './large-context.ts'

type Fields = Readonly<Record<string, unknown>>

// Several steps read the same text one after the other, and so do the branches of one statement.
let lastText = ''
let lastFields: Fields = {}

/** Returns no fields for invalid JSON. Callers share the result, and must not change it. */
export function parseFields(text: string): Fields {
  if (text === lastText) return lastFields
  if (text.length > maxSmallContextLength) return parse(text)
  lastText = text
  return (lastFields = parse(text))
}

function parse(text: string): Fields {
  try {
    const value = text === '' ? null : (JSON.parse(text) as Fields | null)
    return typeof value === 'object' && value !== null ? value : {}
  } catch {
    return {}
  }
}
