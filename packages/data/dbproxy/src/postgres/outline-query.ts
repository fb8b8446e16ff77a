/** Converts the queries of a PostgreSQL syntax tree to outlines. */
import { among, anyRow, between, compare, emptyQuery, unknownColumn } from '../core/outline.ts'
import type { ColumnName, Condition, Operand, Output, Query, Source } from '../core/outline.ts'
import type { Term, WithTable } from '../core/outline.ts'
import type { TableName } from '../core/ranges.ts'
import type { KeyType } from '../core/rules.ts'
import { field, list, walk, stringAt, stringsAt, type Fields, type Text } from './tree.ts'

const casts = new Map<string | undefined, KeyType>([
  ...['int2', 'int4', 'int8'].map((name) => [name, 'integer'] as const),
  ...['text', 'varchar'].map((name) => [name, 'text'] as const),
  ...(['uuid', 'timestamp', 'timestamptz'] as const).map((name) => [name, name] as const),
])
const joins = { JOIN_LEFT: 'left', JOIN_RIGHT: 'right', JOIN_FULL: 'full' } as const

/** Visits the nodes of one query. A subquery's root node is visited, but not its children. */
export function walkOwn(root: unknown, visit: (kind: string, node: Fields) => unknown): void {
  walk(root, (kind, node) => {
    visit(kind, node)
    return kind !== 'SelectStmt'
  })
}

/** The name of the function that a node calls, or undefined if the node is not a call. */
export function callNameOf(kind: string, node: Fields): string | undefined {
  if (kind === 'FuncCall') return stringsAt(node, 'funcname').at(-1)!.toLowerCase()
  if (kind === 'SQLValueFunction') return stringAt(node, 'op')!.slice('SVFOP_'.length).toLowerCase()
  return { JsonArrayAgg: 'json_arrayagg', JsonObjectAgg: 'json_objectagg' }[kind]
}

export function windowOf(call: Fields): Fields | undefined {
  return (
    field(call, 'over') ??
    (Object.hasOwn(call, 'constructor') ? field(call, 'constructor', 'over') : undefined)
  )
}

/**
 * Reads the queries of one statement. Each query is read only once, so a subquery is the same
 * object in a condition and in its parent's `subqueries`.
 */
export class QueryReader {
  readonly text: Text
  readonly #queryCache = new Map<Fields, Query>()

  constructor(text: Text) {
    this.text = text
  }

  query(node: Fields): Query {
    const query = this.#queryCache.get(node) ?? this.#read(node)
    this.#queryCache.set(node, query)
    return query
  }

  subqueries(root: unknown): Query[] {
    const queries: Query[] = []
    walkOwn(root, (kind, node) => kind === 'SelectStmt' && queries.push(this.query(node)))
    return queries
  }

  nameOf(node: Fields): TableName {
    const spelled = stringAt(node, 'relname')!
    const schema = stringAt(node, 'schemaname')
    return { name: spelled.toLowerCase(), spelled, schema, start: this.text.startOf(node) }
  }

  term(node: Fields | undefined): Term {
    const names = stringsAt(node, 'ColumnRef', 'fields')
    const column = names.at(-1)
    if (column !== undefined)
      return { column: { table: names.at(-2), column: column.toLowerCase(), spelled: column } }
    return { operand: this.#operand(node) }
  }

  #operand(node: Fields | undefined): Operand | undefined {
    const type = field(node, 'TypeCast', 'typeName')
    if (type !== undefined) {
      const cast = 'typmods' in type ? undefined : casts.get(stringsAt(type, 'names').at(-1))
      const inner = this.#operand(field(node, 'TypeCast', 'arg'))
      return cast && inner && inner.cast === undefined ? { ...inner, cast } : undefined
    }
    const leaf = field(node, 'ParamRef') ?? field(node, 'A_Const')
    if (leaf === undefined) return undefined
    const start = this.text.startOf(leaf)
    if ('number' in leaf) return { kind: 'parameter', index: Number(leaf['number']) - 1, start }
    if ('isnull' in leaf) return { kind: 'null', start }
    if ('sval' in leaf) return { kind: 'string', text: stringAt(leaf, 'sval', 'sval') ?? '', start }
    const text =
      'ival' in leaf ? String(stringAt(leaf, 'ival', 'ival') ?? 0) : stringAt(leaf, 'fval', 'fval')
    return text === undefined ? undefined : { kind: 'number', text, start }
  }

