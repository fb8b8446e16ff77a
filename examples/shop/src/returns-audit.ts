/**
 * Audits the returns with plain SQL. Each committed return is closed once. Each undamaged item of a
 * parcel is restocked and refunded once, and nothing else is.
 */
import { checkNone, type CheckResults } from './checks.ts'
import type { DatabaseName } from './contracts.ts'
import type { Databases } from './databases.ts'

/** The second item of each parcel is damaged. */
export const damagedPosition = 1

/**
 * @param received the orders whose parcel arrived in time. Any other return may have expired.
 * @param endedCount the number of workflows that have ended, according to the control plane.
 */
export async function auditReturns(
  databases: Pick<Databases, 'query'>,
  received: ReadonlySet<string>,
  endedCount: number,
): Promise<CheckResults> {
  const read = async (name: DatabaseName, table: string) => {
    const rows = await databases.query(name, `SELECT * FROM ${table}`)
    const byOrder = Map.groupBy(rows, (row) => String(row['order_id']))
    const sum = (orderId: string, column: string): number =>
      (byOrder.get(orderId) ?? []).reduce((total, row) => total + Number(row[column]), 0)
    return { ids: [...byOrder.keys()], count: (id: string) => byOrder.get(id)?.length ?? 0, sum }
  }
  const [orders, returns] = [await read('order', 'orders'), await read('order', 'order_returns')]
  const [restocks, refunds] = [await read('stock', 'restocks'), await read('account', 'refunds')]
  const closed = await read('shipping', 'closed_returns')
  const wrong: string[] = []
  let [acceptedTotal, rejectedTotal] = [0, 0]
  for (const id of new Set([returns, closed, restocks, refunds].flatMap(({ ids }) => ids))) {
    const [accepted, rejected] = [closed.sum(id, 'accepted'), closed.sum(id, 'rejected')]
    const quantity = orders.sum(id, 'quantity')
    const itemCount = received.has(id) || accepted + rejected > 0 ? quantity : 0
    const intactCount = itemCount > damagedPosition ? itemCount - 1 : itemCount
    const facts = [
      ['announced', returns.count(id), 1],
      ['closed', closed.count(id), 1],
      ['accepted', accepted, intactCount],
      ['restocked', restocks.sum(id, 'quantity'), intactCount],
      ['refunded', refunds.sum(id, 'amount'), (intactCount * orders.sum(id, 'amount')) / quantity],
    ] as const
    for (const [what, actual, expected] of facts)
      if (actual !== expected) wrong.push(`${id} ${what} ${actual} instead of ${expected}`)
    acceptedTotal += accepted
    rejectedTotal += rejected
  }
  const startedCount = returns.ids.length + acceptedTotal + rejectedTotal
  return {
    counts: { workflows: endedCount },
    checks: [
      checkNone(
        'items refunded + rejected',
        `${acceptedTotal} + ${rejectedTotal}`,
        wrong.slice(0, 10),
      ),
      ['workflows ended', `${endedCount} of ${startedCount}`, endedCount === startedCount],
    ],
  }
}
