/** Sites are renamed while work of release 0.2.0 is pending, or while the other site still runs it. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { TestSite, type FileFields } from '@settee/gateway/testing'
import { runWithContext } from '@settee/kit'
import { startNode } from '@settee/test-support/process'
import * as settee from 'settee'
import { checkOut } from '../src/checkout.ts'
import {
  accountContract,
  startApplication,
  startProvider,
  startSites,
} from '../src/gateway/sites.ts'
import type { GatewayRecord, Site } from '../src/gateway/sites.ts'
import { anyPorts, createApi, eventually, startControlPlane } from '../src/processes.ts'
import { createTemporaryFolder, readRecord, snapshotFiles, unpackFixture } from '../src/releases.ts'

const earlier = await checkOut('3092112f')
after(() => earlier.remove())
const tcc = [{ try: 'charge', confirm: 'confirmCharge', cancel: 'cancelCharge' }]

/** The two sites' files for any names, and gateways of either release. */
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
  function runEarlier(site: TestSite, file: FileFields, { url }: Site) {
    const bin = join(earlier.path, 'packages/settee/bin/settee.js')
    const env = { ...process.env, XDG_STATE_HOME: site.dir }
    const args = [bin, 'gateway', 'run', site.writeFile(file), '--url', url]
    return startNode(stack, args, { env, stdio: 'ignore' })
  }
  return { shop, bank, shopFile, bankFile, runEarlier }
}

function untilState(site: Site, xid: string, expected: string): Promise<unknown> {
  return eventually(async () => {
    const { state } = await site.api<{ state: string }>(`GET /tx/transactions/${xid}`)
    if (state !== expected) await site.api(`POST /tx/transactions/${xid}/retry`, {})
    assert.equal(state, expected)
  })
}

/** Returns a function that rolls back a transaction whose try has succeeded, and the xid. */
async function reserve(context: settee.AppContext, order: string) {
  const tx = settee.transactions(context)
  let xid!: string
  await eventually(async () => {
    xid = await tx.begin({ name: 'purchase', timeoutMs: 600_000 })
    const charge = () => settee.client(context, accountContract).charge({ order, cents: 1n })
    await runWithContext({ xid }, charge)
  })
  return { xid, rollBack: () => void tx.rollback(xid).catch(() => {}) }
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

for (const earlierSite of ['shop', 'bank']) {
  test(`the shop is renamed while the gateway of the ${earlierSite} runs 0.2.0`, async () => {
    await using stack = new AsyncDisposableStack()
    const folder = stack.use(createTemporaryFolder()).path
    const sites = await startSites(stack, folder)
    const file = await startProvider(stack, folder, sites.bank, false)
    const context = await startApplication(stack, settee.createApp({ name: 'order' }), sites.shop)
    const { shop, bank, shopFile, bankFile, runEarlier } = await createPair(stack)
    async function start(name: string, earlierName: string) {
      const files = [shopFile(name, 'bank'), bankFile('bank', name)] as const
      if (earlierName === 'shop')
        return {
          old: runEarlier(shop, files[0], sites.shop),
          now: await bank.startGateway(files[1], sites.bank),
        }
      return {
        old: runEarlier(bank, files[1], sites.bank),
        now: await shop.startGateway(files[0], sites.shop),
      }
    }
    const first = await start('shop', earlierSite)
    const { xid, rollBack } = await reserve(context, 'order-1')
    await Promise.all([first.old.kill(), first.now.app.stop()])
    const { old, now } = await start('store', earlierSite)
    rollBack()
    if (earlierSite === 'bank') {
      // That gateway would take the cancel for an empty rollback, so it waits for the upgrade.
      await eventually(async () => {
        await sites.shop.api(`POST /tx/transactions/${xid}/retry`, {}).catch(() => {})
        assert.match(JSON.stringify(now.gateway.incidents()), /importedActionMisplaced/)
      })
      await old.kill()
      await bank.startGateway(bankFile('bank', 'store'), sites.bank)
    }
    await untilState(sites.shop, xid, 'rolledBack')
    assert.ok(file.prepare("SELECT 1 FROM steps WHERE step = 'cancel order-1 1'").get())
  })
}

test('with control planes of 0.2.0, a renamed shop ends its action, and a try with an id is refused', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(createTemporaryFolder()).path
  const startPlane = async (name: string): Promise<Site> => {
    const args = ['server', `--data=${join(folder, name)}`, '--mq.min-free=64MiB', ...anyPorts]
    const server = stack.use(await startControlPlane(args, { root: earlier.path }))
    return { ...server, api: createApi(server.url) }
  }
  const [from, to] = await Promise.all([startPlane('shop'), startPlane('bank')])
  const file = await startProvider(stack, folder, to, false)
  const context = await startApplication(stack, settee.createApp({ name: 'order' }), from)
  const { shop, bank, shopFile, bankFile } = await createPair(stack)
  const far = await bank.startGateway(bankFile('bank', 'shop'), to)
  const home = await shop.startGateway(shopFile('shop', 'bank'), from)
  const { xid, rollBack } = await reserve(context, 'order-1')
  const charge = () =>
    settee.client(context, accountContract).charge({ order: 'order-2', cents: 1n })
  await assert.rejects(
    runWithContext({ xid }, () => settee.withIdempotencyKey('a', charge)),
    /upgrade the control plane/,
  )
  await home.app.stop()
  await far.update(bankFile('bank', 'store'))
  await shop.startGateway(shopFile('store', 'bank'), from)
  rollBack()
  await untilState(from, xid, 'rolledBack')
  assert.ok(file.prepare("SELECT 1 FROM steps WHERE step = 'cancel order-1 1'").get())
})
