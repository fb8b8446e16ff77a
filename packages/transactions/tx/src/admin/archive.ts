/** Finds transactions in the coordinator's state and in the archive of finished transactions. */
import type { Archive, ArchivePage } from '@settee/journal/internal/archive'
import { instantOf } from '../core/id-sequence.ts'
import { matches, selectTransactions, type TransactionQuery } from '../core/read-model.ts'
import type { CoordinatorState } from '../core/state.ts'
import type { Transaction } from '../core/transaction.ts'
import { rolledBackTag } from './archive-codec.ts'

export type TransactionArchive = Archive<Transaction>

/** The finished transactions of a restored snapshot; see `ArchiveOptions.listRestored`. */
export function listFinished(state: CoordinatorState): {
  readonly items: readonly Transaction[]
  readonly completeSince: number
} {
  return { items: [...state.history()], completeSince: findCompleteSince(state) }
}

/** The history has all transactions that finished after this time. */
function findCompleteSince(state: CoordinatorState): number {
  if (state.historySize >= state.committedTotal + state.rolledBackTotal) return 0
  const [oldest] = state.history()
  return oldest?.endedAt ?? instantOf(state.lastId)
}

/** Pages follow the ids, and a reserved id is issued before its transaction begins. */
function issuedAtOf({ beganAt, transactionId }: Transaction): number {
  return Math.min(beganAt, instantOf(transactionId))
}

/** Returns one page of transactions, newest first, whether they are in memory or archived. */
export async function searchTransactions(
  state: CoordinatorState,
  archive: TransactionArchive,
  query: TransactionQuery & { readonly limit: number },
): Promise<ArchivePage<Transaction>> {
  const { limit, before, since, until, text = '', belongsTo = '' } = query
  const { name = '', application = '', key = '' } = query
  const live = selectTransactions(state, query, limit + 1)
  const isFinished = [undefined, 'committed', 'rolledBack'].includes(query.state)
  // Whatever has left the history began before a full page of recent transactions.
  const isRecent = live.length > limit && issuedAtOf(live.at(-1)!) > findCompleteSince(state)
  if (!isFinished || isRecent) {
    const next = live.length > limit ? { order: live[limit - 1]!.transactionId, id: 0 } : undefined
    return { items: live.slice(0, limit), next, unreadable: undefined, hasTimedOut: false }
  }
  return archive.search({
    matches: (transaction) => matches(transaction, query),
    limit,
    live,
    before: before === undefined ? undefined : { order: Number(before), id: 0 },
    texts: [
      text,
      belongsTo,
      name,
      application,
      key,
      query.state === 'rolledBack' ? rolledBackTag : '',
    ],
    columns: {
      name,
      application,
      key: key || belongsTo,
      status: query.state,
      // The text may span the name and the key, which are separate columns.
      part: text.split(/[ [\]]/).reduce((one, other) => (other.length > one.length ? other : one)),
    },
    orOrder: parseId(belongsTo || text),
    since,
    until,
  })
}

export function findArchived(
  archive: TransactionArchive,
  xid: string,
): Promise<ArchivePage<Transaction>> {
  return archive.search({ matches: (one) => one.xid === xid, limit: 1, order: parseId(xid) ?? -1 })
}

/** Returns the transaction id, if the text could be an xid or the end of one. */
function parseId(text: string): number | undefined {
  const digits = /(?:^|:)(\d+)$/.exec(text)?.[1]
  return digits === undefined ? undefined : Number(digits)
}
