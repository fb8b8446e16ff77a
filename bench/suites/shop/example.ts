/** The example shop on PostgreSQL, with every trace recorded. */
import { startPostgres } from '@settee/databases/postgres'
import { waitForDeliveries } from '@settee/example-shop/external-audit'
import { waitForPendingWork } from '@settee/example-shop/pending-work'
import { startShop, type Shop } from '@settee/example-shop/shop'
import { addRows, buy, shopOptions } from '../../loads/support/purchases.ts'
import { countJournalFlushes } from './counters.ts'
import { ownParticipant, participantOf, participantOfPostgres } from './system.ts'
import type { System } from './system.ts'

export async function startExample(stack: AsyncDisposableStack): Promise<System> {
  const postgres = await startPostgres({ args: ['--fsync=on'] })
  stack.defer(() => postgres.stop())
  const shop = await startShop({
    ...shopOptions,
    db: postgres.url,
    onProgress: (message) => console.log(message),
  })
  stack.defer(() => shop.stop())
  await addRows(shop)
  const controlPlane = participantOf('control plane', shop.controlPlane.nodes[0]!.pid)
  return {
    participants: [
      { ...controlPlane, countFlushes: () => countJournalFlushes(shop.httpUrl) },
      ...shop.services.map(({ name, pid }) => participantOf(name, pid)),
      participantOfPostgres(postgres.pid, (text) => shop.databases.query('order', text)),
      ownParticipant,
    ],
    buy: (purchase) => buy(shop, purchase),
    settle: () => settle(shop),
  }
}

async function settle({ httpUrl }: Shop): Promise<void> {
  const pending = await waitForPendingWork(httpUrl, 120_000, () => {})
  const openSagas = await waitForDeliveries(httpUrl, new AbortController().signal)
  if (openSagas > 0 || Object.values(pending).some((count) => count > 0))
    throw new Error(`work is left over: ${JSON.stringify({ ...pending, openSagas })}`)
}
