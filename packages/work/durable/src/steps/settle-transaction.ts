/** Finds the outcome of a transaction that an earlier attempt was about to commit, or forces one. */
import { isSetteeError } from '@settee/kit/internal'
import { openClients, type OpenClient } from '@settee/scheduler/internal/durable'

export type TransactionOutcome = 'committed' | 'rolledBack'

/**
 * Returns undefined if no coordinator remembers the transaction, and rejects if one that may
 * remember it cannot be reached. All clients of the process are asked, because the one that began
 * the transaction may have been in another process, and only its coordinator knows the xid.
 */
export function settleTransaction(xid: string): Promise<TransactionOutcome | undefined> {
  return new Promise((resolve, reject) => {
    const answers = Array.from(openClients, async (client) => {
      const outcome = await settleWith(client, xid)
      if (outcome !== undefined) resolve(outcome)
    })
    void Promise.allSettled(answers).then((all) => {
      const failure = all.find((one) => one.status === 'rejected')
      if (failure === undefined) resolve(undefined)
      else reject(failure.reason)
    })
  })
}

async function settleWith(
  client: OpenClient,
  xid: string,
): Promise<TransactionOutcome | undefined> {
  const { status } = await client.status(xid)
  if (status !== 'active') return status === 'unknown' ? undefined : status
  try {
    // The earlier attempt may be committing now. The coordinator accepts only one of the requests.
    await client.rollback(xid, 'the attempt of the step that began it has ended')
    return 'rolledBack'
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_TX_ROLLBACK_FAILED')) return 'committed'
    const { status: laterStatus } = await client.status(xid)
    if (laterStatus === 'active') throw error
    return laterStatus === 'unknown' ? undefined : laterStatus
  }
}
