/** Binary search in sorted arrays. */

/** The number of leading items for which `isBefore` holds. It must not hold for any later item. */
export function countBefore<Item>(
  items: ArrayLike<Item>,
  isBefore: (item: Item) => boolean,
): number {
  let low = 0
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1
    if (isBefore(items[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}

export function includesSorted(ascending: ArrayLike<number>, value: number): boolean {
  return ascending[countBefore(ascending, (item) => item < value)] === value
}
