/** Finds the tables that a PostgreSQL statement reads; see ../reads/statement-reads.ts. */
import type {
  InsertStmt,
  Node,
  RangeVar,
  SelectStmt,
  StatementNode,
} from '@settee/sql/internal/postgres'
import { anyName } from '@settee/tx/internal/resource'
import {
  sourcesOf,
  type Block,
  type BlockTable,
  type ColumnRef,
  type Equality,
  type Operand,
  type Output,
  type RowwiseParts,
  type Source,
} from '../reads/statement-reads.ts'
import { constantOf, lastNameOf } from './lock-first/keyed-form.ts'

export function findSources({ kind, node }: StatementNode): readonly Source[] {
  const blocks: Block[] = []
  const seen = new Set<RangeVar>()
  if (kind === 'SelectStmt') blocks.push(describeSelect(node, seen, true))
  else if (kind === 'UpdateStmt' || kind === 'DeleteStmt') {
    const { relation, whereClause } = node
    const from =
      ('fromClause' in node && node.fromClause) || ('usingClause' in node && node.usingClause) || []
    const tables = [{ ...tableOf(relation!), isTarget: true }, ...listTables(from, seen).tables]
    const filterColumns = columnsIn(whereClause)
    const rowwise = { outputs: [], filterColumns, joinColumns: [], offset: undefined }
    blocks.push({
      tables,
      equalities: equalitiesIn(whereClause),
      rowwise: from.length > 0 ? undefined : rowwise,
    })
  } else if ('relation' in node && node.relation !== undefined && 'relname' in node.relation) {
    const isTarget = kind !== 'CopyStmt' || node.is_from === true
    const skipsNoRow = kind === 'InsertStmt' ? !maySkipSome(node) : kind === 'CopyStmt' && isTarget
    blocks.push({ tables: [{ ...tableOf(node.relation), isTarget, skipsNoRow }], equalities: [] })
  }
  walk(node, (key, value) => {
    const isSetOperand = (key === 'larg' || key === 'rarg') && 'op' in value
    if (key === 'SelectStmt' || isSetOperand) blocks.push(describeSelect(value, seen, false))
    else if (key === 'RangeVar' && !seen.has(value))
      blocks.push({ tables: [tableOf(value)], equalities: [] })
  })
  return blocks.flatMap(sourcesOf).filter(({ schema = '' }) => !catalogSchema.test(schema))
}

const catalogSchema = /^pg_|^information_schema$/

function maySkipSome({ onConflictClause: clause, selectStmt }: InsertStmt): boolean {
  if (!clause || (clause.action === 'ONCONFLICT_UPDATE' && !clause.whereClause)) return false
  return !(
    selectStmt &&
    'SelectStmt' in selectStmt &&
    selectStmt.SelectStmt.valuesLists?.length === 1
  )
}

/** Visits parents first. The names in a locking clause are aliases, and are skipped. */
function walk(node: object, visit: (key: string, value: object) => void): void {
  for (const [key, value] of Object.entries(node) as [string, unknown][]) {
    if (typeof value !== 'object' || value === null || key === 'lockingClause') continue
    visit(key, value)
    walk(value, visit)
  }
}

function tableOf({ schemaname, relname, alias }: RangeVar): BlockTable {
  return { schema: schemaname, name: relname!, alias: alias?.aliasname ?? relname! }
}

function describeSelect(select: SelectStmt, seen: Set<RangeVar>, isOutermost: boolean): Block {
  const { fromClause = [], whereClause, lockingClause = [] } = select
  const { tables, isPlainJoin } = listTables(fromClause, seen)
  const locked = lockingClause.map((one) => 'LockingClause' in one && one.LockingClause.lockedRels)
  const isLocked = ({ alias }: BlockTable): boolean =>
    locked.some(
      (names) => !names || names.some((one) => 'RangeVar' in one && one.RangeVar.relname === alias),
    )
  return {
    tables: tables.map((table) => ({ ...table, isTarget: isOutermost && isLocked(table) })),
    equalities: equalitiesIn(whereClause),
    rowwise: isOutermost && isPlainJoin ? describeRows(select) : undefined,
  }
}

