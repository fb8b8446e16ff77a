/**
 * Makes idempotency keys valid in an HTTP header. Releases up to 0.3.0 put names and ids into keys
 * unchanged, and work must never change its key. So only work with a stored mark uses these forms.
 */
import { hash } from 'node:crypto'

const invalidCharacters = /[^\t -~\x80-\xff]+/g

export function fitsHeader(text: string): boolean {
  return text.search(invalidCharacters) < 0
}

/**
 * Returns a valid text unchanged. Percent-encoding could give the key of another name, and would
 * make Chinese nine times as long. @format
 */
export function toHeaderKey(text: string): string {
  if (fitsHeader(text)) return text
  return `${text.replaceAll(invalidCharacters, '_')}~${hash('sha256', text, 'base64url').slice(0, 22)}`
}

/** A worker needs the name back, so it is percent-encoded. No job has a `%` in its name. @format */
export function escapeJobName(name: string): string {
  return name.replaceAll(invalidCharacters, encodeURIComponent)
}

export function unescapeJobName(sent: string): string {
  return sent.includes('%') ? decodeURIComponent(sent) : sent
}
