/** What the list commands of modules with an archive share. */
import { printableLine } from '@settee/kit/internal'
import type { ArchiveStatus } from '../archive-api.ts'
import type { Fields } from './contract.ts'
import { formatBytes, formatInstant, readInstant } from './format.ts'

/** Accepts local times, as the lists print them, for `--since` and `--until`. */
export function readTimeRange(request: Fields): Fields {
  const entries = Object.entries(request).map(([name, value]) => [
    name,
    name === 'since' || name === 'until' ? readInstant(value) : value,
  ])
  return Object.fromEntries(entries) as Fields
}

/** Returns the output of an `erase` command. */
export function formatErasure(subject: string, isFound: boolean): string {
  return printableLine(
    isFound
      ? `Erased ${subject}. Copies remain in backups, and in the journal until its next snapshots.`
      : `No such record was found, but the archive has gaps. Wherever they exist, ${subject} are erased.`,
  )
}

/** Returns one sentence on how far back the archive reaches, and one for each gap. */
export function formatArchiveStatus(
  status: ArchiveStatus | undefined,
  formatTime: (at: number) => string = formatInstant,
): string[] {
  if (status === undefined) return []
  const { oldestAt, sizeBytes, maxBytes, isDurable, isShared = false, gaps } = status
  const limit = isShared ? 'in the database' : `of ${formatBytes(maxBytes)}`
  const size = `${formatBytes(sizeBytes)} ${limit}${isDurable ? '' : ', in memory'}`
  return [
    ...(oldestAt === null
      ? []
      : [`The archive reaches back to ${formatTime(oldestAt)} (${size}).`]),
    ...gaps.map(({ from, to, kind }) => {
      const period = from === 0 ? 'before' : `between ${formatTime(from)} and`
      const state = kind === 'missing' ? 'may be missing from' : 'are unreadable in'
      return `Records that ended ${period} ${formatTime(to)} ${state} ${isShared ? 'the' : "this node's"} archive.`
    }),
  ]
}
