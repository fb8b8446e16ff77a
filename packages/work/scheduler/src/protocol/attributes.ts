/**
 * The searchable attributes of a durable firing. They are one member of its trace headers, so every
 * start, message between partitions, row and snapshot carries them, and each attempt receives them.
 */

/** The attributes of a saga or workflow, by name. */
export type Attributes = Readonly<Record<string, string>>

/** Replaces all attributes of the firing that an attempt runs. */
export interface AttributeUpdate {
  /** With 0, the scheduler only checks that it can store attributes. */
  readonly token: number
  /** The `hash53` of the headers to replace, so that a delayed repeat cannot undo a later update. */
  readonly previous: number
  /** Headers that have only the attributes. */
  readonly headers: string
}

export const attributeNamePattern = /^\p{L}[\p{L}\p{N}_.-]{0,63}$/u

/** @format */
const header = 'settee-attributes'
/** Within a JSON string, the quotes would be escaped. */
const marker = `"${header}":`

export function hasAttributes(trace: string): boolean {
  return trace.includes(marker)
}

/** Never throws. A client has written the text, so whatever is not an attribute is left out. */
export function readAttributes(trace: string): Attributes | undefined {
  if (!hasAttributes(trace)) return undefined
  const entries = Object.entries(readHeaders(trace)[header] ?? {}).filter(
    ([name, value]) => typeof value === 'string' && attributeNamePattern.test(name),
  )
  return entries.length === 0 ? undefined : (Object.fromEntries(entries) as Attributes)
}

/** Returns the headers with these attributes in place of their own. */
export function withAttributes(trace: string, attributes: Attributes = {}): string {
  const isEmpty = Object.keys(attributes).length === 0
  const json = JSON.stringify({ ...readHeaders(trace), [header]: isEmpty ? undefined : attributes })
  return json === '{}' ? '' : json
}

/** Returns the headers without anything but the attributes. */
export function keepAttributes(trace: string): string {
  return hasAttributes(trace) ? withAttributes('', readAttributes(trace)) : ''
}

/** As in a worker, an unreadable trace counts as empty. */
export function readHeaders(trace: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(trace || '{}') as object) }
  } catch {
    return {}
  }
}
