/**
 * Parses the SQL92 filters of RocketMQ. From the weakest operator to the strongest:
 *
 *     OR
 *     AND
 *     =  <>  IS [NOT] NULL
 *     <  <=  >  >=  [NOT] BETWEEN  [NOT] IN  [NOT] CONTAINS  [NOT] STARTSWITH  [NOT] ENDSWITH
 *     NOT  -  +
 *
 * RocketMQ ignores whatever follows a complete expression, so that `a LIKE 'x%'` means `a` and
 * matches nothing. This parser refuses such text.
 */
import { createEquality, createMinus, createNumber, createOrdering } from './syntax.ts'
import { createRange, toCondition, type Node } from './syntax.ts'
import { badFilter, splitTokens, type Token } from './tokens.ts'

export interface Filter {
  readonly expression: string
  readonly root: Node
}

/** In characters. */
export const maxFilterLength = 16_384
/** The limit for nested parentheses and operators. A list joined by AND or OR may be any length. */
export const maxFilterDepth = 100

const orderings = ['<', '<=', '>', '>='] as const
const searches = ['CONTAINS', 'STARTSWITH', 'ENDSWITH'] as const
const constants = { TRUE: true, FALSE: false, NULL: null }

/** @throws SETTEE_MQ_BAD_FILTER with `details.position`, counted in characters from 1. */
export function parseFilter(expression: string, maxLength: number = maxFilterLength): Filter {
  if (expression.length > maxLength)
    throw badFilter(maxLength + 1, `a filter may have at most ${maxLength} characters`)
  return { expression, root: new Parser(splitTokens(expression)).parse() }
}

class Parser {
  readonly #tokens: readonly Token[]
  #index = 0
  #depth = 0

  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens
  }

  parse(): Node {
    const { position } = this.#next
    const root = this.#parseList('OR')
    if (this.#next.kind !== 'end') throw this.#unexpected('an operator or the end of the filter')
    return toCondition(root, position)
  }

  #parseList(kind: 'AND' | 'OR'): Node {
    const operands: Node[] = []
    for (;;) {
      const { position } = this.#next
      const operand = kind === 'OR' ? this.#parseList('AND') : this.#parseEquality()
      const hasMore = this.#take(kind) !== undefined
      if (!hasMore && operands.length === 0) return operand
      operands.push(toCondition(operand, position))
      if (!hasMore) return { kind, operands }
    }
  }

  #parseEquality(): Node {
    const outerDepth = this.#depth
    let left = this.#parseComparison()
    for (;;) {
      const { position } = this.#next
      const operator = this.#take('=', '<>', 'IS')
      if (operator === undefined) break
      this.#descend(position)
      let isNegated = operator === '<>'
      if (operator === 'IS') {
        isNegated = this.#take('NOT') !== undefined
        this.#expect('NULL')
        left = { kind: '=', left, right: { kind: 'literal', value: null } }
      } else left = createEquality(left, this.#parseComparison(), position)
      if (isNegated) left = { kind: 'not', operand: left }
    }
    this.#depth = outerDepth
    return left
  }

  #parseComparison(): Node {
    const outerDepth = this.#depth
    let left = this.#parseUnary()
    for (;;) {
      const { position } = this.#next
      const comparison = this.#parseRightSide(left, position)
      if (comparison === undefined) break
      this.#descend(position)
      left = comparison
    }
    this.#depth = outerDepth
    return left
  }

  /** Returns undefined if no comparison operator follows. */
  #parseRightSide(left: Node, position: number): Node | undefined {
    const ordering = this.#take(...orderings)
    if (ordering !== undefined) return createOrdering(ordering, left, this.#parseUnary(), position)
    const isNegated = this.#take('NOT') !== undefined
    const search = this.#take(...searches)
    if (search !== undefined)
      return { kind: search, operand: left, text: this.#expectText(), isNegated }
    if (this.#take('BETWEEN')) {
      const low = this.#parseUnary()
      this.#expect('AND')
      return createRange(left, [low, this.#parseUnary()], isNegated, position)
    }
    if (this.#take('IN')) {
      if (left.kind !== 'property') throw badFilter(position, 'IN must follow a property name')
      const node: Node = { kind: 'IN', name: left.name, texts: this.#parseTexts() }
      return isNegated ? { kind: 'not', operand: node } : node
    }
    if (isNegated) throw this.#unexpected('BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH')
    return undefined
  }

  #parseTexts(): Set<string> {
    const texts = new Set<string>()
    this.#expect('(')
    do texts.add(this.#expectText())
    while (this.#take(','))
    this.#expect(')')
    return texts
  }

  #parseUnary(): Node {
    const { position } = this.#next
    const operator = this.#take('+', '-', 'NOT', '(')
    if (operator === undefined) return this.#parseValue()
    this.#descend(position)
    const operandPosition = this.#next.position
    const operand = operator === '(' ? this.#parseList('OR') : this.#parseUnary()
    this.#depth--
    if (operator === '(') this.#expect(')')
    if (operator === 'NOT') return { kind: 'not', operand: toCondition(operand, operandPosition) }
    return operator === '-' ? createMinus(operand) : operand
  }

  #parseValue(): Node {
    const constant = this.#take('TRUE', 'FALSE', 'NULL')
    if (constant !== undefined) return { kind: 'literal', value: constants[constant] }
    const token = this.#next
    if (token.kind === 'symbol' || token.kind === 'end')
      throw this.#unexpected('a property name or a value')
    this.#index++
    if (token.kind === 'name') return { kind: 'property', name: token.value }
    return token.kind === 'text' ? { kind: 'literal', value: token.value } : createNumber(token)
  }

  get #next(): Token {
    return this.#tokens[this.#index]!
  }

  /** Consumes the next token if it is one of these symbols. */
  #take<Name extends string>(...symbols: readonly Name[]): Name | undefined {
    const { kind, value } = this.#next
    if (kind !== 'symbol' || !symbols.includes(value as Name)) return undefined
    this.#index++
    return value as Name
  }

  #expect(symbol: string): void {
    if (this.#take(symbol) === undefined) throw this.#unexpected(`"${symbol}"`)
  }

  #expectText(): string {
    if (this.#next.kind !== 'text') throw this.#unexpected('a string in single quotes')
    return this.#tokens[this.#index++]!.value
  }

  #descend(position: number): void {
    if (++this.#depth > maxFilterDepth)
      throw badFilter(position, `a filter may be nested at most ${maxFilterDepth} levels deep`)
  }

  #unexpected(expected: string): Error {
    const { kind, value, position } = this.#next
    const found = kind === 'end' ? 'the end of the filter' : JSON.stringify(value.slice(0, 40))
    return badFilter(position, `expected ${expected}, but found ${found}`)
  }
}