  with(node: Fields): WithTable[] {
    return list(node, 'withClause', 'ctes').flatMap((item) => {
      const table = field(item, 'CommonTableExpr')!
      const select = field(table, 'ctequery', 'SelectStmt')
      if (select === undefined) return []
      const isRecursive = field(node, 'withClause', 'recursive') !== undefined
      const name = stringAt(table, 'ctename')!
      return { name, query: this.query(select), isRenamed: 'aliascolnames' in table, isRecursive }
    })
  }

  /** The tables of a FROM, and the subqueries of its conditions. */
  from(nodes: readonly Fields[]): { from: Source[]; subqueries: Query[] } {
    const conditions: unknown[] = []
    const from = nodes.map((node) => this.#source(node, conditions))
    return { from, subqueries: this.subqueries(conditions) }
  }

  condition(node: Fields | undefined): Condition {
    const logical = stringAt(node, 'BoolExpr', 'boolop')
    if (logical === 'AND_EXPR' || logical === 'OR_EXPR') {
      const parts = list(node, 'BoolExpr', 'args').map((part) => this.condition(part))
      return { kind: logical === 'AND_EXPR' ? 'and' : 'or', parts }
    }
    const link = field(node, 'SubLink')
    if (link === undefined) return this.#comparison(field(node, 'A_Expr'))
    const { column } = this.term(field(link, 'testexpr'))
    const isIn =
      link['subLinkType'] === 'ANY_SUBLINK' && (stringsAt(link, 'operName')[0] ?? '=') === '='
    if (!isIn || column === undefined) return anyRow
    return { kind: 'inQuery', column, query: this.query(field(link, 'subselect', 'SelectStmt')!) }
  }

  #comparison(node: Fields | undefined): Condition {
    const [kind, operator] = [stringAt(node, 'kind'), stringsAt(node, 'name').join('.')]
    const [left, right] = [field(node, 'lexpr'), field(node, 'rexpr')]
    const rowOf = (one: Fields | undefined): Term[] =>
      (field(one, 'RowExpr') ? list(one, 'RowExpr', 'args') : [one]).map((part) => this.term(part))
    const items = list(right, 'List', 'items')
    if (kind === 'AEXPR_BETWEEN')
      return between(this.term(left), this.term(items[0]), this.term(items[1]))
    if (kind === 'AEXPR_OP') {
      const isRow = operator === '=' && field(left, 'RowExpr') !== undefined
      return isRow
        ? among(rowOf(left), [rowOf(right)])
        : compare(this.term(left), operator, this.term(right))
    }
    if (operator !== '=') return anyRow
    if (kind === 'AEXPR_IN') return among(rowOf(left), items.map(rowOf))
    if (kind !== 'AEXPR_OP_ANY') return anyRow
    if (field(right, 'A_ArrayExpr'))
      return among(rowOf(left), list(right, 'A_ArrayExpr', 'elements').map(rowOf))
    const [{ column }, { operand }] = [this.term(left), this.term(right)]
    return column && operand ? { kind: 'inArray', column, operand } : anyRow
  }

