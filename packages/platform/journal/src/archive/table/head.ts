/** The summary of one archive in `settee_archive`. Every change of the records updates it. */
import { refuseNewerVersion } from '@settee/kit/internal'

/** In ms since the Unix epoch. */
export interface Period {
  readonly from: number
  readonly to: number
}

/** Stored as JSON. Times are in ms since the Unix epoch. @format */
export interface Head {
  version: number
  /** The records of all commands up to this journal index are stored, or are in a gap. */
  index: number
  /** The latest end among those records. */
  reachedAt: number
  /** No stored record has a later end. Unlike `reachedAt`, it covers imported records. */
  maxEndedAt: number
  /** No stored record has an earlier end; null if there is no record. */
  oldestAt: number | null
  count: number
  sizeBytes: number
  /** How far an order is at most above that of its record's start, and below that of its end. */
  lead: number
  lag: number
  /** The time of the latest erasure. */
  erasedAt: number
  /** Set once the table of attributes has had a row. Until then, it need not exist. */
  hasAttributes?: true
  /** Oldest first, without overlaps. */
  gaps: Period[]
}

const version = 1
const maxGaps = 100

export function createHead(): Head {
  // prettier-ignore
  return {
    version, index: 0, reachedAt: 0, maxEndedAt: 0, oldestAt: null, count: 0, sizeBytes: 0,
    lead: 0, lag: 0, erasedAt: 0, gaps: [],
  }
}

/** @throws SETTEE_FORMAT_NEWER. */
export function decodeHead(text: string): Head {
  const head = JSON.parse(text) as Head
  refuseNewerVersion('the archive in the database', head.version, version)
  return head
}

/** Beyond the limit, the two oldest gaps become one, so that no gap is forgotten. */
export function addGap(gaps: readonly Period[], gap: Period): Period[] {
  const merged: Period[] = []
  for (const one of [...gaps, gap].sort((a, b) => a.from - b.from)) {
    const last = merged.at(-1)
    if (last === undefined || one.from > last.to) merged.push(one)
    else merged[merged.length - 1] = { from: last.from, to: Math.max(last.to, one.to) }
  }
  if (merged.length > maxGaps) merged.splice(0, 2, { from: merged[0]!.from, to: merged[1]!.to })
  return merged
}

/** Returns what remains of the gaps if all records of `period` are stored. */
export function closeGaps(gaps: readonly Period[], period: Period): Period[] {
  return gaps.flatMap((gap) => {
    if (gap.to < period.from || gap.from > period.to) return [gap]
    return [
      ...(gap.from < period.from ? [{ from: gap.from, to: period.from }] : []),
      ...(gap.to > period.to ? [{ from: period.to, to: gap.to }] : []),
    ]
  })
}
