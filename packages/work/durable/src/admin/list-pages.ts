/** Lists the sagas or workflows of all partitions. Each one describes the rows of its own page. */
import type { ArchiveStatus } from '@settee/boot/internal/archive-api'
import type { Instances } from '../server/instances.ts'
import { listInstances, type ListQuery } from './list.ts'
import { isArchived } from './lookup.ts'
import { mergePages, narrowCursor, type Part, type PartitionPage } from './merge-pages.ts'
import type { Row } from './open-rows.ts'
import { ownPartitionOf } from './services.ts'

interface Entry<Item> {
  readonly part: Part
  readonly at: number
  readonly id: number
  readonly isArchived: boolean
  readonly item: Item | undefined
}

export interface OwnPage<Item> extends PartitionPage<Entry<Item>> {
  readonly liveCount: number
}

/** Returns undefined for a row that the list omits. */
export type Describe<Item> = (row: Row) => Item | undefined | Promise<Item | undefined>

const maxGaps = 100

/** @param cursor of the list of all partitions. */
export async function listOwnPage<Item>(
  instances: Instances,
  query: ListQuery,
  cursor: string | undefined,
  describe: Describe<Item>,
): Promise<OwnPage<Item>> {
  const partition = ownPartitionOf(instances)
  const page = await listInstances(instances, query, narrowCursor(cursor, partition))
  const entries: Entry<Item>[] = []
  for (const [i, row] of page.items.entries()) {
    const part = page.parts[i]!
    const at = part === 'ended' ? row.firing!.endedAt : row.scheduledAt
    entries.push({ part, at, id: row.id, isArchived: isArchived(row), item: await describe(row) })
  }
  return { partition, entries, next: page.next, liveCount: page.liveCount }
}

/** `count` has the matches that are not archived, and the archived ones of this page. */
export function joinPages<Item>(
  pages: readonly OwnPage<Item>[],
  limit: number,
): { readonly count: number; readonly items: Item[]; readonly next: string | null } {
  const { entries, next } = mergePages(pages, limit)
  const items = entries.map(({ item }) => item).filter((one) => one !== undefined)
  const archivedCount = entries.filter((one) => one.isArchived && one.item !== undefined).length
  const counted = pages.reduce((sum, { liveCount }) => sum + liveCount, archivedCount)
  return { count: Math.max(counted, items.length), items, next }
}

export function joinArchiveStatuses(statuses: readonly ArchiveStatus[]): ArchiveStatus {
  return statuses.reduce((all, one) => ({
    ...all,
    oldestAt:
      one.oldestAt === null ? all.oldestAt : Math.min(one.oldestAt, all.oldestAt ?? Infinity),
    count: all.count + one.count,
    sizeBytes: all.sizeBytes + one.sizeBytes,
    gaps: [...all.gaps, ...one.gaps].sort((first, second) => first.to - second.to).slice(-maxGaps),
  }))
}