  #read(node: Fields): Query {
    const { targetList, havingClause, sortClause, groupClause, distinctClause } = node
    const { from, subqueries } = this.from(list(node, 'fromClause'))
    const ownClauses = { ...node, withClause: 0, fromClause: 0, larg: 0, rarg: 0 }
    const setOperands = ['larg', 'rarg'].flatMap((side) =>
      side in node ? this.query(field(node, side)!) : [],
    )
    const outputs = list(targetList).map((item) => this.#output(field(item, 'ResTarget')!))
    const calls: Query['calls'][number][] = []
    const windows: Term[][] = []
    walkOwn(
      [targetList, node['whereClause'], havingClause, sortClause, distinctClause],
      (kind, call) => {
        const name = callNameOf(kind, call)
        if (name === undefined) return
        const over = windowOf(call)
        if (over === undefined) calls.push({ name, columns: this.#columnsIn(call) })
        else windows.push(list(over, 'partitionClause').map((one) => this.term(one)))
      },
    )
    const on = list(distinctClause).filter((one) => Object.keys(one).length > 0)
    const isGrouped = groupClause !== undefined || havingClause !== undefined
    const firstTarget = field(list(targetList)[0], 'ResTarget')
    return {
      ...emptyQuery,
      start:
        firstTarget === undefined ? (setOperands[0]?.start ?? 0) : this.text.startOf(firstTarget),
      with: this.with(node),
      from,
      where: this.condition(field(node, 'whereClause')),
      subqueries: [...subqueries, ...setOperands, ...this.subqueries(ownClauses)],
      outputs,
      calls,
      groupBy: isGrouped ? list(groupClause).map((one) => this.term(one)) : undefined,
      distinct:
        distinctClause === undefined
          ? undefined
          : on.length === 0
            ? outputs
            : on.map((one) => this.#distinctOn(one, outputs)),
      windows,
      orderBy: list(sortClause).map((one) => this.term(field(one, 'SortBy', 'node'))),
      hasLimit: 'limitCount' in node,
      offset: 'limitOffset' in node ? this.term(field(node, 'limitOffset')) : undefined,
      singleShardFeature: singleShardFeatureOf(node),
    }
  }

  #columnsIn(root: Fields): ColumnName[] {
    const columns: ColumnName[] = []
    walkOwn(root, (kind, node) => {
      const { column } = kind === 'ColumnRef' ? this.term({ ColumnRef: node }) : {}
      if (column !== undefined) columns.push(column)
      else if (kind === 'SubLink') columns.push(unknownColumn)
      else if (kind === 'ColumnRef')
        columns.push({ table: stringsAt(node, 'fields').at(-2), column: '' })
    })
    return columns
  }

  /** In DISTINCT ON, an unqualified name refers to an output before a table column. */
  #distinctOn(node: Fields, outputs: readonly Output[]): Output {
    const term = this.term(node)
    const isReferenced = ({ name }: Output): boolean =>
      term.column?.table === undefined && name !== undefined && name === term.column?.spelled
    return outputs.find(isReferenced) ?? { ...term, name: undefined }
  }

  #output(target: Fields): Output {
    const fields = list(target, 'val', 'ColumnRef', 'fields')
    if (field(fields.at(-1), 'A_Star') !== undefined) {
      return { name: undefined, star: { table: stringsAt(fields).at(-2) } }
    }
    const term = this.term(field(target, 'val'))
    return { ...term, name: stringAt(target, 'name') ?? term.column?.spelled }
  }

  #source(wrapped: Fields, conditions: unknown[]): Source {
    const [kind, node] = Object.entries(wrapped)[0] as [string, Fields]
    const alias = stringAt(node, 'alias', 'aliasname')
    const isRenamed = field(node, 'alias', 'colnames') !== undefined
    if (kind === 'RangeVar') {
      return {
        kind: 'table',
        table: this.nameOf(node),
        alias: alias ?? stringAt(node, 'relname')!,
        isRenamed,
      }
    }
    if (kind === 'RangeSubselect') {
      const query = this.query(field(node, 'subquery', 'SelectStmt')!)
      return { kind: 'derived', query, alias: alias ?? '', isLateral: 'lateral' in node, isRenamed }
    }
    if (kind === 'RangeTableSample') {
      conditions.push(node['args'])
      return this.#source(field(node, 'relation')!, conditions)
    }
    if (kind !== 'JoinExpr')
      return { kind: 'opaque', alias: alias ?? '', queries: this.subqueries(node) }
    const inner = alias === undefined ? conditions : []
    inner.push(node['quals'])
    const join: Source = {
      kind: joins[stringAt(node, 'jointype') as keyof typeof joins] ?? 'inner',
      left: this.#source(field(node, 'larg')!, inner),
      right: this.#source(field(node, 'rarg')!, inner),
      on: this.condition(field(node, 'quals')),
      using: stringsAt(node, 'usingClause').map((name) => name!),
    }
    if (alias === undefined) return join
    return {
      kind: 'opaque',
      alias,
      queries: [{ ...emptyQuery, from: [join], subqueries: this.subqueries(inner) }],
    }
  }
}

function singleShardFeatureOf(node: Fields): string | undefined {
  const operation = stringAt(node, 'op')?.slice('SETOP_'.length)
  if (operation !== 'NONE') return operation
  if (node['limitOption'] === 'LIMIT_OPTION_WITH_TIES') return 'WITH TIES'
  if (list(node, 'groupClause').some((one) => 'GroupingSet' in one)) return 'a grouping set'
  return undefined
}
