/**
 * Carries the values `.` and `..` of a path field. Every URL parser removes such a segment, even if
 * it is percent-encoded. So the path gets a placeholder, and the value goes into the query:
 * `/sagas/deliver/(query)?id=..`. The browser imports this file too.
 */

const placeholder = '(query)'

function isDotSegment(value: unknown): value is string {
  return value === '.' || value === '..'
}

/** Returns the values for the path, and those that the query must carry instead. */
export function splitPathFields(
  pattern: string,
  fields: Readonly<Record<string, unknown>>,
): { readonly path: Record<string, unknown>; readonly query: Record<string, string> } {
  const path: Record<string, unknown> = {}
  const query: Record<string, string> = {}
  for (const [name] of pattern.matchAll(/(?<=:)\w+/g)) {
    const value = fields[name]
    if (isDotSegment(value)) query[name] = value
    path[name] = isDotSegment(value) ? placeholder : value
  }
  return { path, query }
}

/** Returns the path fields of a request, with each placeholder replaced by its value. */
export function readPathFields(
  path: Readonly<Record<string, string | undefined>>,
  query: Readonly<Record<string, string | undefined>>,
): Record<string, string | undefined> {
  const entries = Object.entries(path).map(([name, value]) => {
    const carried = query[name]
    return [name, value === placeholder && isDotSegment(carried) ? carried : value] as const
  })
  return Object.fromEntries(entries)
}
