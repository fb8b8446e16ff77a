/**
 * PostgreSQL's syntax tree as plain records. Nodes have a start offset in bytes but no end, so
 * ranges come from the tokens, which are scanned on demand.
 */
import { countBefore } from '@settee/kit/internal'
import type { PostgresGrammar, SqlText, Token } from '@settee/sql/internal/postgres'
import type { Range } from '../core/ranges.ts'

export type Fields = Readonly<Record<string, unknown>>

export function field(node: unknown, ...path: readonly string[]): Fields | undefined {
  return path.reduce((at, name) => at?.[name] as Fields | undefined, node as Fields | undefined)
}

export function list(node: unknown, ...path: readonly string[]): readonly Fields[] {
  return (field(node, ...path) as readonly Fields[] | undefined) ?? []
}

export function stringAt(node: unknown, ...path: readonly string[]): string | undefined {
  return field(node, ...path) as string | undefined
}

/** The texts of a list of `String` nodes. */
export function stringsAt(node: unknown, ...path: readonly string[]): (string | undefined)[] {
  return list(node, ...path).map((one) => stringAt(one, 'String', 'sval'))
}

/**
 * Calls `visit` with the key and value of each object below `root`. Returning false skips the
 * object's children.
 */
export function walk(root: unknown, visit: (kind: string, node: Fields) => unknown): void {
  const stack = [root]
  while (stack.length > 0) {
    const next = stack.pop()
    if (typeof next !== 'object' || next === null) continue
    if (Array.isArray(next)) {
      for (let at = next.length - 1; at >= 0; at--) stack.push(next[at])
      continue
    }
    const kinds = Object.keys(next)
    for (let at = kinds.length - 1; at >= 0; at--) {
      const node = (next as Fields)[kinds[at]!]
      if (typeof node !== 'object' || node === null) continue
      if (Array.isArray(node) || visit(kinds[at]!, node as Fields) !== false) stack.push(node)
    }
  }
}

export class Text {
  readonly text: string
  readonly #grammar: PostgresGrammar
  readonly #isAscii: boolean
  #scanned: SqlText | undefined

  constructor(grammar: PostgresGrammar, text: string) {
    this.text = text
    this.#grammar = grammar
    this.#isAscii = Buffer.byteLength(text) === text.length
  }

  get scanned(): SqlText {
    return (this.#scanned ??= this.#grammar.scan(this.text))
  }

  get tokens(): readonly Token[] {
    return this.scanned.tokens
  }

  /** The index of the node's first token. */
  indexOf(node: Fields): number {
    const { tokens } = this
    const location = Number(node['location'] ?? 0)
    const index = countBefore(tokens, (token) => token.startByte < location)
    return tokens[index]?.startByte === location ? index : 0
  }

  startOf(node: Fields): number {
    if (this.#isAscii) return Math.max(0, Number(node['location'] ?? 0))
    return this.tokens[this.indexOf(node)]!.start
  }

  /**
   * The token in upper case. Empty after the last token, and for a keyword that a dot or AS turns
   * into a name.
   */
  wordAt(index: number): string {
    const [before, token] = [this.tokens[index - 1], this.tokens[index]]
    const isName = token?.isKeyword === true && /^(?:\.|as)$/i.test(before?.text ?? '')
    return token === undefined || isName ? '' : token.text.toUpperCase()
  }

  /** The token that closes the parenthesis at `open`. */
  closing(open: number): number {
    const { tokens } = this
    let index = open + 1
    while (tokens[index]!.depth > tokens[open]!.depth) index++
    return index
  }

  /** The text range of the tokens from `first` (inclusive) to `end` (exclusive). */
  range(first: number, end: number): Range {
    return { start: this.tokens[first]!.start, end: this.tokens[end - 1]!.end }
  }

  /** Splits the tokens at the commas that are not nested deeper than the first token. */
  split(first: number, end: number): [first: number, end: number][] {
    const parts: [number, number][] = []
    const { tokens } = this
    for (let start = first, index = first; index <= end && first < end; index++) {
      const token = tokens[index]
      if (index < end && (token!.text !== ',' || token!.depth > tokens[first]!.depth)) continue
      parts.push([start, index])
      start = index + 1
    }
    return parts
  }
}
