/** The age of a branch's dirty rows, which the CLI and the console both show. */
import type { TimelineEntry } from '../api.ts'

/**
 * The time at which the branch last reported its rows. Each attempt to roll back reads them again.
 * Undefined if the timeline, which is bounded, has dropped that entry.
 */
export function findReportTime(
  timeline: readonly TimelineEntry[],
  branchId: string,
): number | undefined {
  return timeline.findLast((one) => one.kind === 'branchReported' && one.branchId === branchId)?.at
}
