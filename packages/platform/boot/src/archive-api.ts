/** The API fields of lists that have a time range and include an archive. */
import * as v from 'valibot'
import type { ShownBy } from './api.ts'

/** How far back the archive reaches. Times are in ms since the Unix epoch. */
export const ArchiveStatus = v.object({
  /** When the oldest record ended; null if there is none. */
  oldestAt: v.nullable(v.number()),
  count: v.number(),
  sizeBytes: v.number(),
  maxAgeMs: v.number(),
  /** 0 if the archive is switched off. */
  maxBytes: v.number(),
  /** False if the archive is in memory only. */
  isDurable: v.boolean(),
  /** True if all nodes share the archive in the database, where `maxBytes` is no limit. */
  isShared: v.optional(v.boolean()),
  /** Records that ended in these periods may be absent. `from` is 0 if the start is unknown. */
  gaps: v.array(
    v.object({ from: v.number(), to: v.number(), kind: v.picklist(['missing', 'unreadable']) }),
  ),
})
export type ArchiveStatus = ShownBy<typeof ArchiveStatus>

export const erasureFields = {
  /** False if the record is not in the archive, but may be in a gap of it. It is erased anyway. */
  isFound: v.boolean(),
}

const time = (summary: string) =>
  v.optional(v.pipe(v.string(), v.maxLength(40), v.description(summary)))

/** A record is in the range if it was open at any time in it. */
export const timeRangeFields = {
  since: time(
    'Omit those that ended before this time: 2h for two hours ago, or 2027-01-04T08:00Z.',
  ),
  until: time('Omit those that started at or after this time, which is written like "since".'),
}
