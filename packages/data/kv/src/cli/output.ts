/** The text output of `settee kv`. */
import {
  formatBytes,
  formatInstant,
  paragraphs,
  renderTable,
  section,
} from '@settee/boot/internal/cli'
import { findFillingRange } from '../admin/incidents.ts'
import type { KeyRow, LockRow, StoreStatus } from '../api.ts'

const more = 'There are more. Give a longer prefix, or raise --limit.'

/** Quotes a text as JSON if it has spaces or invisible characters, which a table would hide. */
export function quoteIfNeeded(text: string): string {
  return /[\s\p{C}"]/u.test(text) ? JSON.stringify(text) : text
}

export function renderKeys({ keys, hasMore }: { keys: KeyRow[]; hasMore: boolean }): string {
  const columns = {
    key: (one: KeyRow) => quoteIfNeeded(one.key),
    bytes: (one: KeyRow) => one.sizeBytes,
    revision: (one: KeyRow) => one.revision,
    expires: (one: KeyRow) => one.expiresAt && formatInstant(one.expiresAt),
  }
  return paragraphs(renderTable(keys, { columns, empty: 'No keys.' }), hasMore && more)
}

export function renderLocks({ locks, hasMore }: { locks: LockRow[]; hasMore: boolean }): string {
  const columns = {
    lock: (one: LockRow) => quoteIfNeeded(one.name),
    owner: (one: LockRow) => quoteIfNeeded(one.owner),
    'fencing token': (one: LockRow) => one.fencingToken,
    waiting: (one: LockRow) => one.waitingCount,
  }
  return paragraphs(renderTable(locks, { columns, empty: 'No locks.' }), hasMore && more)
}

export function renderStatus({ storeId, history, ranges, members }: StoreStatus): string {
  const rangeTable = renderTable(ranges, {
    columns: {
      range: (one) => one.range,
      'first key': (one) => quoteIfNeeded(one.start),
      leader: (one) => one.leader,
      keys: (one) => one.keyCount,
      size: (one) => formatBytes(one.sizeBytes),
      limit: (one) => one.maxBytes && formatBytes(one.maxBytes),
    },
    footnote: (one) => !one.leader && 'A range without a leader needs a majority of the voters.',
  })
  const memberTable = renderTable(members, {
    columns: {
      member: (one) => one.name,
      address: (one) => one.address,
      role: (one) => one.role,
      reachable: (one) => (one.isReachable ? 'yes' : 'no'),
      'entries behind': (one) => one.lag,
    },
    footnote: ({ name, problem }) => problem && `${name}: ${problem}`,
  })
  const warnings = ranges
    .flatMap(({ range, sizeBytes, maxBytes = Infinity }) =>
      findFillingRange(range, sizeBytes, maxBytes),
    )
    .map(({ message }) => `Warning: ${message}.`)
  return paragraphs(
    storeId !== undefined && `Store ${storeId}, history ${history}`,
    section('Ranges', rangeTable),
    section('Members', memberTable),
    ...warnings,
  )
}
