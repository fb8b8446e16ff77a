/** Turns an entry into one line, in which no value can end its field or reach a terminal raw. */
import { isPlainJsonText, printable } from '@settee/kit/internal'
import type { AccessLogField, AccessLogFormat } from '../config/model.ts'
import type { LogEntry } from './entry.ts'
import {
  compileField,
  compileJsonField,
  isOwnField,
  type FieldReader,
  type Value,
} from './fields.ts'

type Render = (values: readonly Value[], maxValueLength: number) => string

/** In characters, before escaping. */
const longestValue = 2000
/** A pipe on Linux takes a write of this size whole, whoever else writes to it. */
export const maxLineBytes = 4096

export function fieldsOf(format: AccessLogFormat): readonly AccessLogField[] {
  return format.kind === 'text' ? format.fields : format.entries.map(([, field]) => field)
}

/** The line ends with a line feed. Its longest values are shortened until it fits. */
export function compileFormat(format: AccessLogFormat): (entry: LogEntry) => string {
  const readers = fieldsOf(format).map(format.kind === 'text' ? compileField : compileJsonField)
  const render = format.kind === 'text' ? compileText(format) : compileJson(format)
  return (entry) => {
    const values = readers.map((read) => readSafely(read, entry))
    for (let length = longestValue; ; length >>= 1) {
      const line = render(values, length)
      if (length === 0 || Buffer.byteLength(line) <= maxLineBytes) return line
    }
  }
}

/** A malformed request may have headers that cannot be decoded. It still gets its line. */
function readSafely(read: FieldReader, entry: LogEntry): Value {
  try {
    const value = read(entry)
    return value === '' ? undefined : value
  } catch {
    return undefined
  }
}

function shorten(text: string, maxLength: number): string {
  return text.length > maxLength ? `${text.slice(0, maxLength)}...` : text
}

function compileJson({ entries }: AccessLogFormat & { kind: 'json' }): Render {
  const keys = entries.map(([key], at) => `${at === 0 ? '{' : ','}${quoteJson(key)}:`)
  return (values, maxValueLength) => {
    let line = ''
    for (const [at, value = null] of values.entries())
      line +=
        keys[at]! + (typeof value === 'string' ? quoteJson(shorten(value, maxValueLength)) : value)
    return `${line}}\n`
  }
}

function quoteJson(text: string): string {
  return isPlainJsonText(text) ? `"${text}"` : printable(JSON.stringify(text))
}

function compileText({ texts, fields }: AccessLogFormat & { kind: 'text' }): Render {
  const neighbours = fields.map((_, at) => (texts[at]!.at(-1) ?? '') + (texts[at + 1]![0] ?? ''))
  const separators = neighbours.join('').replaceAll(/[^!-~]|[a-z\d]/gi, '')
  const unsafe = `[^ -~]|["\\\\${separators.replaceAll(/./g, escapeCharacter)}]|^-$`
  const patterns = fields.map((field, at) => {
    if (isOwnField(field)) return undefined
    return new RegExp(neighbours[at] === '""' ? unsafe : `${unsafe}| `, 'g')
  })
  return (values, maxValueLength) => {
    let line = texts[0]!
    for (const [at, value] of values.entries()) {
      const pattern = patterns[at]
      if (typeof value !== 'string' || pattern === undefined) line += value ?? '-'
      else line += shorten(value, maxValueLength).replace(pattern, escapeCharacter)
      line += texts[at + 1]!
    }
    return `${line}\n`
  }
}

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0)
  const digits = code.toString(16)
  return code > 0xff ? `\\u${digits.padStart(4, '0')}` : `\\x${digits.padStart(2, '0')}`
}
