/** Lists the nested parts of an outline. */
import type { Query, Source } from './outline.ts'

/** The tables and subqueries of a join. */
export function leavesOf(source: Source): Source[] {
  return 'on' in source ? [source.left, source.right].flatMap(leavesOf) : [source]
}

/** Returns the query and all queries inside it, the innermost first. */
export function queriesIn(query: Query): Query[] {
  const derived = query.from
    .flatMap(leavesOf)
    .flatMap((one) => (one.kind === 'opaque' ? one.queries : 'query' in one ? one.query : []))
  const inner = [...query.with.map((one) => one.query), ...derived, ...query.subqueries]
  return [...inner.flatMap(queriesIn), query]
}
