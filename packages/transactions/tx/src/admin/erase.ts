/** Serves `settee tx erase`. */
import type { ApiHandlers } from '@settee/boot/internal'
import { explainNotFound, finishErasure } from '@settee/boot/internal/archive'
import type { txApi } from '../api.ts'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import type { TxServer } from '../server.ts'
import { findArchived, type TransactionArchive } from './archive.ts'

export function createEraseHandler(
  server: TxServer,
  archive: TransactionArchive,
): ApiHandlers<typeof txApi.methods>['erase'] {
  const refuse = (message: string): Error =>
    txError('SETTEE_TX_ERASE_REFUSED', message, { status: 409 })
  const findEndedAt = async (xid: string): Promise<number | undefined> => {
    const known = server.state.transactions.get(xid) ?? server.state.recentEndOf(xid)
    if (known !== undefined) return known.endedAt ?? 0
    const page = await findArchived(archive, xid)
    const [archived] = page.items
    if (archived !== undefined) return archived.endedAt!
    // A damaged record is erased too, and so is one that only the files of other nodes may have.
    const isInDoubt = page.unreadable !== undefined || (await archive.status()).gaps.length > 0
    if (isInDoubt && /:\d{1,16}$/.test(xid)) return undefined
    throw await explainNotFound(
      archive,
      page,
      txMessageCatalog.format('tx.unknownTransaction', { xid }),
    )
  }
  return async ({ xid }, { describe }) => {
    const endedAt = await findEndedAt(xid)
    if (!(await server.eraseTransaction(xid, endedAt ?? 0)))
      throw refuse(`${xid} has not finished, so it cannot be erased`)
    await finishErasure(archive)
    describe({ message: `erased the reasons, errors and statements of ${xid}` })
    return { xid, isFound: endedAt !== undefined }
  }
}
