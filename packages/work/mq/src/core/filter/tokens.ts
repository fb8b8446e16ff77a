/** Splits a SQL92 filter into tokens, by the lexical rules of RocketMQ. */
import { mqError } from '../../errors.ts'

export interface Token {
  readonly kind: 'name' | 'text' | 'integer' | 'decimal' | 'symbol' | 'end'
  /** A keyword is a symbol in upper case. A text has no quotes. */
  readonly value: string
  /** Counted in characters from 1. */
  readonly position: number
}

const keywords = new Set(
  'NOT AND OR BETWEEN IN TRUE FALSE NULL IS CONTAINS STARTSWITH ENDSWITH'.split(' '),
)
const blank = /[ \t\n\r\f]+|--[^\n\r]*|\/\*[^]*?\*\//y
const patterns = [
  ['decimal', /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+/iy],
  ['integer', /0|[1-9]\d*l?/iy],
  ['text', /'(?:[^']|'')*'(?!')/y],
  ['name', /[a-z_$][\w$]*/iy],
  ['symbol', /<>|[<>]=?|[=(),+-]/y],
] as const

const adviceByCharacter: Readonly<Record<string, string>> = {
  "'": 'the string has no closing quote',
  '"': 'write strings in single quotes',
  '!': 'write <> for "not equal", and NOT for a negation',
  '&': 'write AND',
  '|': 'write OR',
  '.': 'a property name may contain only letters, digits, _ and $',
}

/** The last token has the kind `end`. Throws SETTEE_MQ_BAD_FILTER. */
export function splitTokens(expression: string): Token[] {
  const tokens: Token[] = []
  for (let at = 0; at < expression.length;) {
    blank.lastIndex = at
    if (blank.test(expression)) {
      at = blank.lastIndex
      continue
    }
    const [kind, source] = matchAt(expression, at)
    tokens.push(createToken(kind, source, at + 1))
    at += source.length
  }
  tokens.push({ kind: 'end', value: '', position: expression.length + 1 })
  return tokens
}

export function badFilter(position: number, problem: string): Error {
  return mqError(
    'SETTEE_MQ_BAD_FILTER',
    `the filter is invalid at position ${position}: ${problem}`,
    { details: { field: 'filter', position } },
  )
}

function matchAt(expression: string, at: number): [Token['kind'], string] {
  for (const [kind, pattern] of patterns) {
    pattern.lastIndex = at
    const match = pattern.exec(expression)
    if (match !== null) return [kind, match[0]]
  }
  const character = String.fromCodePoint(expression.codePointAt(at)!)
  const advice = adviceByCharacter[character] ?? 'it is allowed only in a string'
  throw badFilter(at + 1, `unexpected character ${JSON.stringify(character)}; ${advice}`)
}

function createToken(kind: Token['kind'], source: string, position: number): Token {
  if (kind === 'text') {
    // A lone surrogate would be read back from disk as a different character.
    if (!source.isWellFormed()) throw badFilter(position, 'the string is not valid Unicode')
    return { kind, value: source.slice(1, -1).replaceAll("''", "'"), position }
  }
  if (kind === 'name' && keywords.has(source.toUpperCase()))
    return { kind: 'symbol', value: source.toUpperCase(), position }
  return { kind, value: source, position }
}
