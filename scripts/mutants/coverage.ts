/** Reads from the coverage of V8 whether a run could have noticed a change. */
import type { Change } from './changes.ts'

/** A part of a source, and how often it ran. */
export interface CoveredRange {
  readonly startOffset: number
  readonly endOffset: number
  readonly count: number
}

/**
 * Whether the changed code ran; for a fixed condition, whether it ever came out the other way. What
 * a condition does besides deciding is overlooked, which can only make a mutant survive.
 */
export function isReached(ranges: readonly CoveredRange[], change: Change): boolean {
  const runCount = countAt(ranges, change.start)
  if (change.branch === undefined) return runCount > 0
  return countAt(ranges, change.branch) !== (change.text === 'true' ? runCount : 0)
}

/** V8 lists a range before those inside of it, and the innermost counts. */
function countAt(ranges: readonly CoveredRange[], offset: number): number {
  return ranges.findLast((one) => one.startOffset <= offset && offset < one.endOffset)?.count ?? 1
}
