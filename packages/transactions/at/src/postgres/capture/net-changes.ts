/** Joins the successive changes of each row of a table into one change. */
import type { RawRow } from '../internal-query.ts'
import type { TouchedRow } from '../record/touched.ts'

interface Chain {
  readonly before: RawRow | undefined
  after: RawRow | undefined
}

/**
 * A change continues another one if it starts from the values with which the other ends. The order
 * of the changes does not show this: the triggers of a nested statement fire before the remaining
 * triggers of the outer statement.
 */
export function netChanges(changes: readonly TouchedRow[]): TouchedRow[] {
  const chains = new Set<Chain>(changes.map(({ before, after }) => ({ before, after })))
  const byStart = Map.groupBy([...chains].toReversed(), ({ before }) => JSON.stringify(before))
  for (const chain of chains) {
    while (chain.after !== undefined) {
      const candidates = byStart.get(JSON.stringify(chain.after)) ?? []
      const index = candidates.findLastIndex((other) => other !== chain)
      if (index === -1) break
      const next = candidates.splice(index, 1)[0]!
      chain.after = next.after
      chains.delete(next)
    }
  }
  return [...chains].filter(({ before, after }) => before !== undefined || after !== undefined)
}
