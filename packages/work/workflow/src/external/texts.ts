/**
 * The stored form of the values of external workflows. Such a value is any text, and usually JSON.
 * It is stored unchanged after a line of its own, and parsed only for operators and TypeScript.
 *
 *     j                               a result, the input of an activity, or a custom status
 *     e{"event":"paid"}               a signal
 *     +{"name":"order","nonce":"…"}   the payload of a firing
 *
 * Without a value, the text ends with that line. @format
 */
import { parseWithLongNumbers } from '@settee/kit/internal'
import { reusingPrefix } from '@settee/scheduler/internal/histories'

const externalPrefixes = { value: 'j', signal: 'e', start: reusingPrefix } as const

export interface ExternalText<Head> {
  readonly head: Head
  readonly value: string | undefined
}

/** No output of `encodeValue` starts like these texts. */
export function isExternalText(text: string): boolean {
  const [first] = text
  return (
    first === externalPrefixes.value || first === externalPrefixes.signal || first === reusingPrefix
  )
}

export function writeExternalText(
  kind: keyof typeof externalPrefixes,
  head: object | undefined,
  value: string | undefined,
): string {
  const line = externalPrefixes[kind] + (head === undefined ? '' : JSON.stringify(head))
  return value === undefined ? line : `${line}\n${value}`
}

export function readExternalText<Head extends object>(text: string): ExternalText<Partial<Head>> {
  const lineEnd = text.indexOf('\n')
  const line = text.slice(1, lineEnd < 0 ? undefined : lineEnd)
  const head = (line === '' ? {} : JSON.parse(line)) as Partial<Head>
  return { head, value: lineEnd < 0 ? undefined : text.slice(lineEnd + 1) }
}

/** Returns what `decodeValue` returns for the same kind of text of any other workflow. */
export function decodeExternalValue(text: string): unknown {
  const { head, value } = readExternalText<{ readonly name: string }>(text)
  const parsed = value === undefined || value === '' ? undefined : parseExactly(value)
  if (text.startsWith(externalPrefixes.value)) return parsed
  if (text.startsWith(externalPrefixes.signal)) return { ...head, value: parsed }
  return [{ name: head.name, ...(parsed !== undefined && { input: parsed }) }]
}

/** Returns the text itself if it is not JSON. */
function parseExactly(json: string): unknown {
  try {
    return parseWithLongNumbers(json, keepDigits)
  } catch {
    return json
  }
}

function keepDigits(source: string): number | bigint {
  const value = Number(source)
  return !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value
}
