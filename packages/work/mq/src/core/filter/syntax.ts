/** The tree of a parsed filter, and the rules for the operands of each operator. */
import { badFilter, type Token } from './tokens.ts'
import { compareValues, maxInt, maxLong, negate, type Value } from './values.ts'

export type Ordering = '<' | '<=' | '>' | '>='
export type Search = 'CONTAINS' | 'STARTSWITH' | 'ENDSWITH'

/** A `signed` value is the result of a minus sign. RocketMQ does not check it like a literal. */
export type Node =
  | { readonly kind: 'literal' | 'signed'; readonly value: Value }
  | { readonly kind: 'property'; readonly name: string }
  | { readonly kind: 'not' | 'truth' | 'minus'; readonly operand: Node }
  | { readonly kind: 'AND' | 'OR'; readonly operands: readonly Node[] }
  | { readonly kind: '=' | Ordering; readonly left: Node; readonly right: Node }
  | { readonly kind: 'IN'; readonly name: string; readonly texts: ReadonlySet<string> }
  | {
      readonly kind: Search
      readonly operand: Node
      readonly text: string
      readonly isNegated: boolean
    }

export function createNumber({ kind, value: source, position }: Token): Node {
  if (kind === 'decimal') {
    const value = Number(source)
    if (value === Infinity) throw badFilter(position, 'the number is too large for a decimal')
    return { kind: 'literal', value: { type: 'double', value } }
  }
  const value = BigInt(source.replace(/l$/i, ''))
  if (value > maxLong) throw badFilter(position, `an integer may be at most ${maxLong}`)
  if (value > maxInt) return { kind: 'literal', value: { type: 'long', value } }
  return { kind: 'literal', value: { type: 'int', value: Number(value) } }
}

export function createMinus(operand: Node): Node {
  if (operand.kind !== 'literal' && operand.kind !== 'signed') return { kind: 'minus', operand }
  return { kind: 'signed', value: isNumber(operand.value) ? negate(operand.value) : null }
}

/** Accepts a node where a condition is required. */
export function toCondition(node: Node, position: number): Node {
  if (node.kind === 'property') return { kind: 'truth', operand: node }
  if (isCondition(node)) return node
  throw badFilter(position, 'expected a condition, such as a comparison, but found a value')
}

export function createEquality(left: Node, right: Node, position: number): Node {
  if ([left, right].some((one) => one.kind === 'literal' && one.value === null))
    throw badFilter(position, 'NULL cannot be compared; write IS NULL or IS NOT NULL')
  const areLiterals = left.kind === 'literal' && right.kind === 'literal'
  if (areLiterals && isCondition(left) && !isCondition(right))
    throw badFilter(position, 'TRUE or FALSE cannot be compared with a number or a string')
  return { kind: '=', left, right }
}

export function createOrdering(kind: Ordering, left: Node, right: Node, position: number): Node {
  for (const one of [left, right]) {
    if (one.kind === 'literal' ? !isNumber(one.value) : isCondition(one))
      throw badFilter(position, 'only numbers and properties can be compared by size')
  }
  return { kind, left, right }
}

export function createRange(
  value: Node,
  [low, high]: readonly [Node, Node],
  isNegated: boolean,
  position: number,
): Node {
  const operands = [
    createOrdering(isNegated ? '<' : '>=', value, low, position),
    createOrdering(isNegated ? '>' : '<=', value, high, position),
  ]
  if (isNegated) return { kind: 'OR', operands }
  const areLiterals = low.kind === 'literal' && high.kind === 'literal'
  if (areLiterals && compareValues(high.value!, low.value!)! < 0)
    throw badFilter(position, 'the first bound of BETWEEN is greater than the second')
  return { kind: 'AND', operands }
}

function isNumber(value: Value): value is Extract<Value, object> {
  return typeof value === 'object' && value !== null
}

function isCondition(node: Node): boolean {
  if (node.kind === 'literal') return node.value === null || typeof node.value === 'boolean'
  return node.kind !== 'signed' && node.kind !== 'property' && node.kind !== 'minus'
}
