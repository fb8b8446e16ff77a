/**
 * Divides a node's connections to one database among the kinds of work. The journals and the tables
 * each have a share that the other cannot use, and only leases may use the journals' last connection.
 */

/**
 * - `lease`: reads, claims and renews leases.
 * - `log`: appends and reads batches.
 * - `copy`: the one transaction of a backup or a restore.
 * - The others are the purposes of the tables, and checkpoints.
 */
export type WorkKind = (typeof workKinds)[number]
export type Share = 'journals' | 'tables'
/** The number of connections that each kind of work is using. */
export type Usage = Readonly<Record<WorkKind, number>>

/** Work that may take long. These kinds are served in turn. */
export const slowKinds = ['write', 'archive', 'search', 'checkpoint'] as const
/** In the order in which they are served. */
export const workKinds = ['lease', 'log', 'read', 'copy', ...slowKinds] as const

export const defaultMaxConnections = 12
export const minConnections = 4

export function shareOf(kind: WorkKind): Share {
  return kind === 'lease' || kind === 'log' ? 'journals' : 'tables'
}

/** @param total is below the minimum only while the server refuses further connections. */
export function sizeOfShare(share: Share, total: number): number {
  const journals = total <= 2 ? 1 : Math.max(2, Math.round((total * 5) / 12))
  return share === 'journals' ? journals : total - journals
}

/** Whether work of this kind may use one more of `total` connections. */
export function mayStart(kind: WorkKind, usage: Usage, total: number): boolean {
  const size = sizeOfShare(shareOf(kind), total)
  const allButOne = Math.max(size - 1, 1)
  if (shareOf(kind) === 'journals')
    return usage.lease + usage.log < size && (kind === 'lease' || usage.log < allButOne)
  const slowCount = usage.write + usage.archive + usage.search + usage.checkpoint
  if (slowCount + usage.read + usage.copy >= size) return false
  if (kind === 'read') return true
  if (kind === 'copy') return usage.copy === 0
  // One locked table leaves connections to the other work, and a larger share keeps one for reads.
  return usage[kind] < Math.ceil(size / 3) && (size <= 2 || slowCount < allButOne)
}

/**
 * Whether batches are served before leases. Otherwise the renewals of many partitions could use
 * all connections to a slow database.
 *
 * @param wasLeaseLast whether a lease has got a connection more recently than a batch.
 */
export function isLogFirst(usage: Usage, total: number, wasLeaseLast: boolean): boolean {
  return sizeOfShare('journals', total) === 1 ? wasLeaseLast : usage.lease > 0 && usage.log === 0
}
