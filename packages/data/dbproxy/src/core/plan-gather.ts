/**
 * Plans a SELECT whose groups or DISTINCT span shards. Each shard returns partial rows. The engine
 * combines them if it can do so exactly (plan-combination.ts), and otherwise one database does:
 *
 *     SELECT city, avg(amount) FROM orders GROUP BY city HAVING count(*) > 9
 *     each shard   SELECT city c0, sum(amount) c1, count(amount) c2, count(*) c3 … GROUP BY 1
 *     then one     SELECT c0, sum(c1) / sum(c2) FROM (rows) GROUP BY c0 HAVING sum(c3) > 9
 */
import { compose, type Sql } from './compose.ts'
import type { ColumnType } from './context.ts'
import type { TypeUse } from './fast-path-support.ts'
import { checkShape } from './gather-checks.ts'
import { GatherQueryBuilder, type Conversions } from './gather-query.ts'
import type { Combination } from './plan-combination.ts'
import { limitOf, windowOf } from './plan-stream.ts'
import type { GeneralPlan, Select, SortKey, Window } from './select-plans.ts'

export interface GatherPlan extends Window {
  readonly kind: 'gather'
  readonly shards: readonly number[]
  /**
   * The query for each shard, sorted by `groups`. It exposes the partial columns to the engine. If
   * the engine may combine them, they follow one visible column for each output of the client.
   */
  partial(names?: readonly string[]): Sql
  readonly combination: Combination
  /**
   * The group keys by which the partial rows are sorted. Empty if the final aggregation cannot
   * process the rows in batches.
   */
  readonly groups: readonly SortKey[]
  /** The keys of ORDER BY. Empty if the batches already arrive in that order. */
  readonly keys: readonly SortKey[]
  /**
   * A query that returns no rows, only the column names. Undefined if the names are already known.
   */
  readonly naming: Sql | undefined
  /** How the final aggregation uses each partial column. */
  readonly uses: readonly TypeUse[]
  /** The plan to use if the fast path does not support one of the column types. */
  readonly fallback: () => GeneralPlan
  /** Returns the plan that replaces this one, if a sum of these types needs other partial columns. */
  convert?(types: readonly ColumnType[]): GatherPlan | undefined
  /**
   * Builds the statement of the final aggregation.
   *
   * @param rows the partial rows, as SQL literals.
   * @param isBatch whether the rows are one of several batches. The statement then ignores OFFSET
   *   and exposes `keys`.
   */
  finish(
    types: readonly ColumnType[],
    rows: readonly (readonly string[])[],
    isBatch: boolean,
    names?: readonly string[],
  ): Sql
}

export function planGather(select: Select, conversions: Conversions = new Map()): GatherPlan {
  const { shards, sql, outline, clauses } = select
  checkShape(select)
  const window = windowOf(select)
  const builder = new GatherQueryBuilder(select, [], conversions)
  const partial = builder.partial()
  const { groups, keys, uses } = builder
  const combination = builder.combination()
  return {
    kind: 'gather',
    shards,
    ...window,
    groups,
    keys,
    uses,
    naming: clauses.items.some(({ isNameGuessed }) => isNameGuessed)
      ? compose(sql, outline, [{ start: 0, end: clauses.orderEnd }, ' LIMIT 0'])
      : undefined,
    fallback: () => select.general('the fast path cannot merge values of one of the column types'),
    combination,
    partial: (names) => compose(sql, outline, builder.exposed(combination, names)),
    convert(types) {
      if (conversions.size > 0 || select.context.grammar.name !== 'mysql') return undefined
      const needed = builder.findConversions(types)
      return needed.size === 0 ? undefined : planGather(select, needed)
    },
    finish(types, rows, isBatch, names) {
      const limitClause = isBatch ? limitOf(window) : buildFinalLimit(window)
      return compose(sql, outline, [
        new GatherQueryBuilder(select, types, conversions).final(partial, rows, isBatch, names),
        limitClause,
      ])
    },
  }
}

function buildFinalLimit({ count, offset }: Window): string {
  const maxCount = Number.MAX_SAFE_INTEGER
  return count >= maxCount && offset === 0
    ? ''
    : ` LIMIT ${Math.min(count, maxCount)} OFFSET ${offset}`
}
