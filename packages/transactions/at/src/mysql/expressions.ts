/**
 * Analyses the expressions of a statement: which functions they call, whether a second evaluation
 * gives the same value, and whether they name columns.
 */
import { refuse } from '@settee/drivers/internal'
import {
  queriesIn,
  walkMysql,
  type AstNode,
  type Expression,
  type MysqlStatement,
  type TableName,
} from '@settee/sql/internal/mysql'

/** A call of a function that may be a stored function. */
export interface NamedCall {
  readonly schema: string | undefined
  readonly name: string
  /** True for a table that a statement names. It may be a view that calls functions. */
  readonly isTable?: true
}

/** The function calls in a node and its descendants, without duplicates. */
export function callsIn(node: AstNode): readonly NamedCall[] {
  const calls = new Map<string, NamedCall>()
  walkMysql(node, (child) => {
    if (child.kind !== 'call') return
    const call = child as Extract<Expression, { kind: 'call' }>
    const schema = call.schema?.name
    calls.set(JSON.stringify([schema, call.name]), { schema, name: call.name })
  })
  return [...calls.values()]
}

/** The tables in a node and its descendants, without duplicates. */
export function tablesIn(node: AstNode): readonly NamedCall[] {
  const tables = new Map<string, NamedCall>()
  walkMysql(node, (child) => {
    if (child.kind !== 'namedTable') return
    const { schema, name } = (child as unknown as { name: TableName }).name
    const table = { schema: schema?.name, name: name.name, isTable: true } as const
    tables.set(JSON.stringify(table), table)
  })
  return [...tables.values()]
}

/** Refuses unsupported nested clauses: row locks in subqueries, and SELECT … INTO a file. */
export function refuseNested(statement: MysqlStatement, outerQuery?: AstNode): void {
  for (const query of queriesIn(statement)) {
    if (query !== outerQuery && query.locking.some(({ strength }) => strength === 'update')) {
      throw refuse(
        'FOR UPDATE in a subquery',
        'AT mode cannot determine which rows it locks',
        'send it as a separate statement',
      )
    }
    if (query.into !== undefined && query.into.kind !== 'variables') {
      throw refuse(
        `SELECT … INTO ${query.into.kind.toUpperCase()}`,
        'writing a file cannot be undone',
        'write the file in the application',
      )
    }
  }
}

/** Refuses `@n := …` where it would run twice: once for the image and once for the statement. */
export function refuseAssignments(...nodes: readonly (AstNode | undefined)[]): void {
  for (const node of nodes) {
    if (node === undefined) continue
    walkMysql(node, (child) => {
      if (child.kind !== 'assign') return
      throw refuse(
        'an assignment to a variable inside a statement',
        'it would run a second time when AT mode reads the rows',
        'set the variable with SET first, or compute the values in the application',
      )
    })
  }
}

/** Kinds of nodes that have the same value in every evaluation. */
const constantKinds: ReadonlySet<string | undefined> = new Set([
  'string',
  'number',
  'hex',
  'bit',
  'temporal',
  'boolean',
  'null',
  'parameter',
])

/** Whether the expression is a literal, a signed number or a parameter. */
export function isConstant(expression: Expression): boolean {
  if (expression.kind === 'parenthesizedExpression') return isConstant(expression.expression)
  if (expression.kind === 'unary' && (expression.operator === '-' || expression.operator === '+')) {
    return expression.operand.kind === 'number'
  }
  return constantKinds.has(expression.kind)
}

const randomFunctions: ReadonlySet<string> = new Set([
  'nextval',
  'rand',
  'random_bytes',
  'sysdate',
  'sys_guid',
  'uuid',
  'uuid_short',
  'uuid_v4',
  'uuid_v7',
])

/** Whether a built-in function returns a different value on each call. */
export function isRandom({ name }: NamedCall): boolean {
  return randomFunctions.has(name.toLowerCase())
}

/** Whether a SELECT can compute an assigned value beforehand, with the same result and no effect. */
export function isRepeatable(expression: Expression): boolean {
  let isUnrepeatable = false
  walkMysql(expression, ({ kind }) => {
    if (kind === 'assign' || kind === 'default') isUnrepeatable = true
  })
  return !isUnrepeatable && !callsIn(expression).some(isRandom)
}

export function namesColumns(expression: Expression): boolean {
  let hasColumn = false
  walkMysql(expression, (node) => {
    if (node.kind === 'subquery') return false
    if (node.kind === 'column' || node.kind === 'valuesReference') hasColumn = true
    return undefined
  })
  return hasColumn
}

/** @param names column names in lower case. */
export function readsColumn(expression: Expression, names: readonly string[]): boolean {
  let isRead = false
  walkMysql(expression, (node) => {
    if (node.kind !== 'column') return
    const { column } = node as Extract<Expression, { kind: 'column' }>
    isRead ||= names.includes(column.name.toLowerCase())
  })
  return isRead
}
