/**
 * The load of `shop --against`: a whole purchase with every trace recorded. Both sides run the
 * baseline's shop, which their projects have in the folder `demo`.
 */
import type * as ExternalAudit from '@settee/example-shop/external-audit'
import type * as PendingWork from '@settee/example-shop/pending-work'
import type * as Shop from '@settee/example-shop/shop'
import type { Load, Operations, Setup } from '../src/against/load.ts'
import { addRows, buy, shopOptions } from './support/purchases.ts'

export const load: Load = {
  workloads: {
    purchase: {
      title: 'purchase',
      database: 'postgres',
      usesShop: true,
      cases: [
        { inFlight: 64, warmUpCount: 2000 },
        { inFlight: 1, warmUpCount: 300 },
      ],
      pace: { limitMs: 15_000, turnMs: 700, roundCount: 4 },
      start: startPurchases,
    },
  },
}

async function startPurchases({ stack, databaseUrl }: Setup): Promise<Operations> {
  const { startShop } = await importShop<typeof Shop>('shop')
  const { waitForPendingWork } = await importShop<typeof PendingWork>('pending-work')
  const { waitForDeliveries } = await importShop<typeof ExternalAudit>('external-audit')
  const options = { ...shopOptions, db: databaseUrl, onProgress: printProblem }
  const shop = stack.adopt(await startShop(options), (one) => one.stop())
  await addRows(shop)
  return {
    shop: {
      server: { pid: shop.controlPlane.nodes[0]!.pid, url: shop.httpUrl },
      services: shop.services.map(({ name, pid }) => ({ name, pid })),
    },
    operate: (number) => buy(shop, number),
    async drain() {
      const pending = await waitForPendingWork(shop.httpUrl, 120_000, () => {})
      if (Object.values(pending).some((count) => count > 0))
        throw new Error(`work is left over: ${JSON.stringify(pending)}`)
    },
    async settle() {
      const openCount = await waitForDeliveries(shop.httpUrl, new AbortController().signal)
      if (openCount > 0) throw new Error(`${openCount} deliveries have not ended`)
    },
  }
}

function importShop<Module>(file: string): Promise<Module> {
  return import(`../demo/shop/src/${file}.js`) as Promise<Module>
}

function printProblem(message: string): void {
  if (!/^(Preparing|Starting) /.test(message)) console.log(message)
}
