/** Names that pass from one site to another, where an operator has to decide. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestSite } from '@settee/test-support/gateway'
import { until } from '@settee/test-support/until'
import { NetworkSite, SiteNetwork } from '../support/site-network.ts'
import { startSinglePlane } from '../support/site-planes.ts'

test('a new site with the name of a removed one gets none of its work, which ends when it returns', async () => {
  await using stack = new AsyncDisposableStack()
  const start = async (label: string) => {
    const site = new NetworkSite(stack, label, await startSinglePlane(stack))
    await site.startApplication(stack)
    return site
  }
  const [shop, bank, fund] = [await start('shop'), await start('bank'), await start('fund')]
  const network = new SiteNetwork([shop, bank], [[shop, bank]])
  stack.defer(() =>
    Promise.all([shop, bank, fund].map(async (one) => one.running?.app.stop())).then(() => {}),
  )
  await network.restart(shop, bank)
  const xid = await shop.begin()
  await shop.reserve(bank, xid, 'order')
  await shop.send('first')
  await until(async () => (await bank.received(shop)).length === 1)
  await bank.running!.app.stop()

  fund.name = 'bank'
  fund.holder = new TestSite(stack, 'bank')
  Object.assign(network, { sites: [shop, fund], routes: [[shop, fund]] })
  await network.restart(fund)
  await shop.send('second')
  await shop.end(xid, 'rollback')
  const expected = ['gatewaySiteAmbiguous bank', 'importedActionMisplaced bank']
  await until(
    async () =>
      (await shop.stateOf(xid)) && expected.every((one) => shop.incidents().includes(one)),
    { intervalMs: 50 },
  )
  await until(async () => (await fund.received(shop)).length === 2)
  assert.deepEqual([await shop.stateOf(xid), bank.stepsOf('order')], ['retrying', 'try'])

  // It returns with another name and other certificates, so the operator states its id.
  Object.assign(bank, {
    name: 'old-bank',
    holder: new TestSite(stack, 'old-bank'),
    entry: { id: 'bank' },
  })
  Object.assign(network, {
    sites: [shop, bank, fund],
    routes: [
      [shop, bank],
      [shop, fund],
    ],
  })
  await network.restart(bank)
  await until(async () => (await shop.stateOf(xid)) === 'rolledBack', { intervalMs: 50 })
  assert.equal(bank.stepsOf('order'), 'try cancel')
  await until(async () => (await bank.received(shop)).length >= 2)
  assert.deepEqual(
    (await bank.received(shop)).map(({ id }) => id),
    ['first@shop', 'second@shop'],
  )
})

test('a swap of names that a restore has removed is an incident, until the file states the former name', async () => {
  await using stack = new AsyncDisposableStack()
  const sites: NetworkSite[] = []
  for (const label of ['shop', 'post', 'bank'])
    sites.push(new NetworkSite(stack, label, await startSinglePlane(stack)))
  const [shop, post, bank] = sites as [NetworkSite, NetworkSite, NetworkSite]
  const restore = await bank.plane.backUp!()
  for (const site of sites) await site.startApplication(stack)
  const network = new SiteNetwork(sites, [
    [shop, bank],
    [post, bank],
  ])
  stack.defer(() => network.stopGateways())
  await network.restart(...sites)
  const xid = await shop.begin()
  await shop.reserve(bank, xid, 'order')
  await network.swapNames(shop, post)
  await bank.running!.app.stop()
  await restore()
  await network.restart(bank)

  await shop.end(xid, 'rollback')
  const isReported = async () =>
    (await shop.stateOf(xid)) === 'retrying' &&
    bank.incidents().includes('exportedActionMisplaced post')
  await until(isReported, { intervalMs: 50 })
  assert.equal(bank.stepsOf('order'), 'try')
  shop.entry = { formerNames: ['shop'] }
  await network.restart()
  await until(async () => (await shop.stateOf(xid)) === 'rolledBack', { intervalMs: 50 })
  assert.equal(bank.stepsOf('order'), 'try cancel')
})
