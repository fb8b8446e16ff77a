/**
 * Repairs the layout after partition 0 has lost commits. Another partition may then have a layout
 * that partition 0 has forgotten, and may hold ids by it.
 */
import { indexOf, type Layout } from './layout.ts'

/** Whether every placement of `earlier` is still known in `layout`. */
export function continuesLayout(layout: Layout, earlier: Layout): boolean {
  const { families } = indexOf(layout)
  return (
    layout.tables.length >= earlier.tables.length &&
    earlier.families.every(({ name, isGathered }) => {
      const family = families.get(name)
      return family !== undefined && (family.isGathered || !isGathered)
    })
  )
}

/** Returns a layout that continues both, or undefined if `own` already follows `other`. */
export function reconcileLayouts(own: Layout, other: Layout): Layout | undefined {
  if (own.version >= other.version && continuesLayout(own, other)) return undefined
  const version = Math.max(own.version, other.version) + 1
  const { tables } = own.tables.length >= other.tables.length ? own : other
  const length = Math.max(own.journalIds.length, other.journalIds.length)
  const byName = Map.groupBy([...own.families, ...other.families], ({ name }) => name)
  return {
    ...own,
    version,
    journalIds: Array.from({ length }, (_, i) => other.journalIds[i] || (own.journalIds[i] ?? '')),
    tables,
    grownIn: version,
    families: Array.from(byName, ([name, copies]) => ({
      name,
      isGathered: copies.some(({ isGathered }) => isGathered),
      since: version,
    })),
    // Any partition may believe that it has a turn.
    turns: [...new Set([...own.turns, ...other.turns].map(({ unit }) => unit))].map((unit) => ({
      unit,
      holder: undefined,
      since: version,
    })),
    minToken: Math.max(own.minToken, other.minToken),
  }
}
