/**
 * Evaluates a filter as RocketMQ does. A condition is true, false or unknown (`null`), and only true
 * selects a message. If a property cannot be converted to a number, the evaluation fails
 * (`undefined`): the message is not selected, whatever the remaining conditions are.
 */
import type { Envelope } from '../../protocol/message.ts'
import { sentIdOf } from '../message-id.ts'
import { keysHeader } from '../queue-id.ts'
import type { Filter } from './parse.ts'
import type { Node, Ordering, Search } from './syntax.ts'
import { compareValues, type Value } from './values.ts'

/** The fields of a message that a filter can read. */
export type Filterable = Pick<Envelope, 'id' | 'tag' | 'keys' | 'orderKey' | 'properties' | 'trace'>

type Result = Value | undefined

export function matchesFilter({ root }: Filter, message: Filterable): boolean {
  return evaluate(root, message) === true
}

function evaluate(node: Node, message: Filterable): Result {
  switch (node.kind) {
    case 'literal':
    case 'signed':
      return node.value
    case 'property':
      return propertyOf(message, node.name)
    case 'not':
    case 'truth':
    case 'minus':
      return applyUnary(node.kind, evaluate(node.operand, message))
    case 'AND':
    case 'OR':
      return evaluateList(node.operands, node.kind === 'OR', message)
    case '=':
      return areEqual(evaluate(node.left, message), evaluate(node.right, message))
    case 'IN': {
      const value = propertyOf(message, node.name)
      return value === null ? null : node.texts.has(value)
    }
    case 'CONTAINS':
    case 'STARTSWITH':
    case 'ENDSWITH':
      return search(node, message)
    default:
      return isInOrder(node.kind, evaluate(node.left, message), evaluate(node.right, message))
  }
}

/** The upper-case names are those of RocketMQ's system properties. */
function propertyOf(message: Filterable, name: string): string | null {
  if (name === 'TAGS') return message.tag || null
  if (name === 'KEYS') {
    const sent = message.trace.find((header) => header.name === keysHeader)
    return sent?.value ?? (message.keys.join(' ') || null)
  }
  if (name === 'UNIQ_KEY') return sentIdOf(message)
  for (const property of message.properties) if (property.name === name) return property.value
  for (const property of message.trace) if (property.name === name) return property.value
  return name === '__SHARDINGKEY' ? message.orderKey || null : null
}

function applyUnary(kind: 'not' | 'truth' | 'minus', operand: Result): Result {
  if (operand === undefined || operand === null) return operand
  // A property is a string, which is neither true nor a number.
  if (kind === 'truth') return false
  return kind === 'not' ? !operand : null
}

/** @param decisive the value that ends the evaluation: true for OR, and false for AND. */
function evaluateList(operands: readonly Node[], decisive: boolean, message: Filterable): Result {
  let result: Result = !decisive
  for (const operand of operands) {
    const value = evaluate(operand, message)
    if (value === decisive || value === undefined) return value
    if (value === null) result = null
  }
  return result
}

function areEqual(left: Result, right: Result): Result {
  if (left === undefined || right === undefined) return undefined
  if (left === right) return true
  if (left === null) return null
  if (right === null || (typeof left === 'string' && typeof right === 'string')) return false
  const order = compareValues(left, right)
  return order === undefined ? undefined : order === 0
}

function isInOrder(operator: Ordering, left: Result, right: Result): Result {
  if (left === undefined || left === null) return left
  if (right === undefined || right === null) return right
  const order = compareValues(left, right)
  if (order === undefined) return undefined
  if (order === 0) return operator === '<=' || operator === '>='
  return order < 0 === (operator === '<' || operator === '<=')
}

/** An empty search text and a missing property give false, with or without NOT. */
function search(node: Extract<Node, { kind: Search }>, message: Filterable): Result {
  const { kind, text, isNegated } = node
  if (text === '') return false
  const value = evaluate(node.operand, message)
  if (typeof value !== 'string') return value === undefined ? undefined : false
  if (kind === 'CONTAINS') return value.includes(text) !== isNegated
  return (kind === 'STARTSWITH' ? value.startsWith(text) : value.endsWith(text)) !== isNegated
}
