/** Corrects a client's list for the workflows that have continued as new while it was read. */
import type { OwnPage } from './list-pages.ts'

interface Listed {
  /** Empty if the row cannot be read. */
  readonly id: string
  readonly version: string
  readonly status: string
}

/** Such a generation is omitted if the page has a newer one, and otherwise counts as running. */
export function mergeGenerations(page: OwnPage<Listed>): OwnPage<Listed> {
  const oldestFirst = page.entries.toSorted((one, other) => one.id - other.id)
  const newestById = new Map(oldestFirst.map(({ item }) => [item?.id, item]))
  function correct(item: Listed): Listed | undefined {
    const newest = newestById.get(item.id)!
    if (item.status === 'continued')
      return newest === item ? { ...item, status: 'running' } : undefined
    // The row of an evicted generation does not show that it has ended.
    const isReplaced = newest !== item && newest.version === item.version && item.id !== ''
    return isReplaced && item.status === 'running' ? undefined : item
  }
  const entries = page.entries.map((one) => ({ ...one, item: one.item && correct(one.item) }))
  return { ...page, entries }
}
