/** A restored site reports its lost tries, whatever happens before its control plane can check them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { documentsOf } from '@settee/config/internal/module'
import { until } from '@settee/test-support/until'
import { NetworkSite, SiteNetwork } from '../support/site-network.ts'
import { startSinglePlane } from '../support/site-planes.ts'

const sitesKey = { namespace: 'default', group: 'SETTEE_GATEWAY', dataId: 'sites' }

async function startSites(stack: AsyncDisposableStack) {
  const shop = new NetworkSite(stack, 'shop', await startSinglePlane(stack))
  const bank = new NetworkSite(stack, 'bank', await startSinglePlane(stack))
  const restoreEmptyShop = await shop.plane.backUp!()
  for (const site of [shop, bank]) await site.startApplication(stack)
  const network = new SiteNetwork([shop, bank], [[shop, bank]])
  stack.defer(() => network.stopGateways())
  await network.restart(shop, bank)
  const purchase = async (order: string) => shop.reserve(bank, await shop.begin(), order)
  await purchase('first')
  return { shop, bank, network, purchase, restoreEmptyShop }
}

function waitForReport(shop: NetworkSite): Promise<boolean> {
  return until(() => shop.incidents().includes('gatewayActionsLost bank'), { intervalMs: 50 })
}

/** The control plane checks no tries until the returned function is called, also after a restore. */
async function blockChecks(site: NetworkSite): Promise<() => Promise<unknown>> {
  const documents = () => documentsOf(site.plane.leader.context)
  const write = (content: string) => documents().write(sitesKey, content, { by: 'test' })
  const { content } = documents().read(sitesKey)!
  await write('{}')
  return () => write(content)
}

for (const age of ['newer', 'older']) {
  test(`a try is reported after a further restart, from a backup that is ${age} than the ids`, async () => {
    await using stack = new AsyncDisposableStack()
    const { shop, network, purchase, restoreEmptyShop } = await startSites(stack)
    const restore = age === 'older' ? restoreEmptyShop : await shop.plane.backUp!()
    await purchase('lost')
    await shop.running!.app.stop()
    await restore()
    await shop.begin()
    await shop.plane.failOver()
    await network.restart(shop)
    await waitForReport(shop)
  })
}

test('the other site remembers a lost try after later tries, also if both gateways restart', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank, network, purchase } = await startSites(stack)
  const unblock = await blockChecks(shop)
  const restore = await shop.plane.backUp!()
  await purchase('lost')
  await restore()
  await purchase('later')
  await network.stopGateways()
  await unblock()
  await network.restart(shop, bank)
  await waitForReport(shop)
})

test('a gateway remembers a lost try among many unchecked ones, without the other site', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank, purchase } = await startSites(stack)
  const unblock = await blockChecks(shop)
  for (let i = 0; i < 8; i++) await purchase(`earlier-${i}`)
  const restore = await shop.plane.backUp!()
  await purchase('lost')
  await restore()
  await purchase('later')
  await bank.running!.app.stop()
  await unblock()
  await waitForReport(shop)
})

test('restarts without a restore report nothing', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, network, purchase } = await startSites(stack)
  for (const order of ['second', 'third']) {
    await shop.plane.failOver()
    await purchase(order)
  }
  await shop.plane.failOver()
  // A gateway that stops has its tries checked, and the next one knows the result before its first try.
  await network.restart(shop)
  await purchase('last')
  assert.deepEqual(
    shop.incidents().filter((one) => one.startsWith('gatewayActionsLost')),
    [],
  )
})
