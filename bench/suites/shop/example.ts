/** The example shop on PostgreSQL, with every trace recorded. */
import { startPostgres } from '@settee/databases/postgres'
import { waitForDeliveries } from '@settee/example-shop/external-audit'
import { waitForPendingWork } from '@settee/example-shop/pending-work'
import { startShop, type Shop } from '@settee/example-shop/shop'
import { countJournalFlushes } from './counters.ts'
import { ownParticipant, participantOf, participantOfPostgres, rowCount } from './system.ts'
import type { System } from './system.ts'

const firstRow = 1000

export async function startExample(stack: AsyncDisposableStack): Promise<System> {
  const postgres = await startPostgres({ args: ['--fsync=on'] })
  stack.defer(() => postgres.stop())
  const shop = await startShop({
    db: postgres.url,
    isCalm: true,
    purchaseTimeoutMs: 30_000,
    ports: { http: 0, tx: 0, registry: 0, observe: 0 },
    onProgress: (message) => console.log(message),
  })
  stack.defer(() => shop.stop())
  const rows = `FROM generate_series(${firstRow}, ${firstRow + rowCount - 1}) AS i`
  await shop.databases.query('stock', `INSERT INTO stock SELECT 'product-' || i, 100, 1e6 ${rows}`)
  await shop.databases.query('account', `INSERT INTO accounts SELECT 'user-' || i, 1e8 ${rows}`)
  const controlPlane = participantOf('control plane', shop.controlPlane.nodes[0]!.pid)
  return {
    participants: [
      { ...controlPlane, countFlushes: () => countJournalFlushes(shop.httpUrl) },
      ...shop.services.map(({ name, pid }) => participantOf(name, pid)),
      participantOfPostgres(postgres.pid, (text) => shop.databases.query('order', text)),
      ownParticipant,
    ],
    buy(purchase) {
      const row = firstRow + (purchase % rowCount)
      const ids = {
        orderId: `order-${purchase}`,
        userId: `user-${row}`,
        productId: `product-${row}`,
      }
      return shop.orders.purchase({ ...ids, quantity: 1, paymentDelayMs: 0 })
    },
    settle: () => settle(shop),
  }
}

async function settle({ httpUrl }: Shop): Promise<void> {
  const pending = await waitForPendingWork(httpUrl, 120_000, () => {})
  const openSagas = await waitForDeliveries(httpUrl, new AbortController().signal)
  if (openSagas > 0 || Object.values(pending).some((count) => count > 0))
    throw new Error(`work is left over: ${JSON.stringify({ ...pending, openSagas })}`)
}
