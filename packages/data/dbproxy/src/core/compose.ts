/**
 * Builds a statement from ranges of the client's text and generated SQL. A syntax tree is never
 * printed.
 */
import { countBefore } from '@settee/kit/internal'
import type { Outline } from './outline.ts'
import type { Range } from './ranges.ts'

export interface Sql {
  readonly text: string
  readonly values: readonly unknown[]
}

/** An object with a `value` adds a parameter (PostgreSQL only). */
export type Piece = string | Range | { readonly value: string } | readonly Piece[]

/**
 * Joins the pieces into a statement, keeping parameters as parameters. PostgreSQL's parameters are
 * renumbered, because the server rejects a statement that skips a number. MySQL's parameters are
 * positional, so each `?` in the result adds its value to the list.
 */
export function compose(source: Sql, outline: Outline, root: Piece): Sql {
  const parameters = source.values.length === 0 ? [] : outline.parameters()
  const numbers = new Map<unknown, number>()
  const values: unknown[] = []
  const write = (piece: Piece): string => {
    if (typeof piece === 'string') return piece
    if ('value' in piece) {
      if (!numbers.has(piece)) numbers.set(piece, values.push(piece.value))
      return `$${numbers.get(piece)}`
    }
    if (!('start' in piece)) return piece.map(write).join('')
    let text = ''
    let copiedUntil = piece.start
    for (
      let position = firstFrom(parameters, copiedUntil);
      position < parameters.length;
      position++
    ) {
      const { start, end, index } = parameters[position]!
      if (start >= piece.end) break
      const isQuestionMark = source.text[start] === '?'
      if (isQuestionMark || !numbers.has(index))
        numbers.set(index, values.push(source.values[index]))
      text +=
        source.text.slice(copiedUntil, start) + (isQuestionMark ? '?' : `$${numbers.get(index)}`)
      copiedUntil = end
    }
    return text + source.text.slice(copiedUntil, piece.end)
  }
  return { text: write(root), values }
}

/**
 * Returns the items that begin inside `outer`.
 * @param sorted the items, in the order of the text.
 */
export function allWithin<Part extends Pick<Range, 'start'>>(
  sorted: readonly Part[],
  outer: Range,
): Part[] {
  return sorted.slice(firstFrom(sorted, outer.start), firstFrom(sorted, outer.end))
}

/** The index of the first of these sorted ranges that begins at `start` or later. */
export function firstFrom(ranges: readonly Pick<Range, 'start'>[], start: number): number {
  return countBefore(ranges, (range) => range.start < start)
}

export function commas(pieces: readonly Piece[]): Piece {
  return pieces.map((piece, index) => (index === 0 ? piece : [', ', piece]))
}

/** Returns the range with the edits applied. The edits must not overlap. */
export function replace(root: Range, edits: readonly (readonly [Range, Piece])[]): Piece {
  const pieces: Piece[] = []
  let start = root.start
  for (const [range, piece] of edits.toSorted(([one], [other]) => one.start - other.start)) {
    pieces.push({ start, end: range.start }, piece)
    start = range.end
  }
  return [pieces, { start, end: root.end }]
}

export function isWithin(inner: Pick<Range, 'start'>, outer: Range): boolean {
  return inner.start >= outer.start && inner.start < outer.end
}