/** `isPlainJoin`: no join is NATURAL, RIGHT or FULL, or can drop the rows that a LEFT JOIN has kept. */
function listTables(
  from: readonly Node[],
  seen: Set<RangeVar>,
): { tables: BlockTable[]; isPlainJoin: boolean } {
  const tables: BlockTable[] = []
  let [isPlainJoin, hasLeftJoin] = [true, false]
  const add = (node: Node, isOptional: boolean): void => {
    // The columns of a table with a list of aliases have other names.
    if ('RangeVar' in node && node.RangeVar.alias?.colnames === undefined) {
      seen.add(node.RangeVar)
      tables.push({ ...tableOf(node.RangeVar), isOptional })
    } else if ('JoinExpr' in node && node.JoinExpr.alias === undefined) {
      const { larg, rarg, jointype, isNatural } = node.JoinExpr
      add(larg!, isOptional)
      add(rarg!, isOptional || jointype === 'JOIN_LEFT')
      isPlainJoin &&=
        !isNatural && (jointype === 'JOIN_LEFT' || (jointype === 'JOIN_INNER' && !hasLeftJoin))
      hasLeftJoin ||= jointype === 'JOIN_LEFT'
    } else isPlainJoin &&= !hasLeftJoin
  }
  for (const node of from) add(node, false)
  return { tables, isPlainJoin }
}

/** A call may be an aggregate or a window function, or return no rows. */
function describeRows(select: SelectStmt): RowwiseParts | undefined {
  const {
    targetList = [],
    fromClause,
    whereClause,
    sortClause = [],
    limitCount,
    limitOffset,
  } = select
  if (select.distinctClause ?? select.groupClause ?? select.havingClause) return undefined
  let hasCall = false
  walk([targetList, sortClause], (key) => (hasCall ||= /^(?:FuncCall|Json\w+Agg)$/.test(key)))
  const offset = limitOffset && operandOf(limitOffset)
  if (hasCall || (limitOffset && !offset)) return undefined
  const sortColumns = (limitCount ? sortClause : []).flatMap((one) =>
    'SortBy' in one && 'A_Const' in one.SortBy.node! ? [allColumns] : columnsIn(one),
  )
  const joinColumns = columnsIn(fromClause)
  walk(fromClause ?? [], (key, names) => {
    if (key !== 'usingClause') return
    for (const name of names as Node[])
      joinColumns.push({ qualifier: undefined, column: lastNameOf([name])! })
  })
  const filterColumns = [...columnsIn(whereClause), ...sortColumns]
  return { outputs: targetList.map(outputOf), filterColumns, joinColumns, offset }
}

const allColumns: ColumnRef = { qualifier: undefined, column: anyName }

function outputOf(node: Node): Output {
  const { name, val } = 'ResTarget' in node ? node.ResTarget : {}
  return { name, source: columnOf(val) }
}

function columnOf(node: Node | undefined): ColumnRef | undefined {
  if (node === undefined || !('ColumnRef' in node)) return undefined
  const { fields = [] } = node.ColumnRef
  return { qualifier: lastNameOf(fields.slice(0, -1)), column: lastNameOf(fields) ?? anyName }
}

function columnsIn(node: object | undefined): ColumnRef[] {
  const columns: ColumnRef[] = []
  walk([node], (key, value) => {
    if (key === 'ColumnRef') columns.push(columnOf({ ColumnRef: value })!)
  })
  return columns
}

function equalitiesIn(node: Node | undefined): Equality[] {
  if (node === undefined) return []
  if ('BoolExpr' in node)
    return node.BoolExpr.boolop === 'AND_EXPR' ? node.BoolExpr.args!.flatMap(equalitiesIn) : []
  if (!('A_Expr' in node)) return []
  const { kind, name, lexpr, rexpr } = node.A_Expr
  if (name?.length !== 1 || lastNameOf(name) !== '=') return []
  if (kind === 'AEXPR_OP') return [...equalityOf(lexpr, [rexpr]), ...equalityOf(rexpr, [lexpr])]
  if (kind === 'AEXPR_IN' && rexpr && 'List' in rexpr) return equalityOf(lexpr, rexpr.List.items!)
  if (kind !== 'AEXPR_OP_ANY') return []
  // Only an array parameter shows its elements; a string would be taken for one key.
  return equalityOf(lexpr, [rexpr]).flatMap(({ operands: [operand], ...column }) =>
    'parameter' in operand! ? [{ ...column, operands: [{ ...operand, isList: true }] }] : [],
  )
}

function equalityOf(column: Node | undefined, values: readonly (Node | undefined)[]): Equality[] {
  const [ref, operands] = [columnOf(column), values.map(operandOf)]
  return ref && operands.every((one) => one !== undefined) ? [{ ...ref, operands }] : []
}

function operandOf(node: Node | undefined): Operand | undefined {
  const constant = constantOf(node)
  return constant && 'parameter' in constant ? { parameter: constant.parameter - 1 } : constant
}
