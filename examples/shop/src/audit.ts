/**
 * Audits the four databases with plain SQL. An order, its stock movement and its account entry must
 * all exist or all be absent, and the totals of stock and money must not change. Each order has
 * exactly one shipment and one payout, and neither exists without an order.
 */
import { sleep } from '@settee/kit'
import { sellerOf } from './contracts.ts'
import type { Databases } from './databases.ts'
import { serviceNames } from './databases.ts'
import { startTotals } from './purchases.ts'
import { auditStock, type StockAudit } from './stock-audit.ts'

export interface Audit extends StockAudit {
  /** The xid of each order's global transaction, by order id. */
  readonly xidOfOrder: ReadonlyMap<string, string>
  /** Up to ten orders that exist in some databases but not in all. */
  readonly halfDone: readonly string[]
  readonly isConserved: boolean
  /** The number of orders in each order database. Only `--db sharded` has more than one. */
  readonly orderCounts: readonly number[]
  readonly shippedCount: number
  /** Up to ten order ids that were shipped twice, never shipped, or shipped without an order. */
  readonly wronglyShipped: readonly string[]
  /** Rows of the undo logs that contain undo data. */
  readonly undoRowCount: number
  /**
   * Marker rows of the undo logs. They contain no data, and block a phase one that arrives late.
   */
  readonly markerRowCount: number
}

export async function auditShop(databases: Databases): Promise<Audit> {
  const orders = await readByOrderId(
    databases,
    'order',
    'SELECT order_id, amount, quantity, xid FROM orders',
  )
  const movements = await readByOrderId(
    databases,
    'stock',
    'SELECT order_id, quantity FROM stock_movements',
  )
  const entries = await readByOrderId(
    databases,
    'account',
    'SELECT order_id, amount FROM account_entries',
  )
  const shipments = await readByOrderId(
    databases,
    'shipping',
    'SELECT order_id, COUNT(*) AS times FROM shipments GROUP BY order_id',
  )
  const remainingStock = await sumOf(databases, 'stock', 'SELECT SUM(quantity) AS total FROM stock')
  const totalBalance = await sumOf(
    databases,
    'account',
    'SELECT SUM(balance) AS total FROM accounts',
  )
  const restocked = await sumOf(databases, 'stock', 'SELECT SUM(quantity) AS total FROM restocks')
  const refunded = await sumOf(databases, 'account', 'SELECT SUM(amount) AS total FROM refunds')
  const [undoRowCount, markerRowCount] = await countUndoRows(databases)
  const counts = await databases.query('order', 'SELECT COUNT(*) AS total FROM orders')
  const movedQuantity = sum(movements, 'quantity')
  const paidAmount = sum(entries, 'amount')
  return {
    ...(await auditStock(databases)),
    xidOfOrder: new Map([...orders].map(([orderId, row]) => [orderId, String(row['xid'])])),
    halfDone: [...halfDone(orders, movements, entries)].slice(0, 10),
    isConserved:
      remainingStock + movedQuantity - restocked === startTotals.quantity &&
      totalBalance + paidAmount - refunded === startTotals.balance &&
      sum(orders, 'amount') === paidAmount &&
      sum(orders, 'quantity') === movedQuantity,
    orderCounts: counts.map((row) => Number(row['total'])),
    shippedCount: sum(shipments, 'times'),
    wronglyShipped: [...findNotDoneOnce(orders, shipments)].slice(0, 10),
    undoRowCount,
    markerRowCount,
  }
}

export interface SettlementAudit {
  readonly settledCount: number
  /**
   * Up to five orders that were settled twice, never or without payment, followed by up to five
   * sellers with a wrong balance.
   */
  readonly wronglySettled: readonly string[]
}

/**
 * Audits the payouts. Call it after the last settlement. It computes what each seller is owed from
 * the orders, which is an independent check because the settlement job never reads the orders.
 */
export async function auditSettlement(databases: Databases): Promise<SettlementAudit> {
  const orders = await readByOrderId(
    databases,
    'order',
    'SELECT order_id, product_id, amount FROM orders',
  )
  const payouts = await readByOrderId(
    databases,
    'shipping',
    'SELECT order_id, COUNT(*) AS times FROM payouts GROUP BY order_id',
  )
  const sellers = await databases.query('shipping', 'SELECT seller_id, balance FROM sellers')
  const ordersBySeller = Map.groupBy(orders, ([, order]) => sellerOf(String(order['product_id'])))
  const wrongBalances = sellers.flatMap((seller) => {
    const [id, balance] = [Number(seller['seller_id']), Number(seller['balance'])]
    const owedAmount = sum(new Map(ordersBySeller.get(id)), 'amount')
    return balance === owedAmount
      ? []
      : `seller ${id} has a balance of ${balance} instead of ${owedAmount}`
  })
  return {
    settledCount: sum(payouts, 'times'),
    wronglySettled: [...findNotDoneOnce(orders, payouts).take(5), ...wrongBalances.slice(0, 5)],
  }
}

type Rows = ReadonlyMap<string, Readonly<Record<string, unknown>>>

async function readByOrderId(
  databases: Databases,
  name: Parameters<Databases['query']>[0],
  sql: string,
): Promise<Rows> {
  const rows = await databases.query(name, sql)
  return new Map(rows.map((row) => [String(row['order_id']), row]))
}

async function sumOf(
  databases: Databases,
  name: Parameters<Databases['query']>[0],
  sql: string,
): Promise<number> {
  const rows = await databases.query(name, sql)
  return rows.reduce((total, row) => total + Number(row['total']), 0)
}

/**
 * Audits the shop after waiting up to ten seconds for the undo logs to become empty. Undo rows are
 * deleted in the background after a commit.
 */
export async function auditAfterCleanup(
  databases: Databases,
  onPoll: (audit: Audit) => void = () => {},
): Promise<Audit> {
  for (let polls = 0; ; polls++) {
    const audit = await auditShop(databases)
    if (audit.undoRowCount === 0 || polls === 50) return audit
    onPoll(audit)
    await sleep(200)
  }
}

async function countUndoRows(databases: Databases): Promise<[undo: number, marker: number]> {
  let undoCount = 0
  let markerCount = 0
  for (const name of serviceNames) {
    undoCount += await sumOf(
      databases,
      name,
      'SELECT COUNT(*) AS total FROM undo_log WHERE log_status = 0',
    )
    markerCount += await sumOf(
      databases,
      name,
      'SELECT COUNT(*) AS total FROM undo_log WHERE log_status <> 0',
    )
  }
  return [undoCount, markerCount]
}

function* halfDone(...tables: readonly Rows[]): Generator<string> {
  const orderIds = new Set(tables.flatMap((table) => [...table.keys()]))
  for (const orderId of orderIds) if (!tables.every((table) => table.has(orderId))) yield orderId
}

function* findNotDoneOnce(orders: Rows, completedRows: Rows): Generator<string> {
  for (const id of halfDone(orders, completedRows))
    yield `${id} ${orders.has(id) ? 'never' : 'unpaid'}`
  for (const [id, { times }] of completedRows)
    if (Number(times) > 1) yield `${id} ${Number(times)} times`
}

function sum(rows: Rows, column: string): number {
  let total = 0
  for (const row of rows.values()) total += Number(row[column])
  return total
}
