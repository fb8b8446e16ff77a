/** Validates a received event with the schema of the wait that would consume it. */
import { readValue, writeValue } from '@settee/bolt/internal'
import { checkQuietly, type StandardSchema } from '@settee/kit/internal'
import type { Checked } from '@settee/kit/internal'
import { maxEntryBytes } from '@settee/scheduler/internal/durable'

type Container = Record<PropertyKey, unknown>

/** Room for the other fields of the log entry that stores the data. */
const entryOverheadBytes = 4096

/**
 * Returns the output of the schema, or a problem that quotes no value. Never rejects.
 * @param isJson whether an operator typed the data. JSON has no bigint and no Date, so an integer
 *   or a UTC time that the schema refuses is tried again as one.
 */
export async function checkEventData(
  schema: StandardSchema<unknown>,
  data: unknown,
  isJson: boolean,
  maxBytes: number = maxEntryBytes,
): Promise<Checked<unknown>> {
  try {
    const checked = await checkQuietly(schema, isJson ? await retype(schema, data) : data, 'value')
    if (checked.problem !== undefined || checked.value === undefined) return checked
    const text = writeValue(checked.value)!
    if (Buffer.byteLength(text) + entryOverheadBytes > maxBytes)
      return { problem: 'the output of the schema is too large to be stored' }
    // Return the value as it would be read after a restart.
    return { value: readValue(text) }
  } catch {
    // The error's message is omitted, because it may quote the data.
    return { problem: 'the schema threw an error, or its output cannot be stored' }
  }
}

async function retype(schema: StandardSchema<unknown>, data: unknown): Promise<unknown> {
  const root: Container = { data }
  const { issues = [] } = await schema['~standard'].validate(data)
  for (const { path } of issues) {
    const keys = ['data', ...(Array.isArray(path) ? path.map(keyOf) : [])]
    const key = keys.pop()!
    const parent = keys.reduce<unknown>((one, name) => (one as Container | null)?.[name], root)
    if (typeof parent === 'object' && parent !== null && Object.hasOwn(parent, key))
      (parent as Container)[key] = toBigintOrDate((parent as Container)[key])
  }
  return root['data']
}

/** A segment of a path is a key, or an object with the property `key`. */
function keyOf(segment: PropertyKey | { readonly key: PropertyKey }): PropertyKey {
  return typeof segment === 'object' ? segment.key : segment
}

function toBigintOrDate(value: unknown): unknown {
  if (Number.isSafeInteger(value)) return BigInt(value as number)
  if (typeof value !== 'string') return value
  // The comparison refuses times without a zone, and days that the month does not have.
  const date = new Date(value)
  return date.toJSON() === value.replace(/(:\d\d)Z$/, '$1.000Z') ? date : value
}
