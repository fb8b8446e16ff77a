/** Judges what the shop has observed during `--failover`. */
import type { Incident } from '@settee/boot'
import { checkNone, type Check } from '../checks.ts'
import type { Stored, Writes } from './journal-servers.ts'

/** `before` is the promoted server at the old primary's return, and `after` the same server later. */
export function checkEvicted(before: Stored, after: Stored, voucherCount: number): Check {
  const evictedCount = after.evicted.difference(before.evicted).size
  return ['two primaries: vouchers evicted', String(evictedCount), evictedCount >= voucherCount]
}

/** Like {@link checkEvicted}, for the archive and the checkpoints. */
export function checkProgress(before: Stored, after: Stored): Check[] {
  const archivedCounts = (['transactions', 'sagas', 'workflows'] as const).map(
    (kind) => after.archivedCounts[kind] - before.archivedCounts[kind],
  )
  // A checkpoint of a later batch cannot have begun before the old primary's return.
  const { size } = before.journals
  const lacking = [...before.journals]
    .filter(([name, { batch }]) => (after.journals.get(name)?.checkpoint ?? 0) <= batch)
    .map(([name]) => `none of "${name}"`)
  return [
    [
      'two primaries: tx + sagas + workflows archived',
      archivedCounts.join(' + '),
      archivedCounts.every((count) => count > 0),
    ],
    checkNone(
      'two primaries: journals with a new checkpoint',
      `${size - lacking.length} of ${size}`,
      lacking,
    ),
  ]
}

export function checkWrites({ ownCount, others }: Writes): Check[] {
  return [
    ['old primary: rows written by the shop', String(ownCount), ownCount > 0],
    ['old primary: rows written by the nodes', others.join(', ') || '0', others.length === 0],
  ]
}

export function isAboutTwoPrimaries({ module, kind }: Incident): boolean {
  return module === 'cluster' && kind === 'twoPrimaries'
}

/** @param addresses `host:port` of both servers. Exactly one incident must name them. */
export function checkIncident(incidents: readonly Incident[], addresses: readonly string[]): Check {
  const name = 'incident names both primaries'
  const found = incidents.filter(isAboutTwoPrimaries)
  if (found.length !== 1) return [name, `${found.length} incidents`, false]
  const { message } = found[0]!
  const namesBoth = addresses.every((address) => message.includes(address))
  return [name, namesBoth ? addresses.join(', ') : message, namesBoth]
}

/** Each committed order must have its transaction and its delivery in the archive. */
export function checkArchive(
  xidOfOrder: ReadonlyMap<string, string>,
  archivedIds: ReadonlySet<string>,
): Check {
  const missing = [...xidOfOrder].flatMap(([orderId, xid]) => {
    if (!archivedIds.has(xid)) return `${orderId} lacks its transaction`
    return archivedIds.has(orderId) ? [] : `${orderId} lacks its saga`
  })
  return checkNone('orders in the archive', xidOfOrder.size - missing.length, missing.slice(0, 3))
}
