/**
 * The number of entries orders the checkpoints of an attempt, except those that add no entry. If
 * their order matters, the summary is a JSON object whose first member is `revision`.
 * @format
 */

/** The token of the attempt, and a number that grows with each of its summaries. */
export type SummaryRevision = readonly [token: number, count: number]

const revisionPattern = /^\{"revision":\[(\d+),(\d+)\]/

/** Whether the same attempt has written `summary` before `stored`. */
export function isEarlierSummary(summary: string, stored: string): boolean {
  const one = revisionPattern.exec(summary)
  if (one === null) return false
  const other = revisionPattern.exec(stored)
  return other !== null && one[1] === other[1] && Number(one[2]) < Number(other[2])
}
