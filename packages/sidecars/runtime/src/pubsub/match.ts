/**
 * The part of CEL that routing rules may use: comparisons of `event.FIELD…` with literals, `has()`,
 * `!`, `&&`, `||` and parentheses. As in CEL, a missing field is an error, not false.
 */
import { badOption } from '../errors.ts'

/** Returns undefined if the expression cannot be evaluated for this event. */
export type Match = (event: unknown) => unknown

const maxExpressionLength = 2000
const tokenPattern =
  /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|-?\d+(?:\.\d+)?|[\w.]+|[=!<>]=|&&|\|\||\S/g
const constants = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
])
const orderings = new Map<string | undefined, (left: number, right: number) => boolean>([
  ['<', (left, right) => left < right],
  ['<=', (left, right) => left <= right],
  ['>', (left, right) => left > right],
  ['>=', (left, right) => left >= right],
])

/** Parses JSON for a {@link Match}. An integer beyond 2^53 becomes a bigint, so ids stay distinct. */
export function parseExactly(json: string): unknown {
  return JSON.parse(json, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    /^-?\d{16,40}$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value,
  )
}

/**
 * @param variables the names of the fields that the expression reads in place of `event.FIELD`.
 * @throws SETTEE_RUNTIME_BAD_OPTION, which names the part that is not supported.
 */
export function parseMatch(expression: string, variables?: readonly string[]): Match {
  if (expression.length > maxExpressionLength)
    throw badOption(`a rule has more than ${maxExpressionLength} characters; split it`)
  const tokens: string[] = expression.match(tokenPattern) ?? []
  const refuse = (token = 'its end'): never => {
    throw badOption(
      `the rule ${JSON.stringify(expression)} is not supported at ${token}; use comparisons of ${variables?.join(', ') ?? 'event.FIELD'} with literals, has(), !, && and ||`,
    )
  }
  const accept = (token: string): boolean => tokens[0] === token && tokens.shift() === token
  const close = (match: Match): Match => (accept(')') ? match : refuse(tokens[0]))
  const readPath = (token: string | undefined): string[] => {
    if (variables !== undefined) return variables.includes(token!) ? [token!] : refuse(token)
    return /^event(?:\.[a-z_]\w*)+$/i.test(token ?? '') && tokens[0] !== '('
      ? token!.split('.').slice(1)
      : refuse(token)
  }
  const readOperand = (): Match => {
    if (accept('(')) return close(readEither())
    if (accept('!')) return negate(readOperand())
    if (accept('has')) {
      const path = accept('(') ? readPath(tokens.shift()) : refuse(tokens[0])
      return close((event) => select(event, path) !== undefined)
    }
    const token = tokens.shift()
    const literal = readLiteral(token ?? '')
    if (literal !== undefined) return () => literal
    const path = readPath(token)
    return (event) => select(event, path)
  }
  const readComparison = (): Match => {
    const left = readOperand()
    if (accept('==')) return compare(left, readOperand())
    if (accept('!=')) return negate(compare(left, readOperand()))
    const ordering = orderings.get(tokens[0])
    if (ordering === undefined) return left
    tokens.shift()
    return compare(left, readOperand(), ordering)
  }
  const readChain = (operator: string, decisive: boolean, read: () => Match): Match => {
    const operands = [read()]
    while (accept(operator)) operands.push(read())
    return operands.length === 1 ? operands[0]! : combine(operands, decisive)
  }
  const readEither = (): Match =>
    readChain('||', true, () => readChain('&&', false, readComparison))
  const match = readEither()
  return tokens.length === 0 ? match : refuse(tokens[0])
}

function readLiteral(token: string): unknown {
  if (!/^["'\d-]/.test(token)) return constants.get(token)
  const toJson = (part: string): string => ({ '"': '\\"', "\\'": "'" })[part] ?? part
  const isQuoted = /^["']./.test(token)
  try {
    return parseExactly(isQuoted ? `"${token.slice(1, -1).replaceAll(/\\.|"/g, toJson)}"` : token)
  } catch {
    return undefined
  }
}

function select(event: unknown, path: readonly string[]): unknown {
  let value = event
  for (const name of path) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return undefined
    value = (value as Record<string, unknown>)[name]
  }
  return value
}

function negate(operand: Match): Match {
  return (event) => {
    const value = operand(event)
    return typeof value === 'boolean' ? !value : undefined
  }
}

/** Without an ordering, it tests for equality. */
function compare(left: Match, right: Match, ordering?: (a: number, b: number) => boolean): Match {
  const kindOf = (value: unknown): string => (typeof value === 'bigint' ? 'number' : typeof value)
  return (event) => {
    const [a, b] = [left(event), right(event)]
    if (a === undefined || b === undefined) return undefined
    if (ordering === undefined) return a === b
    const isOrdered = kindOf(a) === kindOf(b) && kindOf(a) !== 'object'
    return isOrdered ? ordering(a as number, b as number) : undefined
  }
}

/** As in CEL, one decisive operand hides the errors of the others. */
function combine(operands: readonly Match[], decisive: boolean): Match {
  return (event) => {
    const values = operands.map((operand) => operand(event))
    if (values.includes(decisive)) return decisive
    return values.every((value) => value === !decisive) ? !decisive : undefined
  }
}
