/** Splits a SELECT into the shards' partial query and the final aggregation. */
import { commas, isWithin, replace, type Piece } from './compose.ts'
import { isAggregate, type ColumnType } from './context.ts'
import { createTimeCheck } from './local-time.ts'
import { exactName } from './outline.ts'
import type { Expression, FunctionCall, Item } from './outline.ts'
import { wordsIn } from './plan-schema.ts'
import { aliasOf, checkNotConstant, directionOf, expose, resolveGroupKey } from './plan-stream.ts'
import { itemOf, findAliasedOutput, textOf, notOnFastPath } from './plan-stream.ts'
import { hasFixedDecimals, type TypeUse } from './fast-path-support.ts'
import { checkNoDivision, isDistinctAdditive } from './gather-checks.ts'
import { buildAverage, buildFixedDouble, buildWideSum, needsConversion } from './merged-sums.ts'
import type { Range } from './ranges.ts'
import type { Select, SortKey } from './select-plans.ts'
import { planCombination, totalKinds, type Combination, type Total } from './plan-combination.ts'

/** The types of the partial columns that the shards must convert, by the columns' identities. */
export type Conversions = ReadonlyMap<string, ColumnType>

/**
 * The role of a partial column. `group`: a key of GROUP BY or DISTINCT. `carried`: the shards group
 * by the column, but the final aggregation does not. `dependent`: the column has one value per
 * group.
 */
type Role = 'group' | 'carried' | 'dependent' | 'aggregate'

/**
 * Where an expression occurs in the SELECT. `sorted` means an output that is referenced by its name
 * or ordinal.
 */
type ExpressionPosition = 'item' | 'sorted' | 'having' | 'order'

interface PartialColumn {
  readonly identity: string
  readonly range: Range
  readonly piece: Piece
  readonly role: Role
  use: TypeUse
}

function indexOf(column: string): number {
  return Number(column.slice('settee_c'.length))
}

export class GatherQueryBuilder {
  readonly groups: readonly SortKey[]
  readonly keys: readonly SortKey[]
  readonly #select: Select
  readonly #types: readonly ColumnType[]
  readonly #conversions: Conversions
  /** The identities of the partial sums, and of the operands of DISTINCT sums. */
  readonly #addends = new Set<string>()
  readonly #columns: PartialColumn[] = []
  readonly #aggregates: readonly FunctionCall[]
  readonly #items: readonly Piece[]
  readonly #having: Piece | undefined
  readonly #order: readonly Piece[]
  readonly #sortExpressions: readonly Expression[]
  /** The expressions and aggregate calls that the engine can compute from partial columns. */
  readonly #totals = new Map<Range, Total>()

  constructor(select: Select, types: readonly ColumnType[], conversions: Conversions) {
    const { clauses, context, analysis } = select
    this.#select = select
    this.#types = types
    this.#conversions = conversions
    this.#aggregates = clauses.calls.filter(({ name }) => isAggregate(context, name))
    for (const key of analysis.isAggregated ? clauses.groupBy : clauses.items) {
      const expression = analysis.isAggregated ? this.#groupKeyOf(key) : key
      this.#addColumn(this.#identityOf(expression), expression, 'group', 'grouped')
    }
    const groupCount = this.#columns.length
    this.#items = clauses.items.map((item) => this.#translate(item, 'item'))
    this.#having = clauses.having && this.#translate(clauses.having, 'having')
    const order = clauses.orderBy.map((key) => this.#sortKeyOf(key))
    this.#sortExpressions = order
    this.#order = order.map((key) =>
      this.#translate(key, clauses.items.some((one) => one === key) ? 'sorted' : 'order'),
    )

    const orderKeys = clauses.orderBy.map((key, at) => ({
      ...key,
      index: this.#findColumnIndex(this.#identityOf(order[at]!)),
    }))
    const isInOrder = orderKeys.every(({ index }) => index >= 0 && index < groupCount)
    const isNullFirst = context.grammar.name === 'mysql'
    const defaultKeys = Array.from({ length: groupCount }, (_, index) => ({
      index,
      start: clauses.selectStart,
      isDescending: false,
      isNullFirst,
    }))
    const needsAllRows = analysis.isAggregated && select.query.distinct !== undefined
    this.groups = needsAllRows ? [] : [...(isInOrder ? orderKeys : []), ...defaultKeys]
    this.keys = isInOrder ? [] : clauses.orderBy.map((key, index) => ({ ...key, index }))
  }

