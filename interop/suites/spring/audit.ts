/** Compares the databases of both services with each other, and with what the customers were told. */
import assert from 'node:assert/strict'
import type { TestDatabase } from '@settee/interop/databases'
import { until } from '@settee/test-support/until'
import type { TransactionOverview } from '@settee/tx/internal/api'
import { initialStock, skuCount, type Shop } from './shop.ts'

interface TopicCounts {
  readonly topic: string
  readonly halfCount: number
}

/** Waits until no work is pending and the audit holds. Returns a summary. */
export async function audit(shop: Shop, timeoutMs: number): Promise<string> {
  let failure: unknown
  const attempt = () => compare(shop).catch((error: unknown) => void (failure = error))
  return until(attempt, { timeoutMs, intervalMs: 500 }).catch(() =>
    Promise.reject(failure as Error),
  )
}

async function compare(shop: Shop): Promise<string> {
  const { orders, stock, outcomes } = shop
  await assertSettled(shop)
  const placed = await listIds(orders, 'orders')
  assert.deepEqual(await listIds(stock, 'deductions'), placed, 'deductions differ from orders')
  assert.deepEqual(await listIds(stock, 'shipments'), placed, 'shipments differ from orders')
  assert.deepEqual(await listIds(orders, 'receipts'), placed, 'receipts differ from orders')
  for (const [id, outcome] of outcomes) {
    if (outcome !== 'unknown') assert.equal(placed.includes(id), outcome === 'placed', id)
  }
  const totals = await stock.query(
    'SELECT count + (SELECT coalesce(sum(quantity), 0) FROM deductions d WHERE d.sku = s.sku)::int AS total FROM stock s',
  )
  const expected = Array.from({ length: skuCount }, () => ({ total: initialStock }))
  assert.deepEqual(totals, expected, 'the stock differs from the deductions')
  for (const database of [orders, stock])
    assert.deepEqual(await database.query('SELECT xid FROM undo_log WHERE log_status = 0'), [])
  const unknownCount = [...outcomes.values()].filter((one) => one === 'unknown').length
  return `${placed.length} of ${outcomes.size} orders are committed; ${unknownCount} got no answer`
}

async function assertSettled(shop: Shop): Promise<void> {
  const { counts } = await shop.callApi<TransactionOverview>('tx/overview')
  const none = { activeCount: 0, retryingCount: 0, failedCount: 0, lockCount: 0 }
  assert.partialDeepStrictEqual(counts, none)
  for (const { topic, halfCount } of await shop.callApi<TopicCounts[]>('mq/topics'))
    assert.equal(halfCount, 0, `"${topic}" has half messages`)
  const groups = await shop.callApi<{ group: string; lag: number; deadCount: number }[]>('mq/lag')
  for (const name of ['stock', 'receipts']) {
    const group = groups.find((one) => one.group === name)
    assert.partialDeepStrictEqual(group, { group: name, lag: 0, deadCount: 0 })
  }
}

async function listIds(database: TestDatabase, table: string): Promise<string[]> {
  return (await database.query(`SELECT id FROM ${table} ORDER BY id`)).map(({ id }) => String(id))
}
