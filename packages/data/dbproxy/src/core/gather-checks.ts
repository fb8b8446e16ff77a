/** Rejects the statements whose result plan-gather.ts cannot compute from partial rows. */
import { isWithin } from './compose.ts'
import { isAggregate } from './context.ts'
import { fastPathSupport } from './fast-path-support.ts'
import type { FunctionCall, Source } from './outline.ts'
import { notOnFastPath } from './plan-stream.ts'
import type { Range } from './ranges.ts'
import type { Select } from './select-plans.ts'

const additiveAggregates = /^(?:count|sum|avg)$/

export function checkShape({ clauses, query, analysis, context }: Select): void {
  const { selectStart, items, calls, having, groupBy } = clauses
  const aggregates = calls.filter(({ name }) => isAggregate(context, name))
  const unmergeableCall = aggregates.find((call) => !isMergeable(call, context))
  const reasons = [
    clauses.singleShardFeature,
    clauses.lock && 'a locking clause',
    query.windows.length > 0 && 'a window function',
    clauses.subqueries.length > 0 && 'a subquery',
    items.some(({ name }) => name === undefined) && '* in the select list',
    items.length === 0 && 'an empty select list',
    having !== undefined &&
      groupBy.length + aggregates.length === 0 &&
      'HAVING without GROUP BY or an aggregate',
    analysis.isAggregated && groupBy.length + aggregates.length === 0 && 'a misplaced aggregate',
    unmergeableCall && `${unmergeableCall.name}()`,
  ]
  const unsupportedFeature = reasons.find((one) => typeof one === 'string')
  if (unsupportedFeature !== undefined)
    throw notOnFastPath(
      selectStart,
      `the statement uses ${unsupportedFeature} on rows of several shards`,
    )
}

/**
 * Rejects a division on MySQL. The server computes with more digits of a quotient than a shard
 * would send, so the merged result could differ.
 */
export function checkNoDivision(
  range: Range,
  { structure, outline, query, context, clauses }: Select,
): void {
  if (context.grammar.name !== 'mysql') return
  const isDerived = (source: Source): boolean =>
    'on' in source ? isDerived(source.left) || isDerived(source.right) : source.kind !== 'table'
  const hasDerivedTables = query.with.length > 0 || query.from.some(isDerived)
  const sources = { start: clauses.itemsEnd, end: clauses.whereEnd }
  const quotient = [...structure.constructs, ...outline.calls].find(
    (one) =>
      (one.name === 'division' || one.name === 'avg') &&
      (isWithin(one, range) ||
        (hasDerivedTables && (one.start < clauses.selectStart || isWithin(one, sources)))),
  )
  if (quotient !== undefined)
    throw notOnFastPath(quotient.start, 'the shards would round the result of a division')
}

export function isDistinctAdditive({ name, isDistinct }: FunctionCall): boolean {
  return isDistinct && additiveAggregates.test(name)
}

function isMergeable(
  { name, isDistinct, argument }: FunctionCall,
  context: Select['context'],
): boolean {
  if (!fastPathSupport[context.grammar.name].merged.has(name)) return false
  return (
    !isDistinct || (additiveAggregates.test(name) ? argument !== undefined : name !== 'bit_xor')
  )
}
