/**
 * A SELECT whose groups, DISTINCT or windows span shards. Each shard gives partial rows, and one
 * database does the rest with them: so decimals, collations and every function are its own, and
 * Settee computes no value.
 *
 *     SELECT city, avg(amount) FROM orders GROUP BY city HAVING count(*) > 9
 *     each shard   SELECT city c0, sum(amount) c1, count(amount) c2, count(*) c3 … GROUP BY 1
 *     then one     SELECT c0, sum(c1) / sum(c2) FROM (rows) GROUP BY c0 HAVING sum(c3) > 9
 */
import { refuse } from '../errors.ts'
import { commas, compose, isWithin, replace, type Piece, type Sql } from './compose.ts'
import { isAggregate, type ColumnType } from './context.ts'
import type { Expression, FunctionCall, Range } from './outline.ts'
import { aliasOf, expose, groupedBy, itemOf, limitOf, windowOf } from './plan-stream.ts'
import type { Select, SortKey, Window } from './plan-stream.ts'

export interface GatherPlan extends Window {
  readonly kind: 'gather'
  readonly shards: readonly number[]
  /** Exposes its columns, and is sorted by `groups`. */
  readonly partial: Sql
  /** Empty when the rows cannot be finished a part at a time. */
  readonly groups: readonly SortKey[]
  /** ORDER BY, unless parts follow one another in that order anyway. */
  readonly keys: readonly SortKey[]
  /** The partial columns that ORDER BY takes as they are. */
  readonly sorted: readonly SortKey[]
  /**
   * @param rows literals.
   * @param isPart of several: then it keeps what OFFSET would drop, and exposes `keys`.
   */
  finish(types: readonly ColumnType[], rows: readonly (readonly string[])[], isPart: boolean): Sql
}

/** The same function over the results of the shards gives that over all rows. */
const repeatable = /^(?:min|max|bool_and|bool_or|every|bit_and|bit_or|bit_xor)$/
const additive = /^(?:count|sum|avg)$/

export function planGather(select: Select): GatherPlan {
  const { clauses, shards, sql, outline } = select
  const oddity = clauses.oddity ?? (clauses.lock && 'a lock')
  if (oddity !== undefined) {
    const key = select.analysis.anchor!.use!.table!.key
    const reason = `${oddity} cannot be combined with groups that span shards`
    throw refuse(clauses.selectStart, reason, `give ${key} one value, or group by it too`)
  }
  const window = windowOf(select)
  const first = new Gathering(select, [])
  const partial = first.partial()
  const { groups, keys, sorted } = first
  return {
    kind: 'gather',
    shards,
    ...window,
    groups,
    keys,
    sorted,
    partial: compose(sql, outline, first.exposed(partial)),
    finish(types, rows, isPart) {
      const cut = isPart ? limitOf(window) : cutOf(window)
      return compose(sql, outline, [new Gathering(select, types).final(partial, rows, isPart), cut])
    },
  }
}

function cutOf({ count, offset }: Window): string {
  const most = Number.MAX_SAFE_INTEGER
  return count >= most && offset === 0 ? '' : ` LIMIT ${Math.min(count, most)} OFFSET ${offset}`
}

/** `group`: of GROUP BY or DISTINCT. `carried`: only the shards group by it. `dependent`: one for each group. */
type Role = 'group' | 'carried' | 'dependent' | 'aggregate' | 'raw'

interface PartialColumn {
  readonly identity: string
  readonly piece: Piece
  readonly role: Role
}

class Gathering {
  readonly groups: readonly SortKey[]
  readonly keys: readonly SortKey[]
  readonly sorted: readonly SortKey[]
  readonly #select: Select
  readonly #types: readonly ColumnType[]
  readonly #columns: PartialColumn[] = []
  readonly #aggregates: readonly FunctionCall[]
  /** Shards send their rows as they are, because what they could make of them would not add up. */
  readonly #isRaw: boolean
  readonly #items: readonly Piece[]
  readonly #having: Piece | undefined
  readonly #order: readonly Piece[]

