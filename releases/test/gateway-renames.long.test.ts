/** Sites are renamed while work of release 0.2.0 is pending. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { TestSite, type FileFields } from '@settee/test-support/gateway'
import { startProvider, startSites } from '../src/gateway/sites.ts'
import type { GatewayRecord, Site } from '../src/gateway/sites.ts'
import { eventually } from '../src/processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../src/releases.ts'

const tcc = [{ try: 'charge', confirm: 'confirmCharge', cancel: 'cancelCharge' }]

/** The two sites' files for any names. */
async function createPair(stack: AsyncDisposableStack) {
  const [shop, bank] = [new TestSite(stack, 'shop'), new TestSite(stack, 'bank')]
  const listen = `127.0.0.1:${await freePort()}`
  const shopFile = (site: string, other: string, entry = {}): FileFields => ({
    site,
    sites: { [other]: bank.entry({ dial: listen, ...entry }) },
    exports: { topics: { orders: other } },
    imports: { [other]: { services: ['bank.Account'] } },
  })
  const bankFile = (site: string, other: string): FileFields => ({
    site,
    listen,
    sites: { [other]: shop.entry() },
    exports: { services: { 'bank.Account': { to: other, tcc } } },
    imports: { [other]: { topics: [{ name: 'orders', as: 'shop-orders' }] } },
  })
  return { shop, bank, shopFile, bankFile }
}

function untilState(site: Site, xid: string, expected: string): Promise<unknown> {
  return eventually(async () => {
    const { state } = await site.api<{ state: string }>(`GET /tx/transactions/${xid}`)
    if (state !== expected) await site.api(`POST /tx/transactions/${xid}/retry`, {})
    assert.equal(state, expected)
  })
}

test('the pending work of 0.2.0 ends although both sites are renamed with the upgrade', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture('0.2.0', snapshotFiles.gateway)).path
  const sites = await startSites(stack, folder)
  const file = await startProvider(stack, folder, sites.bank, false)
  const { shop, bank, shopFile, bankFile } = await createPair(stack)
  await bank.startGateway(bankFile('fund', 'store'), sites.bank)
  const home = await shop.startGateway(shopFile('store', 'fund'), sites.shop)
  await eventually(() => assert.match(JSON.stringify(home.gateway.incidents()), /id: bank/))
  await home.update(shopFile('store', 'fund', { id: 'bank' }))
  for (const [ending, xid] of Object.entries(readRecord<GatewayRecord>(folder).xids))
    await untilState(sites.shop, xid, ending)
  const steps = file
    .prepare("SELECT step FROM steps WHERE step NOT LIKE 'try%' ORDER BY step")
    .all()
  assert.match(steps.map(({ step }) => step).join(), /^cancel order-2 \d+,confirm order-1 \d+$/)
  await eventually(async () => {
    const messages = JSON.stringify(await sites.bank.api('GET /mq/topics/shop-orders/messages'))
    assert.deepEqual(messages.match(/order-\d(?=@)/g), ['order-1', 'order-2', 'order-3', 'order-4'])
    assert.deepEqual(home.gateway.incidents(), [])
  })
})
