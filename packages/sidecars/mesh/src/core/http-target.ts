/** Reads HTTP paths and hosts so that a route and an upstream cannot take them differently. */

const authority = /^(?:[\w.~-]*|\[[\da-f:.]+\])(?::\d{0,5})?$/i
const unusualPath = /[%\\;]|\/[./]/
const escapeOrHighByte = /[%\x80-\xff]/
const delimiterEscape = /%(?:2f|5c|3b|25)/i
const dotSegment = /\/\.\.?(?:\/|$)/

export function isAuthority(text: string): boolean {
  return authority.test(text)
}

/** Splits an HTTP target, also one in absolute form. The query keeps its question mark. */
export function splitTarget(target: string): [path: string, query: string] {
  const [, path = '', query = ''] = /^(?:[a-z]+:\/\/[^/?]*)?([^?]*)(.*)$/is.exec(target)!
  return [path, query]
}

/** Returns the host in lower case, without the port and without a final dot. */
export function hostOf(text: string): string {
  return text.toLowerCase().replace(/\.?(?::\d*)?$/, '')
}

/**
 * Decodes the characters that never need an escape, and escapes bytes beyond ASCII. Neither changes
 * the meaning of the path (RFC 3986). Routes and filters see the result; the upstream does not.
 */
export function normalizePath(path: string): string {
  if (!escapeOrHighByte.test(path)) return path
  return path
    .replace(/%(?:[46][1-9a-f]|[57][\da]|3\d|2[de]|5f|7e)/gi, decodeURIComponent)
    .replace(/[\x80-\xff]/g, escapeByte)
}

/** Percent-encodes a path from the configuration. The escapes that it already has stay. */
export function encodePath(text: string): string {
  return text.replace(/[^!-~]+|#|%(?![\da-f]{2})/gi, (part) =>
    encodeURIComponent(part.toWellFormed()),
  )
}

/**
 * Returns the bytes that a path stands for, one character each, so that all its spellings are equal.
 * The escapes of "/", "\", ";" and "%" stay, because those characters have another meaning.
 */
export function decodePath(path: string): string {
  if (!path.includes('%')) return path
  return path.replace(/%[\da-f]{2}/gi, (escape) =>
    delimiterEscape.test(escape)
      ? escape.toUpperCase()
      : String.fromCharCode(Number.parseInt(escape.slice(1), 16)),
  )
}

function escapeByte(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase()}`
}

/**
 * Returns a normalized path as the most lenient server reads it: `%2F` and backslashes separate
 * segments, and empty segments and `;parameters` are ignored. Returns undefined if that gives a
 * segment "." or "..", or if an escape is invalid or stands for NUL.
 */
export function readPathLeniently(path: string): string | undefined {
  if (!unusualPath.test(path)) return path
  if (/%(?![\da-f]{2})|%00/i.test(path)) return undefined
  const lenient = path
    .replace(/%2f|%5c|\\/gi, '/')
    .replace(/(?:;|%3b)[^/]*/gi, '')
    .replace(/\/{2,}/g, '/')
    .replace(/%[\da-f]{2}/gi, (escape) => escape.toUpperCase())
  return dotSegment.test(lenient) ? undefined : lenient
}

/**
 * Replaces any spelling of `prefix`, and keeps the rest of `path` as it was sent. Returns undefined if
 * the result has a dot segment, as "/api../x" has if "/api" becomes "/v1/".
 */
export function replacePrefix(
  path: string,
  prefix: string,
  replacement: string,
): string | undefined {
  const rest =
    removePrefix(path, prefix) ?? removePrefix(readPathLeniently(normalizePath(path)) ?? '', prefix)
  if (rest === undefined) return undefined
  const start = encodePath(replacement)
  const joined = start + (start.endsWith('/') ? rest.replace(/^\/+/, '') : rest)
  const result = joined.startsWith('/') ? joined : `/${joined}`
  return readPathLeniently(normalizePath(result)) === undefined ? undefined : result
}

function removePrefix(path: string, prefix: string): string | undefined {
  if (path.startsWith(prefix) && !escapeOrHighByte.test(prefix)) return path.slice(prefix.length)
  const wanted = decodePath(encodePath(prefix))
  if (!decodePath(path).startsWith(wanted)) return undefined
  let position = 0
  for (let length = 0; length < wanted.length;) {
    const unit = path.slice(position, position + (path[position] === '%' ? 3 : 1))
    position += unit.length
    length += decodePath(unit).length
  }
  return path.slice(position)
}
