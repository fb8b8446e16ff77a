/**
 * Finds the tables that a statement reads; see ../reads/statement-reads.ts. SQLite's everyday
 * statements have the same grammar. Aliases and columns are in lower case.
 */
import {
  functionCallsIn,
  walkMysql,
  withoutParentheses,
  type AstNode,
  type Expression,
  type MysqlStatement,
  type NamedTable,
  type Query,
  type SelectBlock,
  type SelectItem,
  type TableReference,
} from '@settee/sql/internal/mysql'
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

const catalogSchema = /^(?:information_schema|performance_schema|mysql|sys)$/i

export function findSources(statement: MysqlStatement): readonly Source[] {
  const blocks: Block[] = []
  const seen = new Set<AstNode>()
  if (statement.kind === 'update' || statement.kind === 'delete') {
    const { tables } = listTables(statement.tables.items, seen)
    const { where, orderBy } = statement
    const filterColumns = [...columnsIn(where), ...columnsIn(orderBy)]
    const rowwise = { outputs: [], filterColumns, joinColumns: [], offset: undefined }
    // The tables of a join are all locked, but not all are changed.
    const isAlone = tables.length === 1 && statement.tables.items.every((one) => seen.has(one))
    blocks.push({
      tables: tables.map((table) => ({ ...table, isTarget: isAlone })),
      equalities: equalitiesIn(where?.condition),
      rowwise: isAlone ? rowwise : undefined,
    })
  } else if (statement.kind === 'insert' || statement.kind === 'replace') {
    const { source, isIgnore, onDuplicate } = statement
    const isOneRow = source.kind === 'set' || (source.kind === 'values' && source.rows.length === 1)
    const table = tableOf({ name: statement.table, alias: undefined })
    const skipsNoRow = isOneRow || !(isIgnore || onDuplicate)
    blocks.push({ tables: [{ ...table, isTarget: true, skipsNoRow }], equalities: [] })
  }
  const outermost = statement.kind === 'select' ? statement.query : undefined
  walkMysql(statement, (node) => {
    if (node.kind === 'select' && 'items' in node) {
      const query = node === outermost?.body ? outermost : undefined
      blocks.push(describeSelect(node as SelectBlock, seen, query))
    } else if (node.kind === 'namedTable' && !seen.has(node))
      blocks.push({ tables: [tableOf(node as NamedTable)], equalities: [] })
  })
  return blocks.flatMap(sourcesOf).filter(({ schema = '' }) => !catalogSchema.test(schema))
}

function tableOf({
  name: { schema, name },
  alias,
}: Pick<NamedTable, 'name' | 'alias'>): BlockTable {
  return { schema: schema?.name, name: name.name, alias: (alias ?? name).name.toLowerCase() }
}

/** @param query set for the outermost block. */
function describeSelect(select: SelectBlock, seen: Set<AstNode>, query: Query | undefined): Block {
  const { tables, isPlainJoin } = listTables(select.from?.items ?? [], seen)
  const locking = query?.locking.filter(({ strength }) => strength === 'update') ?? []
  const isLocked = ({ alias }: BlockTable): boolean =>
    locking.some((one) => one.tables?.some(({ name }) => name.name.toLowerCase() === alias) ?? true)
  // Aliases that differ only in case, or tables of two databases, would be confused.
  const isAmbiguous = new Set(tables.map(({ alias }) => alias)).size < tables.length
  return {
    tables: tables.map((table) => ({ ...table, isTarget: isLocked(table) })),
    equalities: isAmbiguous ? [] : equalitiesIn(select.where?.condition),
    rowwise: query && isPlainJoin && !isAmbiguous ? describeRows(select, query) : undefined,
  }
}

