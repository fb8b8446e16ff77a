/**
 * Parses responses, and also accepts the deviations that clients tolerate. It rewrites such a head in
 * the standard form, so whoever gets the head from a proxy cannot read it differently.
 */
import { badMessage, isBadMessage } from './errors.ts'
import { kindOf } from './framing.ts'
import { HeadParser } from './head-parser.ts'
import { FieldKind, type Head } from './head.ts'
import { cr, lf } from './syntax.ts'

/** Some servers send an empty line after a body. */
const maxLeadingBytes = 4
const version = 'HTTP/1.'

/** The message continues at `head.repairedEnd ?? head.end`. */
export class ResponseParser extends HeadParser {
  /** Set while an irregular section is incomplete: how much of it has no empty line. */
  #seenBytes: number | undefined

  override parseResponse(
    bytes: Buffer,
    start: number,
    end: number,
    method: string,
  ): Head | undefined {
    try {
      if (this.#seenBytes === undefined) return super.parseResponse(bytes, start, end, method)
    } catch (error) {
      if (!isBadMessage(error)) throw error
    }
    let first = start
    const stop = Math.min(end, start + maxLeadingBytes)
    while (first < stop && (bytes[first] === cr || bytes[first] === lf)) first++
    const beginning = bytes.toString('latin1', first, Math.min(end, first + version.length))
    if (!version.startsWith(beginning)) throw badMessage('the first line has no HTTP/1 version')
    const sectionEnd = this.#findEnd(bytes, first, end)
    if (sectionEnd === undefined) return undefined
    const [statusLine, ...lines] = readLines(bytes, first, sectionEnd)
    const repaired = joinLines([statusLine!, ...repairFraming(repairFields(lines))])
    return withEnd(super.parseResponse(repaired, 0, repaired.length, method), sectionEnd)
  }

  override parseTrailers(bytes: Buffer, start: number, end: number): Head | undefined {
    try {
      if (this.#seenBytes === undefined) return super.parseTrailers(bytes, start, end)
    } catch (error) {
      if (!isBadMessage(error)) throw error
    }
    const sectionEnd = this.#findEnd(bytes, start, end)
    if (sectionEnd === undefined) return undefined
    const lines = repairFields(readLines(bytes, start, sectionEnd))
    const repaired = joinLines(lines.filter((line) => kindOfLine(line) === FieldKind.endToEnd))
    return withEnd(super.parseTrailers(repaired, 0, repaired.length), sectionEnd)
  }

  /** Returns the position after the first empty line. */
  #findEnd(bytes: Buffer, start: number, end: number): number | undefined {
    const stop = Math.min(end, start + this.maxBytes)
    for (let at = start + (this.#seenBytes ?? 0); at < stop; at++) {
      if (bytes[at] !== lf) continue
      const lineStart = at > start && bytes[at - 1] === cr ? at - 1 : at
      if (lineStart > start && bytes[lineStart - 1] !== lf) continue
      this.#seenBytes = undefined
      return at + 1
    }
    this.#seenBytes = stop - start
    if (stop - start < this.maxBytes) return undefined
    throw badMessage(`the headers exceed ${this.maxBytes} bytes`, 431)
  }
}

function readLines(bytes: Buffer, start: number, end: number): string[] {
  return bytes.toString('latin1', start, end).split(/\r?\n/).slice(0, -2)
}

function joinLines(lines: readonly string[]): Buffer {
  return Buffer.from([...lines, '', ''].join('\r\n'), 'latin1')
}

function withEnd(head: Head | undefined, repairedEnd: number): Head {
  if (head === undefined) throw badMessage('the first line is incomplete')
  head.repairedEnd = repairedEnd
  return head
}

/** Joins folded lines, and removes white space before a colon. */
function repairFields(lines: readonly string[]): string[] {
  const fields: string[] = []
  for (const line of lines) {
    const isFolded = fields.length > 0 && /^[ \t]/.test(line)
    if (isFolded) fields[fields.length - 1] += line.replace(/^[ \t]+/, ' ')
    else fields.push(line.replace(/^([^ \t:]+)[ \t]+:/, '$1:'))
  }
  return fields
}

/** Removes tabs, repetitions of the same length, and the coding "identity". Contradictions stay. */
function repairFraming(fields: readonly string[]): string[] {
  const lengths = new Set<string>()
  return fields.flatMap((line) => {
    const kind = kindOfLine(line)
    if (kind !== FieldKind.contentLength && kind !== FieldKind.transferEncoding) return line
    const name = line.slice(0, line.indexOf(':'))
    const value = line.slice(name.length + 1)
    if (kind === FieldKind.transferEncoding) {
      return value.trim().toLowerCase() === 'identity' ? [] : `${name}: ${value.trim()}`
    }
    return value.split(',').flatMap((part) => {
      const length = part.trim()
      if (lengths.has(length)) return []
      lengths.add(length)
      return `${name}: ${length}`
    })
  })
}

function kindOfLine(line: string): FieldKind {
  const name = Buffer.from(line.slice(0, Math.max(line.indexOf(':'), 0)), 'latin1')
  return kindOf(name, 0, name.length)
}
