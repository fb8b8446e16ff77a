/** Reads the outcomes of a bulk action, for the change log, the command line and the console. */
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

/** Returns the entry of `ids` for a workflow. For an ended run, the server checks that it is the latest. */
export function pathOf({ workflow, id, run }: Pick<Item, 'workflow' | 'id' | 'run'>): string {
  return `${workflow}${run === undefined ? '' : `#${run}`}/${id}`
}

/** Returns the entries of `ids` for exactly what a dry run has selected. */
export function listSelected(items: readonly Item[]): string[] {
  return [...new Set(items.filter(isApplied).map(pathOf))]
}

export interface BulkChange {
  readonly action: string
  readonly ids: readonly string[]
  readonly refused: number
}

export function describeBulk({ action, ids, refused }: BulkChange): string {
  return `requested ${action} for ${ids.length} workflow${ids.length === 1 ? '' : 's'}; ${refused} refused`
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
