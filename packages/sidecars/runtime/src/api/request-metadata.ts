/** What happens to metadata and fields of a request that Settee does not know. */
import { badRequest } from '../errors.ts'

/** Refuses any metadata, because the caller would expect an effect, such as an older version. */
export function refuseMetadata(metadata: Readonly<Record<string, string>>, what: string): void {
  const [name] = Object.keys(metadata)
  if (name === undefined) return
  throw badRequest(
    `${what} does not support the metadata ${JSON.stringify(name.slice(0, 200))}; remove it`,
  )
}

/** More names are ignored without a warning, because callers choose them. */
const maxWarningCount = 100

/** Returns a function that warns once of each part of a request that is ignored, as in Dapr. */
export function createIgnorer(
  warn: (message: string) => void,
  what: string,
): (kind: 'field' | 'metadata', name: string) => void {
  const seen = new Set<string>()
  return (kind, name) => {
    const part = `${kind} ${JSON.stringify(name.slice(0, 100))}`
    if (seen.has(part) || seen.size >= maxWarningCount) return
    seen.add(part)
    warn(`the ${part} has no effect in this request to ${what}, and is ignored`)
  }
}

export type Ignore = ReturnType<typeof createIgnorer>
