/** Checks the attributes that users give, and converts their values to text. */
import { attributeNamePattern, type Attributes } from '@settee/scheduler/internal/histories'

/** It is stored and compared as text, so `42`, `42n` and `'42'` are equal. */
type AttributeValue = string | number | bigint | boolean

/**
 * Up to 16 searchable values of up to 256 characters, by name. They are stored as text. A name with
 * the value undefined has no attribute afterwards.
 */
export type AttributeValues = Readonly<Record<string, AttributeValue | undefined>>
export type AttributeFilter = Readonly<Record<string, AttributeValue>>
export type AttributeChanges = Readonly<Record<string, string | undefined>>

type Refuse = (message: string) => Error

const maxCount = 16
const maxValueLength = 256
const maxJsonLength = 4096

/** The errors of this file omit the values, because incidents and the change log are not erased. */
export function readAttributeChanges(given: unknown, refuse: Refuse): AttributeChanges {
  if (Object.prototype.toString.call(given) !== '[object Object]')
    throw refuse("attributes must be an object, such as { customer: 'ada' }")
  return Object.fromEntries(
    Object.entries(given as object).map(([name, value]: [string, unknown]) => {
      if (attributeNamePattern.test(name))
        return [name, value === undefined ? value : toText(name, value, refuse)]
      throw refuse(
        `the name of an attribute must be a letter and up to 63 letters, digits or _ . -, not ${JSON.stringify(name.slice(0, 70))}`,
      )
    }),
  )
}

function toText(name: string, value: unknown, refuse: Refuse): string {
  if (!['string', 'number', 'bigint', 'boolean'].includes(typeof value))
    throw refuse(`attribute "${name}" must be a string, a number, a bigint or a boolean`)
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    throw refuse(`attribute "${name}" is not an exact number; pass a bigint or a string`)
  const text = String(value)
  if (text.length <= maxValueLength) return text
  throw refuse(`attribute "${name}" has ${text.length} characters, and may have ${maxValueLength}`)
}

/** Returns undefined if no attribute is left. */
export function mergeAttributes(
  current: Attributes | undefined,
  changes: AttributeChanges,
  refuse: Refuse,
): Attributes | undefined {
  const entries = Object.entries({ ...current, ...changes }).filter(
    ([, text]) => text !== undefined,
  )
  if (entries.length > maxCount)
    throw refuse(`there are ${entries.length} attributes, and the limit is ${maxCount}`)
  const merged = Object.fromEntries(entries) as Attributes
  if (JSON.stringify(merged).length > maxJsonLength)
    throw refuse(`the attributes together exceed ${maxJsonLength} characters of JSON`)
  return entries.length === 0 ? undefined : merged
}

export function readStartAttributes(given: unknown, refuse: Refuse): Attributes | undefined {
  if (given === undefined) return undefined
  return mergeAttributes(undefined, readAttributeChanges(given, refuse), refuse)
}

/** A value that the caller has left undefined must not select the work of all customers. */
export function readAttributeFilter(given: unknown, refuse: Refuse): Attributes | undefined {
  const filter = readStartAttributes(given, refuse)
  const missing = Object.entries(given ?? {}).find(([, value]) => value === undefined)
  if (missing === undefined) return filter
  throw refuse(`the filter has no value for attribute "${missing[0]}"`)
}
