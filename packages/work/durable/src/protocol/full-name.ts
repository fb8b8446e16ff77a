/** Operators name one version of a saga or workflow as `NAME@VERSION`, and all as `NAME`. */

export interface FullName {
  readonly name: string
  readonly version: string | undefined
}

export function parseFullName(text: string): FullName {
  const at = text.indexOf('@')
  if (at < 0) return { name: text, version: undefined }
  return { name: text.slice(0, at), version: text.slice(at + 1) }
}

/** An empty filter selects everything. */
export function matchesName(filter: string, { name, version }: FullName): boolean {
  return filter === '' || filter === name || filter === `${name}@${version}`
}
