/** Finds the parts of an INSERT or UPDATE in its tokens. */
import type { Assignment, Insert, UpdateParts } from '../core/outline.ts'
import type { Range } from '../core/ranges.ts'
import type { Fields, Text } from './tree.ts'

/**
 * Returns the index of the first matching token at or after `firstToken` that is outside of all
 * parentheses.
 */
function findToken(
  text: Text,
  firstToken: number,
  matches: (keyword: string, at: number) => boolean,
): number {
  const { tokens } = text
  let at = firstToken
  while (at < tokens.length && !(tokens[at]!.depth === 0 && matches(text.wordAt(at), at))) at++
  return at
}

/** The token after a name that may have a schema. */
function endOfName(text: Text, firstToken: number): number {
  return text.tokens[firstToken + 1]?.text === '.'
    ? endOfName(text, firstToken + 2)
    : firstToken + 1
}

function headOf(text: Text, verb: string, name: number): Range {
  const at = text.tokens.findLastIndex((_, index) => index < name && text.wordAt(index) === verb)
  return { start: 0, end: text.tokens[at]!.start }
}

/** @param columnsClose the token that closes the list of columns. */
export function insertPartsOf(
  text: Text,
  relation: Fields,
  columnsClose: number | undefined,
): Pick<Insert, 'target' | 'head' | 'source' | 'hasReturning'> {
  const name = text.indexOf(relation)
  const nameEnd = endOfName(text, name)
  let firstToken =
    columnsClose === undefined ? nameEnd + ('alias' in relation ? 2 : 0) : columnsClose + 1
  if (text.wordAt(firstToken) === 'OVERRIDING') firstToken += 3
  const end = findToken(
    text,
    firstToken,
    (keyword, at) =>
      keyword === 'RETURNING' || (keyword === 'ON' && text.wordAt(at + 1) === 'CONFLICT'),
  )
  const head = headOf(text, 'INSERT', name)
  const hasReturning =
    findToken(text, end, (keyword) => keyword === 'RETURNING') < text.tokens.length
  return {
    target: text.range(name, nameEnd),
    head,
    source: text.range(firstToken, end),
    hasReturning,
  }
}

export function updatePartsOf(
  text: Text,
  relation: Fields,
  assignments: readonly Assignment[],
): UpdateParts {
  const name = text.indexOf(relation)
  const nameEnd = endOfName(text, name)
  const set = findToken(text, nameEnd, (keyword) => keyword === 'SET')
  const end = findToken(text, set, (keyword) => keyword === 'RETURNING')
  const where = findToken(text, set, (keyword, at) => keyword === 'WHERE' || at === end)
  const from = findToken(
    text,
    set,
    (keyword, at) => (keyword === 'FROM' && text.wordAt(at - 1) !== 'DISTINCT') || at === where,
  )
  const values = new Map<number, Range>()
  for (const [firstToken, last] of text.split(set + 1, from)) {
    if (text.tokens[firstToken + 1]!.text === '=')
      values.set(text.tokens[firstToken]!.start, text.range(firstToken + 2, last))
  }
  const head = headOf(text, 'UPDATE', name)
  const targetRange = { start: head.end + 'UPDATE'.length, end: text.tokens[set - 1]!.end }
  return {
    head,
    tables: from < where ? [targetRange, text.range(from + 1, where)] : [targetRange],
    names: [text.range(name, nameEnd)],
    where: where < end ? text.range(where, end) : undefined,
    values: assignments.map(({ start }) => values.get(start)),
    isIgnore: false,
    hasReturning: end < text.tokens.length,
  }
}