  get uses(): TypeUse[] {
    return this.#columns.map(({ use }) => use)
  }

  findConversions(types: readonly ColumnType[]): Conversions {
    return new Map(
      this.#columns.flatMap(({ identity, use }, at) =>
        this.#addends.has(identity) && needsConversion(types[at]!, use)
          ? [[identity, types[at]!]]
          : [],
      ),
    )
  }

  combination(): Combination {
    if (this.#conversions.size > 0) return { by: 'database', reason: 'the type of a sum' }
    return planCombination(this.#select, this.#totals, this.#groupIndexes(), this.#sortExpressions)
  }

  #groupIndexes(): number[] {
    const isPostgres = this.#select.context.grammar.name === 'postgres'
    return this.#columns.flatMap(({ role }, index) =>
      role === 'group' || (role === 'dependent' && isPostgres) ? index : [],
    )
  }

  partial(extraColumns: readonly Piece[] = []): Piece {
    const { clauses } = this.#select
    const columns = this.#columns.map(({ piece }, index) => [piece, ` AS settee_c${index}`])
    const groupByItems = this.#columns.flatMap(({ role }, index) =>
      role === 'group' || role === 'carried' ? String(index + 1) : [],
    )
    return [
      { start: 0, end: clauses.selectStart },
      ['SELECT ', clauses.hint ?? '', ' ', commas([...columns, ...extraColumns]), ' '],
      { start: clauses.itemsEnd, end: clauses.whereEnd },
      groupByItems.length === 0 ? '' : [' GROUP BY ', commas(groupByItems)],
    ]
  }

  exposed(combination: Combination, names: readonly string[] = []): Piece {
    const { clauses, context } = this.#select
    const order = this.groups.map((key) => `settee_c${key.index}${directionOf(key, context)}`)
    const timeChecks = this.#columns.map(({ range }) => createTimeCheck(range, this.#select, false))
    // If no partial column has the type of an output, the shards also compute that output.
    const typedColumns: Piece[] = []
    const outputs = (combination.by === 'engine' ? combination.outputs : []).map((total, at) => {
      const item = clauses.items[at]!
      const hasOwnType = total.kind === 'avg' || total.isDistinct || total.isZeroIfNull
      if (hasOwnType) typedColumns.push([item, ` AS settee_v${at}`])
      const source = hasOwnType ? `settee_v${at}` : `settee_c${total.index}`
      return `${source} AS ${context.grammar.quote(names[at] ?? item.name!)}`
    })
    const hidden = expose(this.#names(), this.#select, timeChecks)
    return [
      ['SELECT ', clauses.hint ?? '', ' ', commas([...outputs, ...hidden])],
      [' FROM (', this.partial(typedColumns), ') settee_p'],
      order.length === 0 ? '' : [' ORDER BY ', commas(order)],
    ]
  }

  final(
    partial: Piece,
    rows: readonly (readonly string[])[],
    isBatch: boolean,
    names: readonly string[] = [],
  ): Piece {
    const { clauses, context, query, analysis } = this.#select
    const { grammar } = context
    const items = clauses.items.map(({ name }, at) => [
      this.#items[at]!,
      ` AS ${grammar.quote(names[at] ?? name!)}`,
    ])
    const groupByItems = this.#groupIndexes().map((index) => `settee_c${index}`)
    const order = clauses.orderBy.map((key, at) => {
      const position = clauses.items.indexOf(itemOf(key, this.#select)!)
      return [position < 0 ? this.#order[at]! : String(position + 1), directionOf(key, context)]
    })
    return [
      query.distinct === undefined ? 'SELECT ' : 'SELECT DISTINCT ',
      commas([
        ...items,
        ...expose(isBatch && this.keys.length > 0 ? this.#order : [], this.#select),
      ]),
      [' FROM (', this.#tableOf(partial, rows), ') settee_m'],
      analysis.isAggregated && groupByItems.length > 0 ? [' GROUP BY ', commas(groupByItems)] : '',
      this.#having === undefined ? '' : [' HAVING ', this.#having],
      order.length === 0 ? '' : [' ORDER BY ', commas(order)],
    ]
  }

  #names(): string[] {
    return this.#columns.map((_, index) => `settee_c${index}`)
  }

  /**
   * Builds a derived table that contains `rows`. The partial query is included with LIMIT 0, only
   * to supply the column types and collations.
   */
  #tableOf(partial: Piece, rows: readonly (readonly string[])[]): Piece {
    if (this.#select.context.grammar.name === 'mysql') {
      const unionBranches = rows.map((row) => ` UNION ALL SELECT ${row.join()}`).join('')
      return ['SELECT * FROM (', partial, ' LIMIT 0) settee_p', unionBranches]
    }
    const names = this.#names()
    const typedCells = names.map((name) => `(SELECT ${name} FROM settee_p)`).join()
    const values = rows.map((row) => `,(${row.join()})`).join('')
    const table = `(VALUES (${typedCells})${values}) settee_v (${names.join()})`
    return ['WITH settee_p AS (', partial, ` LIMIT 0) SELECT * FROM ${table} OFFSET 1`]
  }

  #groupKeyOf(key: Expression): Expression {
    const select = this.#select
    const expression = resolveGroupKey(key, select)
    if (expression !== key) return expression
    // PostgreSQL reads `GROUP BY (a, b)` as two keys.
    if (select.structure.constructs.some((one) => one.name === 'RowExpr' && isWithin(one, key))) {
      throw notOnFastPath(key.start, 'GROUP BY contains a row constructor')
    }
    checkNotConstant(key, select)
    // MySQL resolves output names inside a GROUP BY expression, but not inside a select list.
    const isMysql = select.context.grammar.name === 'mysql'
    const aliases = select.query.outputs.flatMap(({ name, column }) =>
      name === column?.column ? [] : (name ?? []),
    )
    const text = textOf(key, select).replaceAll(/\w+\(/g, '(')
    const hasAlias = [...wordsIn(text)].some(({ name }) => aliases.includes(name))
    if (isMysql && hasAlias && key.column === undefined) {
      throw notOnFastPath(key.start, 'an expression in GROUP BY may refer to an output column')
    }
    return key
  }

  #sortKeyOf(key: Expression): Expression {
    const item = itemOf(key, this.#select)
    if (item !== undefined) return item
    checkNotConstant(key, this.#select)
    const { query, clauses } = this.#select
    const identity = this.#identityOf(key)
    const matchingItem = clauses.items.find((one) => this.#identityOf(one) === identity)
    if (query.distinct === undefined || matchingItem !== undefined) return key
    throw notOnFastPath(
      key.start,
      'a SELECT DISTINCT is sorted by an expression that is not in its select list',
    )
  }

  /** Rewrites an expression of the client in terms of the partial columns. */
  #translate(expression: Expression, position: ExpressionPosition): Piece {
    const { clauses } = this.#select
    const isInExpression = (one: Pick<Range, 'start'>): boolean => isWithin(one, expression)
    const aggregates = this.#aggregates.filter(isInExpression)
    const columns = clauses.columns.filter(isInExpression)
    const unaggregatedColumns = columns.filter(
      (one) => !aggregates.some((call) => isWithin(one, call)),
    )
    const outputs = new Map(
      columns.map((one) => [one, this.#outputOf(one, position, unaggregatedColumns.includes(one))]),
    )
    const hasOutput = [...outputs.values()].some(Boolean)
    if (!hasOutput && this.#isGroup(expression)) {
      const use = position === 'item' ? 'grouped' : 'compared'
      const name = this.#addColumn(this.#identityOf(expression), expression, 'group', use)
      return this.#noteTotal(expression, 'group', name)
    }
    if (
      !hasOutput &&
      aggregates.length === 0 &&
      !unaggregatedColumns.every((one) => this.#isGroup(one))
    ) {
      return this.#addDependentColumn(expression, position)
    }
    const outermost = aggregates.filter(
      (one) => !aggregates.some((other) => other !== one && isWithin(one, other)),
    )
    const nameOf = (name: Expression): Piece => {
      const output = outputs.get(name)
      if (output !== undefined) return ['(', this.#translate(output, 'sorted'), ')']
      if (!this.#isGroup(name)) return this.#addDependentColumn(name, position)
      return this.#addColumn(this.#identityOf(name), name, 'group', 'compared')
    }
    return replace(expression, [
      ...outermost.map((call) => [call, [' ', this.#mergeAggregate(call), ' ']] as const),
      ...unaggregatedColumns.map((name) => [name, [' ', nameOf(name), ' ']] as const),
    ])
  }

  /** Only MySQL resolves output names in HAVING and inside an expression of ORDER BY. */
  #outputOf(
    name: Expression,
    position: ExpressionPosition,
    isUnaggregated: boolean,
  ): Expression | undefined {
    const select = this.#select
    if (select.context.grammar.name !== 'mysql' || position === 'item' || position === 'sorted') {
      return undefined
    }
    if (isUnaggregated) return aliasOf(name, select)
    // Inside an aggregate, table columns take precedence over output names.
    const { column } = name.column!
    const isColumn = select.analysis.bindings.some(({ columns }) => columns?.includes(column))
    if (isColumn || findAliasedOutput(name, select) === undefined) return undefined
    throw notOnFastPath(name.start, 'an aggregate refers to an output column')
  }

  #isGroup(expression: Expression): boolean {
    return this.#columns[this.#findColumnIndex(this.#identityOf(expression))]?.role === 'group'
  }

  /**
   * An expression with one value per group, such as a column that depends on a grouped primary key.
   * The shards validate the dependency.
   */
  #addDependentColumn(expression: Expression, position: ExpressionPosition): Piece {
    const { clauses, context } = this.#select
    const keys = this.#columns.filter(({ role }) => role === 'group')
    const isColumn = expression.column !== undefined
    // Selecting the expression on the shards is not always safe: a column may be valid only as part
    // of a grouped expression, and an expression may fail for groups that HAVING would have
    // filtered out.
    const isSafe = isColumn
      ? keys.every(({ identity }) => identity.startsWith('.')) ||
        clauses.items.includes(expression as Item)
      : clauses.having === undefined
    if (clauses.groupBy.length === 0 || position === 'having' || !isSafe) {
      throw notOnFastPath(
        expression.start,
        'the statement uses a column that is neither grouped nor aggregated',
      )
    }
    const name = this.#addColumn(
      `one ${this.#identityOf(expression)}`,
      expression,
      'dependent',
      'compared',
    )
    return context.grammar.name === 'mysql'
      ? `MIN(${this.#noteTotal(expression, 'min', name)})`
      : this.#noteTotal(expression, 'group', name)
  }

  #mergeAggregate(call: FunctionCall): Piece {
    const { name, argument } = call
    const { context, analysis } = this.#select
    // Each shard key value is on one shard, so the shards' distinct counts of the key can be added
    // up. That no longer holds if another DISTINCT aggregate makes the shards split their groups
    // further.
    const spansShards = (one: FunctionCall): boolean =>
      isDistinctAdditive(one) && analysis.keyOf(one.argument!) === undefined
    if (isDistinctAdditive(call) && this.#aggregates.some(spansShards))
      return this.#mergeDistinct(call, argument!)
    if (name === 'sum' || name === 'avg') return this.#mergeSum(call)
    const use = name === 'count' || name.startsWith('bit_') ? 'summed' : 'compared'
    const column = this.#noteTotal(call, name, this.#addPartial(call, name, use))
    return name === 'count' ? context.grammar.totalCount(column) : `${name}(${column})`
  }

  /** Returns `column`. */
  #noteTotal(range: Range, name: string, column: string, details?: Partial<Total>): string {
    const kind = totalKinds[name]
    if (kind !== undefined) this.#totals.set(range, { kind, index: indexOf(column), ...details })
    return column
  }

  #mergeSum(call: FunctionCall): Piece {
    const { grammar } = this.#select.context
    const isAverage = call.name === 'avg'
    const range = { start: call.nameEnd, end: call.end }
    const identity = `sum${this.#identityOf(range)}`
    this.#addends.add(identity)
    const sums =
      isAverage && grammar.name === 'postgres'
        ? this.#addColumn(`wide ${identity}`, range, 'aggregate', 'averaged', buildWideSum(call))
        : this.#addPartial(call, 'sum', isAverage ? 'averaged' : 'summed')
    const counts = isAverage ? this.#addPartial(call, 'count', 'summed') : undefined
    const count = counts && `sum(${counts})`
    this.#noteTotal(call, call.name, sums, counts ? { countIndex: indexOf(counts) } : {})
    const fixedType = this.#conversions.get(identity)
    if (fixedType !== undefined) {
      const piece = ['sum', range, ' + 0e0']
      const exact = this.#addColumn(`exact ${identity}`, range, 'aggregate', 'summed', piece)
      return buildFixedDouble(`sum(${sums})`, `sum(${exact})`, fixedType.decimals!, count)
    }
    const type = this.#types[indexOf(sums)]
    return count === undefined
      ? grammar.totalSum(sums, type)
      : buildAverage(sums, count, type?.type)
  }

  /** The shards return each distinct value of the operand once per group. */
  #mergeDistinct(call: FunctionCall, operand: Expression): Piece {
    const identity = this.#identityOf(operand)
    if (call.name !== 'count') this.#addends.add(identity)
    const type = call.name === 'count' ? undefined : this.#conversions.get(identity)
    if (type === undefined) {
      const column = this.#addColumn(identity, operand, 'carried', 'compared')
      return replace(call, [
        [operand, this.#noteTotal(call, call.name, column, { isDistinct: true })],
      ])
    }
    const addNumber = (suffix: string): string =>
      this.#addColumn(`number ${suffix}${identity}`, operand, 'carried', 'summed', [
        '(',
        operand,
        `)${suffix}`,
      ])
    if (!hasFixedDecimals(type)) return replace(call, [[operand, addNumber(' + 0')]])
    const [numbers, exact] = [addNumber(''), addNumber(' + 0e0')]
    const count = call.name === 'avg' ? `count(DISTINCT ${exact})` : undefined
    return buildFixedDouble(
      `sum(DISTINCT ${numbers})`,
      `sum(DISTINCT ${exact})`,
      type.decimals!,
      count,
    )
  }

  /** Adds the column in which each shard applies the aggregate `name` to the arguments of `call`. */
  #addPartial({ nameEnd, end }: FunctionCall, name: string, use: TypeUse): string {
    const range = { start: nameEnd, end }
    return this.#addColumn(name + this.#identityOf(range), range, 'aggregate', use, [name, range])
  }

  /** @param piece what the shards select, if that is not just `range`. */
  #addColumn(
    identity: string,
    range: Range,
    role: Role,
    use: TypeUse,
    piece: Piece = range,
  ): string {
    const existingColumn = this.#columns[this.#findColumnIndex(identity)]
    if (existingColumn === undefined) {
      checkNoDivision(range, this.#select)
      this.#columns.push({ identity, range, piece, role, use })
    } else if (existingColumn.use === 'grouped' || use === 'averaged') existingColumn.use = use
    return `settee_c${this.#findColumnIndex(identity)}`
  }

  #findColumnIndex(identity: string): number {
    return this.#columns.findIndex((one) => one.identity === identity)
  }

  #identityOf(expression: Expression): string {
    const { column } = expression
    if (column === undefined) return ` ${textOf(expression, this.#select)}`
    const table = this.#select.analysis.bindings.length > 1 ? (column.table ?? '') : ''
    return `.${table}.${exactName(column)}`
  }
}
