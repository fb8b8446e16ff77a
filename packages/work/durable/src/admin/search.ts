/** Reads attributes and error codes from the requests of operators, and shows them. */
import { hideSecretsOf } from '@settee/kit/internal'
import {
  readAttributes,
  withAttributes,
  type Attributes,
} from '@settee/scheduler/internal/histories'
import { readAttributeFilter } from '../protocol/attributes.ts'
import type { Kind } from '../server/kind.ts'
import type { Monitor } from '../server/monitor.ts'
import { hasEnded, withHistory } from './lookup.ts'
import type { Row } from './open-rows.ts'
import { parseJsonOption } from './parse-json.ts'

/** Reads `NAME=VALUE,NAME=VALUE`, or an object in JSON. */
function parseAttributes(kind: Kind, text: string | undefined): Attributes | undefined {
  if (text === undefined) return undefined
  const given = text.startsWith('{')
    ? parseJsonOption(kind, 'list of attributes', text)
    : parsePairs(kind, text)
  const attributes = readAttributeFilter(given, (message) => kind.badOption(message))
  // A filter that a script has left empty must not select everything.
  if (attributes === undefined) throw kind.badOption('give at least one attribute')
  return attributes
}

/** The filter of a list. A text without a name selects by the value of any attribute. */
export function parseAttributeFilter(
  kind: Kind,
  text: string | undefined,
): { readonly attributes?: Attributes | undefined; readonly attributeValue?: string } {
  const attributeValue = text?.trim()
  return attributeValue && !/[={]/.test(attributeValue)
    ? { attributeValue }
    : { attributes: parseAttributes(kind, text) }
}

function parsePairs(kind: Kind, text: string): object {
  const pairs = text.split(',').map((pair) => {
    const at = pair.indexOf('=')
    if (at > 0) return [pair.slice(0, at).trim(), pair.slice(at + 1).trim()] as const
    throw kind.badOption(
      'write attributes as NAME=VALUE,NAME=VALUE, or in JSON if a value has a comma',
    )
  })
  if (new Map(pairs).size < pairs.length) throw kind.badOption('an attribute is given twice')
  return Object.fromEntries(pairs)
}

/** Returns the headers for a start by an operator. */
export function parseStartHeaders(monitor: Monitor, attributes: string | undefined): string {
  return withAttributes('', parseAttributes(monitor.kind, attributes))
}

/** Work without a summary has the code only in its history, which may be evicted. */
export async function findErrorCode(monitor: Monitor, row: Row): Promise<string | undefined> {
  const firing = row.summary === '' ? await withHistory(monitor, row) : undefined
  return monitor.kind.errorCodeOf(firing ? { ...row, firing } : row)
}

/** For operators, so secrets are masked. */
export function searchViewOf(
  kind: Kind,
  row: Row,
): { attributes?: Attributes; errorCode?: string; isPaused?: boolean } {
  const errorCode = kind.errorCodeOf(row)
  const entries = Object.entries(readAttributes(row.trace) ?? {})
  const masked = entries.map(([name, value]) => [name, hideSecretsOf(name, value)] as const)
  return {
    ...(masked.length > 0 && { attributes: Object.fromEntries(masked) }),
    ...(errorCode !== undefined && { errorCode }),
    ...(row.job.isPaused && !hasEnded(row) && { isPaused: true }),
  }
}
