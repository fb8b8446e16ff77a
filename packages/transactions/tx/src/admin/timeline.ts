/** The transactions' events for the timeline search of the control plane. */
import { describeMoreMatches, type TimelineEvent } from '@settee/boot/internal'
import { describeIncompleteSearch } from '@settee/boot/internal/archive'
import type { TransactionDetail } from '../api.ts'
import { viewTransaction } from '../core/read-model.ts'
import type { TxServer } from '../server.ts'
import { searchTransactions, type TransactionArchive } from './archive.ts'
import { nameOf, pageOf } from './labels.ts'

/** The maximum number of transactions whose timelines one search returns. */
const maxTransactions = 50

/**
 * The timelines of the transactions whose xid or business key is `text`. Without an exact match,
 * searches for `text` as a substring.
 */
export async function findTimelineEvents(
  server: TxServer,
  archive: TransactionArchive,
  text: string,
): Promise<readonly TimelineEvent[]> {
  const search = (query: { readonly text: string } | { readonly belongsTo: string }) =>
    searchTransactions(server.state, archive, { ...query, limit: maxTransactions })
  const exactPage = await search({ belongsTo: text })
  const page =
    exactPage.items.length > 0 || exactPage.hasTimedOut ? exactPage : await search({ text })
  return [
    ...page.items.flatMap((transaction) =>
      listEvents(viewTransaction(transaction, server.schedule)),
    ),
    ...(page.next && !page.hasTimedOut
      ? [describeMoreMatches('tx', `/transactions?${new URLSearchParams({ text })}`, server.now())]
      : []),
    ...describeIncompleteSearch(page, 'tx', server.now()),
  ]
}

function listEvents({ xid, name, key, timeline }: TransactionDetail): TimelineEvent[] {
  return timeline.map(({ at, kind, actor: address, status, reason }) => {
    const [actor = ''] = address.split(':', 1)
    const actorName = kind === 'branchResolved' ? 'an operator' : actor
    const isStopped = kind === 'ended' && /Failed|RetryTimeout/.test(status ?? '')
    return {
      at,
      kind: isStopped ? 'stopped' : kind,
      message: isStopped
        ? 'stopped until an operator decides'
        : `${splitCamelCase(kind)} by ${actorName}`,
      subject: nameOf(name, key),
      why: reason.replaceAll(statusNamePattern, (_whole, name: string) =>
        splitCamelCase(name).trim(),
      ),
      values: { actor },
      page: pageOf(xid),
    }
  })
}

/** Seata's names of the statuses of branches, such as `PhaseTwo_RollbackFailed_Unretryable`. */
const statusNamePattern = /\bPhase(?:One|Two)_([A-Za-z]+)(?:_(?:Ret|Unret)ryable)?/g

/** Converts camel case to words: `branchRolledBack` becomes `branch rolled back`. */
function splitCamelCase(kind: string): string {
  return kind.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
}
