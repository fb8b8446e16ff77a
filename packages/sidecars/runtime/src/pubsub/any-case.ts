/** Reads JSON as Dapr does, which ignores the case of the names of fields. */
import { isFields } from '@settee/kit/internal'

/** Returns undefined if `value` is no object, or lacks the field. */
export function readAnyCase(value: unknown, name: string): unknown {
  const entries = isFields(value) ? Object.entries(value) : []
  return entries.findLast(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]
}

/** Spells the keys of an object as in `names`, and leaves out null. Other values stay as they are. */
export function respell(value: unknown, names: readonly string[]): unknown {
  if (!isFields(value)) return value
  const spell = (key: string): string =>
    names.find((name) => name.toLowerCase() === key.toLowerCase()) ?? key
  const entries = Object.entries(value).filter(([, item]) => item !== null)
  return Object.fromEntries(entries.map(([key, item]) => [spell(key), item]))
}