/** `isPlainJoin`: no join is NATURAL or RIGHT, or can drop the rows that a LEFT JOIN has kept. */
function listTables(
  from: readonly TableReference[],
  seen: Set<AstNode>,
): { tables: BlockTable[]; isPlainJoin: boolean } {
  const tables: BlockTable[] = []
  let [isPlainJoin, hasLeftJoin] = [true, false]
  const add = (node: TableReference, isOptional: boolean): void => {
    if (node.kind === 'namedTable') {
      seen.add(node)
      tables.push({ ...tableOf(node), isOptional })
    } else if (node.kind === 'parenthesizedTables') {
      for (const one of node.references.items) add(one, isOptional)
    } else if (node.kind === 'join') {
      add(node.left, isOptional)
      add(node.right, isOptional || node.join === 'left')
      isPlainJoin &&=
        !node.isNatural && (node.join === 'left' || (node.join !== 'right' && !hasLeftJoin))
      hasLeftJoin ||= node.join === 'left'
    } else isPlainJoin &&= !hasLeftJoin
  }
  for (const node of from) add(node, false)
  return { tables, isPlainJoin }
}

/** A call may be an aggregate or a window function. */
function describeRows(select: SelectBlock, query: Query): RowwiseParts | undefined {
  const { items, from, where, isDistinct, groupBy, having, modifiers } = select
  const { orderBy, limit, into } = query
  if (isDistinct || groupBy || having || into || modifiers.length > 0) return undefined
  const hasCall = [...items, orderBy].some((one) => one && functionCallsIn(one).length > 0)
  const offset = limit?.offset && operandOf(limit.offset)
  if (hasCall || (limit?.offset && !offset)) return undefined
  const sortColumns = (limit && orderBy ? orderBy.items : []).flatMap(({ expression }) =>
    operandOf(expression) ? [{ qualifier: undefined, column: anyName }] : columnsIn(expression),
  )
  const filterColumns = [...columnsIn(where), ...sortColumns]
  return { outputs: items.map(outputOf), filterColumns, joinColumns: columnsIn(from), offset }
}

function outputOf({ expression, alias }: SelectItem): Output {
  const ownName = expression.kind === 'column' ? expression.column.name : undefined
  return { name: alias?.name ?? ownName, source: columnOf(expression) }
}

function columnOf(node: SelectItem['expression']): ColumnRef | undefined {
  if (node.kind !== 'column' && node.kind !== 'star') return undefined
  if (node.kind === 'column' && operandOf(node) !== undefined) return undefined
  const column = node.kind === 'star' ? anyName : node.column.name.toLowerCase()
  return { qualifier: node.table?.name.toLowerCase(), column }
}

function columnsIn(root: AstNode | undefined): ColumnRef[] {
  const columns: ColumnRef[] = []
  if (root === undefined) return columns
  walkMysql(root, (node) => {
    const column = node.kind === 'column' ? columnOf(node as Expression) : undefined
    if (column !== undefined) columns.push(column)
    const { using = [] } = node.kind === 'join' ? (node as TableReference & { kind: 'join' }) : {}
    for (const { name } of using) columns.push({ qualifier: undefined, column: name.toLowerCase() })
  })
  return columns
}

function equalitiesIn(condition: Expression | undefined): Equality[] {
  const node = condition && withoutParentheses(condition)
  if (node?.kind === 'logical' && node.operator === 'and')
    return node.operands.flatMap(equalitiesIn)
  if (node?.kind === 'in' && !node.isNegated) return equalityOf(node.operand, node.items)
  if (node?.kind !== 'binary' || node.operator !== '=') return []
  return [...equalityOf(node.left, [node.right]), ...equalityOf(node.right, [node.left])]
}

function equalityOf(column: Expression, values: readonly Expression[]): Equality[] {
  const [ref, operands] = [columnOf(column), values.map(operandOf)]
  return ref && operands.every((one) => one !== undefined) ? [{ ...ref, operands }] : []
}

function operandOf(node: Expression): Operand | undefined {
  if (node.kind === 'parameter') return { parameter: node.index }
  if (node.kind === 'string' && node.charset === undefined) return { literal: node.value }
  if (node.kind === 'number' && node.type === 'integer') return { literal: BigInt(node.text) }
  // SQLite's `$1` parses as a name.
  const isNumbered =
    node.kind === 'column' && !node.column.isQuoted && /^\$\d+$/.test(node.column.name)
  return isNumbered ? { parameter: Number(node.column.name.slice(1)) - 1 } : undefined
}
