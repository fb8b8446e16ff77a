/**
 * A summary of the times of a site's tries, in constant space. A restore stops the site's tries for a
 * while, so the last try that it has lost is the end of a period, also after later tries have been made.
 */

/** The times of the first and the last of some consecutive tries. @format */
export type TryPeriod = readonly [first: number, last: number]

export const maxPeriods = 16
/** The latest pauses are kept, however short they are. */
const keptPauseCount = 8
/** The long pauses of earlier nights must not displace the pause of a restore. */
const oldPauseMs = 3_600_000

/** Returns the periods in order. Beyond the limit, it removes old pauses, and then the shortest ones. */
export function mergePeriods(...lists: readonly (readonly TryPeriod[])[]): TryPeriod[] {
  const periods: TryPeriod[] = []
  for (const [first, last] of lists.flat().toSorted(([a], [b]) => a - b)) {
    const previous = periods.at(-1)
    if (previous === undefined || first > previous[1]) periods.push([first, last])
    else periods[periods.length - 1] = [previous[0], Math.max(previous[1], last)]
  }
  while (periods.length > maxPeriods) {
    const index = findLeastPause(periods)
    periods.splice(index, 2, [periods[index]![0], periods[index + 1]![1]])
  }
  return periods
}

/** Returns the time of the latest try, or 0. */
export function latestOf(periods: readonly TryPeriod[]): number {
  return periods.at(-1)?.[1] ?? 0
}

export function listEnds(periods: readonly TryPeriod[]): number[] {
  return periods.map(([, last]) => last)
}

/** Returns the index of the period before the pause that matters least. */
function findLeastPause(periods: readonly TryPeriod[]): number {
  if (latestOf(periods) - periods[1]![0] > oldPauseMs) return 0
  const pausesMs = periods.slice(1, -keptPauseCount).map(([first], i) => first - periods[i]![1])
  return pausesMs.indexOf(Math.min(...pausesMs))
}
