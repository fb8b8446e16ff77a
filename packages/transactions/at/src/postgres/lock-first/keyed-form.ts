/**
 * Recognises the statements that may name one row, and splits their text. Only the table shows
 * whether their constants make up its primary key.
 */
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import type { InsertStmt, Node, SqlText, Token } from '@settee/sql/internal/postgres'
import type { FunctionCall } from '../function-calls.ts'
import { aliasOf, type Constant, type KeyedForm } from '../plan.ts'
import type { WriteNode } from '../write-target.ts'

/** A statement runs twice after a miss, so its functions must have no effect. */
export const repeatableFunctions: ReadonlySet<string> = new Set(
  (
    'now clock_timestamp statement_timestamp transaction_timestamp timezone date_trunc ' +
    'make_interval to_timestamp abs round trunc floor ceil mod lower upper btrim concat length ' +
    'left right replace substring to_jsonb jsonb_set jsonb_build_object gen_random_uuid'
  ).split(' '),
)

const otherClauses = ['withClause', 'fromClause', 'usingClause', 'onConflictClause']

export function keyedFormOf(
  sql: SqlText,
  { kind, node }: WriteNode,
  calls: readonly FunctionCall[],
): KeyedForm | undefined {
  if (kind === 'MergeStmt' || otherClauses.some((clause) => clause in node)) return undefined
  if (calls.some((one) => one.isRelation || !(one.isIndirect || repeatableFunctions.has(one.name))))
    return undefined
  const relation = node.relation!
  const clause = sql.find(kind === 'InsertStmt' ? 'VALUES' : 'WHERE')
  if (clause === undefined || node.returningClause?.options !== undefined) return undefined
  const returning = sql.find('RETURNING', clause.end)
  const end = returning?.start ?? sql.end
  const alias = aliasOf(relation)
  const nameStart = sql.tokens.find(({ startByte }) => startByte === relation.location)!.start
  const items = returning === undefined ? [] : splitList(sql, returning.end, sql.end, 0)
  const form = {
    alias,
    parameterCount: sql.parameterCount,
    head: sql.text.slice(0, nameStart),
    returning: items.map((item) => (item === '*' ? `${alias}.*` : item)),
  }
  if (kind === 'InsertStmt') {
    const row = readInsert(sql, node, nameStart, clause, end)
    return row && { ...form, ...row }
  }
  const constants = new Map(equalitiesOf(node.whereClause))
  if (constants.size === 0) return undefined
  const [body, condition] = [sql.slice(nameStart, clause.start), sql.slice(clause.end, end)]
  return { ...form, body, condition, constants }
}

/** Turns `VALUES (…)` into `SELECT …`, which can have a condition but no DEFAULT. */
function readInsert(
  sql: SqlText,
  { selectStmt, cols, override }: InsertStmt,
  nameStart: number,
  keyword: Token,
  end: number,
): Pick<KeyedForm, 'body' | 'condition' | 'constants'> | undefined {
  const [row] =
    (selectStmt && 'SelectStmt' in selectStmt && selectStmt.SelectStmt.valuesLists) || []
  const outer = sql.tokens.filter(({ start, depth }) => depth === 0 && start < end)
  const [open, close, ...rest] = outer.slice(outer.indexOf(keyword) + 1)
  if (!row || !('List' in row) || rest.length > 0 || override !== 'OVERRIDING_NOT_SET')
    return undefined
  const values = row.List.items!
  const names = cols?.map((one) =>
    'ResTarget' in one && !one.ResTarget.indirection ? one.ResTarget.name! : '',
  )
  const given = values.flatMap((value, i) => ('SetToDefault' in value ? [] : [i]))
  if (names?.includes('') || (names ?? given).length !== values.length) return undefined
  const texts = splitList(sql, open!.end, close!.start, 1)
  const target = sql.slice(nameStart, (names ? outer.at(-5)! : keyword).start)
  const list = names ? ` (${given.map((i) => quoteIdentifier(names[i]!)).join(', ')})` : ''
  return {
    body: `${target}${list} SELECT ${given.map((i) => texts[i]).join(', ')}`,
    condition: 'true',
    constants: new Map(given.map((i) => [names?.[i] ?? i, constantOf(values[i])])),
  }
}

function splitList(sql: SqlText, start: number, end: number, depth: number): string[] {
  const commas = sql.tokens.filter(
    (one) => one.text === ',' && one.depth === depth && one.start >= start && one.end <= end,
  )
  return [...commas, undefined].map((comma, i) =>
    sql.slice(commas[i - 1]?.end ?? start, comma?.start ?? end),
  )
}

/** The terms `column = constant` and `column IN (constant)` that the condition requires. */
export function equalitiesOf(node: Node | undefined): (readonly [string, Constant])[] {
  if (node === undefined) return []
  if ('BoolExpr' in node)
    return node.BoolExpr.boolop === 'AND_EXPR' ? node.BoolExpr.args!.flatMap(equalitiesOf) : []
  if (!('A_Expr' in node)) return []
  const { kind, name, lexpr, rexpr } = node.A_Expr
  const isEquality = name?.length === 1 && lastNameOf(name) === '='
  if (!isEquality || (kind !== 'AEXPR_OP' && kind !== 'AEXPR_IN')) return []
  const others = rexpr && 'List' in rexpr ? rexpr.List.items! : [rexpr]
  return others.length > 1 ? [] : [...pairOf(lexpr, others[0]), ...pairOf(rexpr, lexpr)]
}

function pairOf(column?: Node, value?: Node): (readonly [string, Constant])[] {
  const name = column && 'ColumnRef' in column ? lastNameOf(column.ColumnRef.fields) : undefined
  const constant = constantOf(value)
  return name === undefined || constant === undefined ? [] : [[name, constant]]
}

/** With another type, such as float8 or bpchar, one constant could equal several keys. */
const exactCasts = /^(?:int[248]|uuid|text|varchar)$/

export function constantOf(node: Node | undefined): Constant | undefined {
  if (node === undefined) return undefined
  if ('ParamRef' in node) return { parameter: node.ParamRef.number! }
  if ('TypeCast' in node) {
    const { arg, typeName } = node.TypeCast
    // A cast with a length cuts the text.
    const isExact = exactCasts.test(lastNameOf(typeName?.names) ?? '') && !typeName?.typmods
    return isExact ? constantOf(arg) : undefined
  }
  if (!('A_Const' in node)) return undefined
  const { ival, fval, sval } = node.A_Const
  return { literal: ival ? (ival.ival ?? 0) : (fval?.fval ?? sval?.sval) }
}

export function lastNameOf(names: readonly Node[] | undefined): string | undefined {
  const last = names?.at(-1)
  return last && 'String' in last ? last.String.sval : undefined
}
