/** The one reader of environment variables; docs/reference/configuration/files.md has the rules. */

/** Variables by name, such as `ctx.env`. */
export type Variables = Readonly<Record<string, string | undefined>>

/**
 * Returns the text of a variable without what its source has added: the line end of `echo` or of an
 * environment file with CRLF, and a file's byte order mark. An empty variable counts as not set,
 * because `${NAME}` expands to the empty string when NAME is unset.
 */
export function readVariable(name: string, variables: Variables = process.env): string | undefined {
  const text = variables[name] ?? ''
  if (text.trim() === '') return undefined
  let end = text.length
  while (text[end - 1] === '\n' || text[end - 1] === '\r') end--
  return text.slice(text.startsWith('\ufeff') ? 1 : 0, end)
}
