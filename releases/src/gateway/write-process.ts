/**
 * Writes the fixture of two gateways with the code of the checkout that holds this file. Two
 * messages have crossed and two wait; one TCC action waits for its confirm, and one for its cancel.
 * The try of each was sent twice with one id.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import * as settee from 'settee'
import { waitForResponses } from '../data/responses.ts'
import { eventually } from '../processes.ts'
import { runWriter } from '../run-writer.ts'
import {
  accountContract,
  orders,
  readAudit,
  startApplication,
  startGateways,
  startProvider,
  startSites,
  type GatewayRecord,
} from './sites.ts'

const folder = process.argv[2]!
const refusal = new Error('no stock')

await runWriter(folder, async (): Promise<GatewayRecord> => {
  await using servers = new AsyncDisposableStack()
  await using applications = new AsyncDisposableStack()
  await using gateways = new AsyncDisposableStack()
  const sites = await startSites(servers, folder)
  await startProvider(applications, folder, sites.bank, true)
  const { shop } = await startGateways(gateways, folder, sites)
  const context = await startApplication(
    applications,
    settee.createApp({ name: 'order' }),
    sites.shop,
  )
  const send = (id: string) => settee.producer(context).send(orders, id, { id, orderKey: 'ada' })

  for (const id of ['order-1', 'order-2']) await send(id)
  const xids = {
    committed: await purchase(context, 'order-1', false),
    rolledBack: await purchase(context, 'order-2', true),
  }
  const crossed = {
    '/mq/topics/shop-orders': /"messageTotal":2/,
    '/mq/topics/shop-orders/messages': /order-1@shop.*order-2@shop/,
  }
  await waitForResponses(sites.bank.api, crossed)
  await eventually(() => assert.equal(shop.gateway.report().topics[0]!.backlog, 0))
  const pending = {
    [`/tx/transactions/${xids.committed}`]: /the confirm of .* its provider has failed/,
    [`/tx/transactions/${xids.rolledBack}`]: /the cancel of .* its provider has failed/,
  }
  await waitForResponses(sites.shop.api, pending)

  await gateways.disposeAsync()
  for (const id of ['order-3', 'order-4']) await send(id)
  const waiting = {
    '/mq/topics/orders': /"group":"%SITE%bank","lag":2/,
    '/mq/topics/orders/messages': /order-4/,
  }
  const documentPath = (name: string): string => `/config/documents/${name}?group=SETTEE_GATEWAY`
  const shopSites = { [documentPath('sites')]: /bank/ }
  const bankSites = { [documentPath('sites')]: /shop/, [documentPath('tries')]: /shop/ }
  const responses = {
    shop: await waitForResponses(sites.shop.api, { ...pending, ...waiting, ...shopSites }),
    bank: await waitForResponses(sites.bank.api, { ...crossed, ...bankSites }),
  }
  return { xids, responses, audit: await readAudit(folder) }
})

/** Resolves with the xid. */
async function purchase(
  context: settee.AppContext,
  order: string,
  mustFail: boolean,
): Promise<string> {
  let xid!: string
  const work = async (): Promise<void> => {
    xid = settee.currentContext().xid!
    const charge = () => settee.client(context, accountContract).charge({ order, cents: 2n ** 60n })
    await settee.withIdempotencyKey(order, charge)
    await settee.withIdempotencyKey(order, charge)
    if (mustFail) throw refusal
  }
  // The outcome cannot be completed yet; the caller waits for the intended state.
  await settee
    .transactions(context)
    .run({ name: 'purchase' }, work)
    .catch(() => {})
  return xid
}
