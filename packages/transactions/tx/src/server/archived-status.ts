/** Answers a status request for a transaction that the coordinator's state no longer holds. */
import { findArchived, type TransactionArchive } from '../admin/archive.ts'
import { txError } from '../errors.ts'
import { GlobalStatus } from '../protocol/status.ts'

/** Returns Finished if the outcome is lost, and rejects if a later search may find it. */
export async function findArchivedStatus(
  archive: TransactionArchive | undefined,
  xid: string,
): Promise<GlobalStatus> {
  if (archive === undefined) return GlobalStatus.Finished
  const { items, hasTimedOut } = await findArchived(archive, xid)
  if (items.length === 0 && hasTimedOut)
    throw txError('SETTEE_TX_STORE_FAILED', `the search for ${xid} in the archive took too long`)
  return items[0]?.status ?? GlobalStatus.Finished
}
