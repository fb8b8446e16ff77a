/**
 * Decides whether the engine combines the partial rows of a gather plan. The engine evaluates no
 * SQL, so each output and sort key must be a group key or one aggregate.
 */
import { isWithin } from './compose.ts'
import type { Range } from './ranges.ts'
import type { Select, SortKey } from './select-plans.ts'

/** A value of a group, computed from the partial column at `index`. */
export interface Total {
  readonly kind: 'group' | 'min' | 'max' | 'count' | 'sum' | 'avg'
  readonly index: number
  /** The partial counts of an average. */
  readonly countIndex?: number
  /** The partial column has the operand's values, which may repeat. */
  readonly isDistinct?: boolean
  readonly isZeroIfNull?: boolean
}

export interface EngineCombination {
  readonly by: 'engine'
  readonly groupIndexes: readonly number[]
  readonly outputs: readonly Total[]
  readonly order: readonly (Total & SortKey)[]
  /** `signs` are the results of comparing the total with `number` that keep the group. */
  readonly having:
    | (Total & { readonly signs: readonly number[]; readonly number: string })
    | undefined
}

export type Combination = EngineCombination | { readonly by: 'database'; readonly reason: string }

export const totalKinds: Readonly<Record<string, Total['kind']>> = {
  group: 'group',
  min: 'min',
  max: 'max',
  count: 'count',
  sum: 'sum',
  avg: 'avg',
  bool_and: 'min',
  every: 'min',
  bool_or: 'max',
}

const signsByOperator: Readonly<Record<string, readonly number[]>> = {
  '<': [-1],
  '<=': [-1, 0],
  '=': [0],
  '>=': [0, 1],
  '>': [1],
  '<>': [-1, 1],
  '!=': [-1, 1],
}

/** Whether the total is calculated, instead of chosen among the partial values. */
export function isCalculated({ kind }: Total): boolean {
  return kind === 'count' || kind === 'sum' || kind === 'avg'
}

export function planCombination(
  { clauses, query, analysis, sql, context }: Select,
  totals: ReadonlyMap<Range, Total>,
  groupIndexes: readonly number[],
  sortExpressions: readonly Range[],
): Combination {
  const entries = [...totals]
  /** Returns the first total in an expression, and the expression with `#` in its place. */
  const split = (outer: Range): [total?: Total, frame?: string] => {
    const [inner, total] = entries.find(([range]) => isWithin(range, outer)) ?? []
    if (inner === undefined) return []
    return [
      total!,
      `${sql.text.slice(outer.start, inner.start)}#${sql.text.slice(inner.end, outer.end)}`.trim(),
    ]
  }
  const totalOf = (expression: Range): Total | undefined => {
    const [total, frame = ''] = split(expression)
    if (frame === '#') return total
    const isZeroIfNull =
      total?.kind === 'sum' && /^(?:coalesce|ifnull)\(\s*#\s*,\s*0\s*\)$/i.test(frame)
    return isZeroIfNull ? { ...total, isZeroIfNull } : undefined
  }
  // MySQL may compare an average with more digits than it returns.
  const isComparable = (total: Total | undefined): total is Total =>
    total !== undefined && (total.kind !== 'avg' || context.grammar.name === 'postgres')
  const byDatabase = ({ start, end }: Range): Combination => ({
    by: 'database',
    reason: sql.text.slice(start, end).trim(),
  })

  if (analysis.isAggregated && query.distinct !== undefined)
    return { by: 'database', reason: 'DISTINCT over groups' }
  const obstacle =
    clauses.items.find((item) => !totalOf(item)) ??
    sortExpressions.find((key) => !isComparable(totalOf(key)))
  if (obstacle !== undefined) return byDatabase(obstacle)
  let having: EngineCombination['having']
  if (clauses.having !== undefined) {
    const [total, frame = ''] = split(clauses.having)
    const [, operator = '', number = ''] =
      /^#\s*([<>=!]+)\s*(-?\d{1,30}(?:\.\d{1,30})?)$/.exec(frame) ?? []
    const signs = signsByOperator[operator]
    if (!signs || !isComparable(total) || !isCalculated(total)) return byDatabase(clauses.having)
    having = { ...total, signs, number }
  }
  const outputs = clauses.items.map((item) => totalOf(item)!)
  const order = clauses.orderBy.map((key, at) => ({ ...key, ...totalOf(sortExpressions[at]!)! }))
  return { by: 'engine', groupIndexes, outputs, order, having }
}
