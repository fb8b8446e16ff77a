/**
 * Arithmetic of the calendar, without zones. A local time is what a clock on the wall shows, in ms
 * since it showed 1970-01-01 00:00; days and months are counted from there too, beginning with 0.
 */

export const minuteMs = 60_000
export const dayMs = 86_400_000
export const firstYear = 1970
/** Every search ends with this year. An end that moved with the start would change the answers. */
export const lastYear = 2199
export const weekdayNames: readonly string[] = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

/** A set of times, as its first member at or after `from`; Infinity when there is none. */
export type Times = (from: number) => number

export const endMonth: number = januaryOf(lastYear + 1)
const firstDays = Int32Array.from(
  { length: endMonth + 1 },
  (_, month) => Date.UTC(firstYear, month) / dayMs,
)
export const endDay: number = firstDayOf(endMonth)

export function januaryOf(year: number): number {
  return (year - firstYear) * 12
}

export function firstDayOf(month: number): number {
  return firstDays[month]!
}

export function lengthOf(month: number): number {
  return firstDayOf(month + 1) - firstDayOf(month)
}

/** For a day before `endDay`. */
export function monthOf(day: number): number {
  // No month begins as much as half a month away from where months of mean length would.
  const nearest = Math.round(day / 30.436875)
  return day < firstDayOf(nearest) ? nearest - 1 : nearest
}

/** 0 is Sunday. */
export function weekdayOf(day: number): number {
  return (day + 4) % 7
}

/** The times that are in both sets. Each leaps over what the other lacks. */
export function intersect(some: Times, others: Times): Times {
  return (from) => {
    let time = some(from)
    while (time !== Infinity) {
      const other = others(time)
      if (other === time || other === Infinity) return other
      time = some(other)
    }
    return time
  }
}

/** How many of the numbers are less than `bound`. */
export function countBelow(ascending: readonly number[], bound: number): number {
  let low = 0
  let high = ascending.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (ascending[middle]! < bound) low = middle + 1
    else high = middle
  }
  return low
}
