/** Counts the outcomes of a bulk action, for the change log, the command line and the console. */
import { omissions, type BulkResult } from './api.ts'

type Item = BulkResult['items'][number]

interface OutcomeCounts {
  readonly done: number
  readonly refused: number
  readonly omitted: readonly {
    readonly outcome: (typeof omissions)[number]
    readonly count: number
  }[]
}

export function isApplied({ outcome }: Item): boolean {
  return outcome === 'selected' || outcome === 'followed' || outcome === 'waiting'
}

export function countOutcomes(items: readonly Item[]): OutcomeCounts {
  const countOf = (outcome: Item['outcome']): number =>
    items.filter((one) => one.outcome === outcome).length
  return {
    done: items.filter(isApplied).length,
    refused: countOf('refused'),
    omitted: omissions
      .map((outcome) => ({ outcome, count: countOf(outcome) }))
      .filter(({ count }) => count > 0),
  }
}