  constructor(select: Select, types: readonly ColumnType[]) {
    const { clauses, context, analysis } = select
    this.#select = select
    this.#types = types
    this.#aggregates = clauses.calls.filter(
      (one) => !one.isWindow && isAggregate(context, one.name),
    )
    const hasWindow = clauses.calls.some(({ isWindow }) => isWindow)
    this.#isRaw = analysis.isAggregated ? !this.#aggregates.every(addsUp) : hasWindow
    const star = clauses.items.find(({ name }) => name === undefined)
    if (star !== undefined) {
      throw refuse(
        star.start,
        '* cannot be combined with groups that span shards',
        'list the columns',
      )
    }
    const isDistinctOnly = !analysis.isAggregated && !hasWindow
    for (const key of isDistinctOnly ? clauses.items : clauses.groupBy) {
      const expression = isDistinctOnly ? key : groupedBy(key, select)
      this.#column(this.#identityOf(expression), expression, 'group')
    }
    const groupCount = this.#columns.length
    this.#items = clauses.items.map((item) => this.#translate(item, false))
    this.#having = clauses.having && this.#translate(clauses.having, true)
    const order = clauses.orderBy.map((key) => itemOf(key, select) ?? key)
    this.#order = order.map((key) =>
      this.#translate(key, !clauses.items.some((one) => one === key)),
    )

    const all = clauses.orderBy.map((key, at) => ({
      ...key,
      index: this.#find(this.#identityOf(order[at]!)),
    }))
    this.sorted = all.filter(({ index }) => index >= 0)
    const isInOrder = all.every(({ index }) => index >= 0 && index < groupCount)
    const isNullFirst = context.grammar.name === 'mysql'
    const plain = Array.from({ length: groupCount }, (_, index) => ({
      index,
      start: clauses.selectStart,
      isDescending: false,
      isNullFirst,
    }))
    const isWhole = hasWindow || (analysis.isAggregated && select.query.distinct !== undefined)
    this.groups = isWhole ? [] : [...(isInOrder ? all : []), ...plain]
    this.keys = isInOrder ? [] : clauses.orderBy.map((key, index) => ({ ...key, index }))
  }

  partial(): Piece {
    const { clauses } = this.#select
    const columns = this.#columns.map(({ piece }, index) => [piece, ` AS settee_c${index}`])
    const grouped = this.#columns.flatMap(({ role }, index) =>
      !this.#isRaw && (role === 'group' || role === 'carried') ? String(index + 1) : [],
    )
    return [
      { start: 0, end: clauses.selectStart },
      ['SELECT ', columns.length === 0 ? '1 AS settee_c0' : commas(columns), ' '],
      { start: clauses.itemsEnd, end: clauses.whereEnd },
      grouped.length === 0 ? '' : [' GROUP BY ', commas(grouped)],
    ]
  }

  exposed(partial: Piece): Piece {
    const order = this.groups.map((key) => `settee_c${key.index}${this.#directionOf(key)}`)
    return [
      ['SELECT ', commas(expose(this.#names(), this.#select)), ' FROM (', partial, ') settee_p'],
      order.length === 0 ? '' : [' ORDER BY ', commas(order)],
    ]
  }

  final(partial: Piece, rows: readonly (readonly string[])[], isPart: boolean): Piece {
    const { clauses, context, query, analysis } = this.#select
    const { grammar } = context
    const items = clauses.items.map(({ name }, at) => [
      this.#items[at]!,
      ` AS ${grammar.quote(name!)}`,
    ])
    const isGrouping = ({ role }: PartialColumn): boolean =>
      role === 'group' || (role === 'dependent' && grammar.name === 'postgres')
    const grouped = this.#columns.flatMap((one, index) =>
      isGrouping(one) ? `settee_c${index}` : [],
    )
    const order = clauses.orderBy.map((key, at) => {
      const place = clauses.items.indexOf(itemOf(key, this.#select)!)
      return [place < 0 ? this.#order[at]! : String(place + 1), this.#directionOf(key)]
    })
    return [
      query.distinct === undefined ? 'SELECT ' : 'SELECT DISTINCT ',
      commas([
        ...items,
        ...expose(isPart && this.keys.length > 0 ? this.#order : [], this.#select),
      ]),
      [' FROM (', this.#tableOf(partial, rows), ') settee_m'],
      analysis.isAggregated && grouped.length > 0 ? [' GROUP BY ', commas(grouped)] : '',
      this.#having === undefined ? '' : [' HAVING ', this.#having],
      order.length === 0 ? '' : [' ORDER BY ', commas(order)],
    ]
  }

  #names(): string[] {
    return Array.from(
      { length: Math.max(1, this.#columns.length) },
      (_, index) => `settee_c${index}`,
    )
  }

  /** The rows, with the types and collations of the partial query, which itself gives none. */
  #tableOf(partial: Piece, rows: readonly (readonly string[])[]): Piece {
    if (this.#select.context.grammar.name === 'mysql') {
      const arms = rows.map((row) => ` UNION ALL SELECT ${row.join()}`).join('')
      return ['SELECT * FROM (', partial, ' LIMIT 0) settee_p', arms]
    }
    const names = this.#names()
    const typed = names.map((name) => `(SELECT ${name} FROM settee_p)`).join()
    const values = rows.map((row) => `,(${row.join()})`).join('')
    const table = `(VALUES (${typed})${values}) settee_v (${names.join()})`
    return ['WITH settee_p AS (', partial, ` LIMIT 0) SELECT * FROM ${table} OFFSET 1`]
  }

  #directionOf({
    isDescending,
    isNullFirst,
  }: Pick<SortKey, 'isDescending' | 'isNullFirst'>): string {
    const nulls = isNullFirst ? ' NULLS FIRST' : ' NULLS LAST'
    return (
      (isDescending ? ' DESC' : '') + (this.#select.context.grammar.name === 'mysql' ? '' : nulls)
    )
  }

  /** An expression of the client in terms of the partial columns. */
  #translate(expression: Expression, seesOutputs: boolean): Piece {
    const { clauses, context } = this.#select
    const within = (one: Pick<Range, 'start'>): boolean => isWithin(one, expression)
    const aggregates = this.#aggregates.filter(within)
    const columns = clauses.columns.filter(within)
    const subquery = clauses.subqueries.find((start) => within({ start }))
    const outputOf = (name: Expression): Expression | undefined =>
      seesOutputs && context.grammar.name === 'mysql' ? aliasOf(name, this.#select) : undefined
    const hasWindow = clauses.calls.some((one) => one.isWindow && within(one))
    if (aggregates.length === 0 && !hasWindow && !columns.some(outputOf)) {
      const isConstant = columns.length === 0 && subquery === undefined
      const isKnown = this.#find(this.#identityOf(expression)) >= 0
      return isConstant && !isKnown ? expression : this.#dependent(expression)
    }
    if (subquery !== undefined) {
      throw refuse(subquery, 'a subquery beside an aggregate of several shards', 'ask for it first')
    }
    const outermost = aggregates.filter(
      (one) => !aggregates.some((other) => other !== one && isWithin(one, other)),
    )
    const loose = columns.filter((one) => !aggregates.some((call) => isWithin(one, call)))
    return replace(expression, [
      ...outermost.map((call) => [call, this.#aggregate(call)] as const),
      ...loose.map((name) => {
        const output = outputOf(name)
        return [
          name,
          output ? ['(', this.#translate(output, false), ')'] : this.#dependent(name),
        ] as const
      }),
    ])
  }

  #dependent(expression: Expression): Piece {
    const { analysis, clauses, context } = this.#select
    const identity = this.#identityOf(expression)
    if (!analysis.isAggregated) {
      if (this.#isRaw || this.#find(identity) >= 0) return this.#column(identity, expression, 'raw')
      throw refuse(expression.start, 'DISTINCT is sorted by what it does not select', 'select it')
    }
    if (this.#columns[this.#find(identity)]?.role === 'group')
      return this.#column(identity, expression, 'group')
    if (clauses.groupBy.length === 0) {
      throw refuse(
        expression.start,
        'each shard has another value for this',
        'aggregate it, or ask for it alone',
      )
    }
    const name = this.#column(`one ${identity}`, expression, 'dependent')
    return context.grammar.name === 'mysql' ? `MIN(${name})` : name
  }

  #aggregate(call: FunctionCall): Piece {
    const { name, argument } = call
    const { clauses, context, analysis } = this.#select
    if (this.#isRaw) {
      const columns = clauses.columns.filter((one) => isWithin(one, call))
      return replace(
        call,
        columns.map((one) => [one, this.#column(this.#identityOf(one), one, 'raw')]),
      )
    }
    // Each key is on one shard, so its counts add up, unless another DISTINCT splits the groups there.
    const isSpread = (one: FunctionCall): boolean =>
      isOfDistinct(one) && analysis.keyOf(one.argument!) === undefined
    if (isOfDistinct(call) && this.#aggregates.some(isSpread)) {
      const identity = this.#identityOf(argument!)
      return replace(call, [[argument!, this.#column(identity, argument!, 'carried')]])
    }
    const rest = { start: call.nameEnd, end: call.end }
    const part = (as: string): string =>
      this.#column(as + this.#identityOf(rest), [as, rest], 'aggregate')
    if (name === 'count') return context.grammar.totalCount(part(name))
    if (name === 'avg') return `(sum(${part('sum')}) / nullif(sum(${part('count')}), 0))`
    const column = part(name)
    if (name !== 'sum') return `${name}(${column})`
    return context.grammar.totalSum(column, this.#types[Number(column.slice('settee_c'.length))])
  }

  #column(identity: string, piece: Piece, role: Role): string {
    const known = this.#find(identity)
    return `settee_c${known >= 0 ? known : this.#columns.push({ identity, piece, role }) - 1}`
  }

  #find(identity: string): number {
    return this.#columns.findIndex((one) => one.identity === identity)
  }

  #identityOf({ column, start, end }: Expression): string {
    const { analysis, sql } = this.#select
    if (column === undefined) return sql.text.slice(start, end)
    return `.${analysis.bindings.length > 1 ? (column.table ?? '') : ''}.${column.column}`
  }
}

function isOfDistinct({ name, isDistinct }: FunctionCall): boolean {
  return isDistinct && additive.test(name)
}

function addsUp({ name, isDistinct, argument }: FunctionCall): boolean {
  if (additive.test(name)) return !isDistinct || argument !== undefined
  return repeatable.test(name) && !(isDistinct && name === 'bit_xor')
}
