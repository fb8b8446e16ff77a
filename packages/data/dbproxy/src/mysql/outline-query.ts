/** Converts the queries of a MySQL syntax tree to outlines. */
import { walkMysql, withoutParentheses, type AstNode } from '@settee/sql/internal/mysql'
import type * as Ast from '@settee/sql/internal/mysql'
import { among, anyRow, between, compare, emptyQuery, unknownColumn } from '../core/outline.ts'
import type { Clauses, Condition, Expression, FunctionCall, Output } from '../core/outline.ts'
import type { Query, Source, Term, WithTable } from '../core/outline.ts'
import type { TableName } from '../core/ranges.ts'

/** The maximum length of a column name, in bytes. */
const maxNameLength = 255

/**
 * Matches a column or a short call such as `sum(o.amount)`. For these, the name of the result
 * column is known without querying the server.
 */
const plainItem = /^(?:[a-z_`][\w.`]*|\w+\([\w .`*+,-]{0,50}\))$/i

export function nameOf({ name, schema, start }: Ast.TableName): TableName {
  return { name: name.name.toLowerCase(), spelled: name.name, schema: schema?.name, start }
}

export function termOf(input: Ast.Expression | Ast.Star): Term {
  const node = input.kind === 'star' ? input : withoutParentheses(input)
  const { start } = node
  if (node.kind === 'column') {
    return { column: { table: node.table?.name, column: node.column.name.toLowerCase() } }
  }
  if (node.kind === 'parameter') return { operand: { kind: 'parameter', index: node.index, start } }
  if (node.kind === 'null') return { operand: { kind: 'null', start } }
  if (node.kind === 'number') return { operand: { kind: 'number', text: node.text, start } }
  if (node.kind === 'unary' && node.operator === '-' && node.operand.kind === 'number') {
    return { operand: { kind: 'number', text: `-${node.operand.text}`, start } }
  }
  const isText = node.kind === 'string' && (node.charset ?? 'utf8').startsWith('utf8')
  if (isText || (node.kind === 'temporal' && node.type !== 'time')) {
    return { operand: { kind: 'string', text: node.value, start } }
  }
  if (node.kind !== 'hex' || node.charset !== 'utf8mb4') return binaryUuidOf(node)
  return { operand: { kind: 'string', text: Buffer.from(node.digits, 'hex').toString(), start } }
}

/** The 16 bytes of `x'…'`, `UNHEX(…)` and `UUID_TO_BIN(…)`. */
function binaryUuidOf(node: Ast.Expression | Ast.Star): Term {
  if (node.kind === 'hex' && node.digits.length === 32) {
    // `start` is the offset of the quote, where a cached route looks for the literal.
    return { operand: { kind: 'string', text: node.digits, start: node.start + 1, cast: 'uuid' } }
  }
  if (node.kind !== 'call' || node.schema !== undefined || node.args.length !== 1) return {}
  const { operand } = /^(?:unhex|uuid_to_bin)$/.test(node.name) ? termOf(node.args[0]!) : {}
  return operand && !operand.cast ? { operand: { ...operand, cast: 'uuid' } } : {}
}

export function expressionOf(node: Ast.Expression | Ast.Star): Expression {
  return { start: node.start, end: node.end, ...termOf(node) }
}

/** Visits the nodes of one query. A subquery's root node is visited, but not its children. */
function visitOwnNodes(
  roots: readonly (AstNode | undefined)[],
  visit: (node: AstNode) => void,
): void {
  for (const root of roots) {
    if (root === undefined) continue
    walkMysql(root, (node) => {
      visit(node)
      return !isQuery(node)
    })
  }
}

function isQuery(node: AstNode): node is Ast.Query {
  return node.kind === 'query' && 'body' in node
}

function columnsIn(roots: readonly (AstNode | undefined)[]): Expression[] {
  const columns: Expression[] = []
  visitOwnNodes(
    roots,
    (node) => node.kind === 'column' && columns.push(expressionOf(node as Ast.ColumnReference)),
  )
  return columns
}

export function callsIn(roots: readonly (AstNode | undefined)[]): Ast.FunctionCall[] {
  const calls: Ast.FunctionCall[] = []
  visitOwnNodes(roots, (node) => node.kind === 'call' && calls.push(node as Ast.FunctionCall))
  return calls
}

/**
 * Reads the queries of one statement. Each query is read only once, so a subquery is the same
 * object in a condition and in its parent's `subqueries`.
 */
export class QueryReader {
  readonly #queryCache = new Map<Ast.Query, Query>()

  query(node: Ast.Query): Query {
    const query = this.#queryCache.get(node) ?? this.#read(node)
    this.#queryCache.set(node, query)
    return query
  }

  subqueries(roots: readonly (AstNode | undefined)[]): Query[] {
    const queries: Query[] = []
    visitOwnNodes(roots, (node) => isQuery(node) && queries.push(this.query(node)))
    return queries
  }

  with(clause: Ast.WithClause | undefined): WithTable[] {
    return (clause?.tables ?? []).map(({ name, query, columns }) => ({
      name: name.name,
      query: this.query(query),
      isRenamed: columns !== undefined,
      isRecursive: clause!.isRecursive,
    }))
  }

  /** The tables of a FROM, and the subqueries of its conditions. */
  from(references: Ast.TableReferences | undefined): { from: Source[]; subqueries: Query[] } {
    const conditions: Ast.Expression[] = []
    const from = (references?.items ?? []).map((item) => this.#source(item, conditions))
    return { from, subqueries: this.subqueries(conditions) }
  }

  condition(input: Ast.Expression | undefined): Condition {
    const node = input && withoutParentheses(input)
    if (node?.kind === 'logical') {
      return { kind: node.operator, parts: node.operands.map((part) => this.condition(part)) }
    }
    if (node?.kind === 'binary') {
      if (node.operator === '=' && node.left.kind === 'row')
        return among(rowOf(node.left), [rowOf(node.right)])
      return compare(termOf(node.left), node.operator, termOf(node.right))
    }
    if (node === undefined || !('isNegated' in node) || node.isNegated) return anyRow
    if (node.kind === 'in') return among(rowOf(node.operand), node.items.map(rowOf))
    const value = termOf(node.operand)
    if (node.kind === 'between') return between(value, termOf(node.low), termOf(node.high))
    if (node.kind !== 'inQuery' || value.column === undefined) return anyRow
    return { kind: 'inQuery', column: value.column, query: this.query(node.query) }
  }

  #read(node: Ast.Query): Query {
    const { limit, orderBy } = node
    const body = this.#body(node.body, orderBy)
    return {
      ...body,
      start: node.start,
      with: this.with(node.with),
      subqueries: [...body.subqueries, ...this.subqueries([orderBy])],
      orderBy: (orderBy?.items ?? []).map(({ expression }) => termOf(expression)),
      hasLimit: limit !== undefined,
      singleShardFeature: node.into === undefined ? body.singleShardFeature : 'INTO',
    }
  }

  #body(body: Ast.QueryBody, orderBy?: Ast.OrderBy): Query {
    const singleShardQuery = (singleShardFeature: string, subqueries: Query[]): Query => ({
      ...emptyQuery,
      singleShardFeature,
      subqueries,
    })
    if (body.kind === 'setOperation') {
      return singleShardQuery(body.operator.toUpperCase(), [
        this.#body(body.left),
        this.#body(body.right),
      ])
    }
    if (body.kind === 'parenthesized')
      return singleShardQuery('a query in parentheses', [this.query(body.query)])
    if (body.kind === 'values') return singleShardQuery('VALUES', this.subqueries(body.rows))
    if (body.kind === 'table')
      return { ...singleShardQuery('TABLE', []), from: [this.#source(body.table, [])] }
    const { from, subqueries } = this.from(body.from)
    const outputs = body.items.map(outputOf)
    const calls = callsIn([...body.items, body.where, body.having, orderBy])
    const ownNodes = [...body.items, body.where, body.groupBy, body.having, body.windows]
    const isGrouped = body.groupBy !== undefined
    const foundRowsModifier = body.modifiers.find((word) => word === 'SQL_CALC_FOUND_ROWS')
    const rownumFeature = callsIn(ownNodes).some(({ name }) => name === 'rownum')
      ? 'ROWNUM'
      : undefined
    return {
      ...emptyQuery,
      start: body.start,
      from,
      where: this.condition(body.where?.condition),
      subqueries: [...subqueries, ...this.subqueries(ownNodes)],
      outputs,
      calls: calls
        .filter(({ over }) => over === undefined)
        .map((call) => ({
          name: call.name,
          columns: [
            ...columnsIn([call]).map(({ column }) => column!),
            ...this.subqueries([call]).map(() => unknownColumn),
          ],
        })),
      groupBy: isGrouped
        ? body.groupBy.items.map(({ expression }) => termOf(expression))
        : undefined,
      distinct: body.isDistinct ? outputs : undefined,
      windows: calls.flatMap(({ over }) =>
        over === undefined ? [] : [over.partitionBy.map(termOf)],
      ),
      singleShardFeature:
        body.groupBy?.hasRollup === true ? 'WITH ROLLUP' : (foundRowsModifier ?? rownumFeature),
    }
  }

  #source(node: Ast.TableReference, conditions: Ast.Expression[]): Source {
    if (node.kind === 'parenthesizedTables') {
      return node.references.items
        .map((item) => this.#source(item, conditions))
        .reduce((left, right) => ({ kind: 'inner', left, right, on: anyRow, using: [] }))
    }
    if (node.kind === 'join') {
      if (node.on !== undefined) conditions.push(node.on)
      return {
        kind: node.join === 'left' || node.join === 'right' ? node.join : 'inner',
        left: this.#source(node.left, conditions),
        right: this.#source(node.right, conditions),
        on: this.condition(node.on),
        using: (node.using ?? []).map(({ name }) => name.toLowerCase()),
      }
    }
    const alias = node.alias?.name ?? (node.kind === 'namedTable' ? node.name.name.name : '')
    if (node.kind === 'namedTable')
      return { kind: 'table', table: nameOf(node.name), alias, isRenamed: false }
    if (node.kind === 'tableFunction')
      return { kind: 'opaque', alias, queries: this.subqueries(node.args) }
    const { isLateral, columns } = node
    return {
      kind: 'derived',
      query: this.query(node.query),
      alias,
      isLateral,
      isRenamed: columns !== undefined,
    }
  }
}

function rowOf(node: Ast.Expression): Term[] {
  return node.kind === 'row' ? node.values.map(termOf) : [termOf(node)]
}

function outputOf({ expression, alias }: Ast.SelectItem): Output {
  if (expression.kind === 'star')
    return { name: undefined, star: { table: expression.table?.name } }
  const term = termOf(expression)
  return { ...term, name: alias?.name.toLowerCase() ?? term.column?.column }
}

/** Requires a query without a `singleShardFeature`. */
export function clausesOf({ query: node, hints }: Ast.SelectStatement, text: string): Clauses {
  const body = node.body as Ast.SelectBlock
  const { orderBy, limit, locking } = node
  const roots = [...body.items, body.having, orderBy]
  const subqueries: number[] = []
  visitOwnNodes(roots, (one) => isQuery(one) && subqueries.push(one.start))
  const itemsEnd = body.items.at(-1)!.end
  // FROM DUAL has no syntax node. It can be ignored, because it reads no rows from shards.
  const whereEnd = (body.where ?? body.from)?.end ?? itemsEnd
  const isUnsupportedLimit =
    limit !== undefined && /\b(?:TIES|EXAMINED)\b/i.test(text.slice(limit.start, limit.end))
  return {
    selectStart: body.start,
    hint: hints.find(({ start }) => start > body.start && start < body.items[0]!.start),
    items: body.items.map((item) => ({
      ...expressionOf(item.expression),
      name: columnNameOf(item, text),
      isNameGuessed: item.alias === undefined && !plainItem.test(text.slice(item.start, item.end)),
    })),
    itemsEnd,
    whereEnd,
    groupBy: (body.groupBy?.items ?? []).map(({ expression }) => expressionOf(expression)),
    having: body.having && expressionOf(body.having.condition),
    orderBy: (orderBy?.items ?? []).map(({ expression, direction }) => ({
      ...expressionOf(expression),
      isDescending: direction === 'desc',
      isNullFirst: direction !== 'desc',
    })),
    orderEnd: (orderBy ?? body).end,
    count: isUnsupportedLimit ? {} : limit?.count && termOf(limit.count),
    offset: limit?.offset && termOf(limit.offset),
    lock: locking[0] && { start: locking[0].start, end: locking.at(-1)!.end },
    calls: callsIn(roots).map((call) => callOf(call, text)),
    columns: columnsIn(roots),
    subqueries,
    singleShardFeature: body.windows && 'WINDOW',
  }
}

export function columnNameOf(
  { expression, alias }: Ast.SelectItem,
  text: string,
): string | undefined {
  if (expression.kind === 'star') return undefined
  const expressionText = text.slice(expression.start, expression.end)
  return alias?.name ?? ownNameOf(expression) ?? expressionText.slice(0, maxNameLength)
}

/** Columns and literals keep their names inside parentheses and after a unary plus. */
function ownNameOf(input: Ast.Expression): string | undefined {
  const node = withoutParentheses(input)
  if (node.kind === 'unary' && node.operator === '+') return ownNameOf(node.operand)
  if (node.kind === 'column') return node.column.name
  if (node.kind === 'number') return node.text
  if (node.kind === 'null') return 'NULL'
  return node.kind === 'string' ? node.value : undefined
}

function callOf(call: Ast.FunctionCall, text: string): FunctionCall {
  const { start, end, name, isDistinct, args, orderBy } = call
  return {
    start,
    end,
    name: call.schema === undefined ? name : `.${name}`,
    isWindow: call.over !== undefined,
    nameEnd: text.indexOf('(', start),
    isDistinct,
    argument: args.length === 1 && orderBy === undefined ? expressionOf(args[0]!) : undefined,
  }
}
