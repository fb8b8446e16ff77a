/// <reference lib="dom" />
/**
 * Tests in a real Chromium that the pages of settings, rate limits, services, alerts and
 * applications act on what they show, and show what is in force. `--keep-screenshots` saves
 * screenshots.
 */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createApp, defineSettings, settingsOf } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { guard } from '@settee/guard/internal/module'
import { createManualClock } from '@settee/kit'
import { log } from '@settee/observe/log'
import { createRegistryClient } from '@settee/registry'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import type { Page } from 'playwright-core'
import { createControlPlane } from '../../src/index.ts'
import { Site } from '../actions/row.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
} from '../support/browser.ts'
import { confirm, openDialog, submit } from '../support/reason-dialog.ts'

const shop = defineSettings('shop', { limit: { type: 'integer', default: 5, summary: '' } })
const application = 'stock'

async function start(t: TestContext, options = {}) {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const argv = ['--log.level=off', '--registry.warm-up=0']
  const site = new Site(await startControlPlane(stack, createControlPlane(), { argv, ...options }))
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  async function startStock() {
    const app = createApp({ name: application }).use(log).use(guard).use(dynamicSettings).use(shop)
    const running = await app.start({ argv: [`--url=${site.url}`, '--log.level=off'] })
    stack.defer(() => running.stop())
    stack.use(
      setInterval(() => void running.context.guard('deduct', () => {}).catch(() => {}), 200),
    )
    return running
  }
  /** Checks the page as it is, and on a phone in Chinese and dark mode, where it must show `text`. */
  async function look(name: string, text: string): Promise<void> {
    await keepScreenshot(page, `platform-${name}`)
    const phone = await browser.openPage({ viewport: narrow, locale: 'zh-CN', colorScheme: 'dark' })
    await phone.goto(page.url())
    await phone.getByText(text).first().waitFor()
    await assertNoHorizontalScrolling(phone, name)
    await keepScreenshot(phone, `platform-${name}-phone`)
    await phone.close()
  }
  const set = (values: object) => site.call('config.set', { application, values })
  const go = (address: string) => page.goto(`${site.url}/#${address}`)
  t.after(() =>
    assert.deepEqual(
      browser.complaints.filter((one) => !/status of 40[49]|net::ERR_|status of 503/.test(one)),
      [],
    ),
  )
  return { stack, site, page, go, look, set, startStock }
}

const see = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor()

test('a draft survives a link, and is rolled out one step at a time and reverted', async (t) => {
  const { site, page, go, look, startStock } = await start(t)
  const stocks = [await startStock(), await startStock(), await startStock()]
  const limits = () =>
    stocks
      .map(({ context }) => settingsOf(context, shop).limit)
      .toSorted((a, b) => a - b)
      .join()
  await go('/config/stock')
  await page.getByLabel('shop.limit', { exact: true }).fill('3')
  await page.getByRole('main').getByRole('link', { name: 'stock', exact: true }).click()
  await see(page, 'Edit settings')
  await page.goBack()
  assert.equal(await page.getByLabel('shop.limit', { exact: true }).inputValue(), '3')

  const rollout = await openDialog(page, 'Roll out', {
    'Steps (%)': '10, 50 %',
    'Step duration, such as 30s': '5s',
  })
  await rollout.getByLabel('Advance').selectOption('true')
  await keepScreenshot(page, 'platform-rollout-dialog')
  await confirm(rollout)
  await until(async () => (await page.getByText('Has the previous version').count()) === 2)
  assert.equal(await page.getByText('Applied', { exact: true }).count(), 1)
  await look('rollout', '仍为旧版本')

  const next = await openDialog(page, 'Next step')
  await see(page, 'from 10 % to 50 %')
  await next.locator('[type=submit]').dblclick()
  await until(() => limits() === '3,3,5')
  await page.getByRole('button', { name: 'Next step' }).first().waitFor({ state: 'detached' })
  const { rollout: progress } = await site.call('config.show', { application })
  assert.partialDeepStrictEqual(progress, { state: 'running', step: 1, holdMs: 5000 })

  await confirm(await openDialog(page, 'Publish to all'))
  await until(() => limits() === '3,3,3')
  await go('/changes')
  await see(page, 'Published version 1 of')
  assert.equal(await page.getByRole('button', { name: 'Revert' }).count(), 1)
  await confirm(await openDialog(page, 'Revert'))
  await until(() => limits() === '5,5,5')
})

test('a limit is saved despite other changes, and shows where it is not in force', async (t) => {
  const { site, page, go, look, set, startStock } = await start(t)
  const [stock, stubborn] = [await startStock(), await startStock()]
  const rules = () => stock.context.settings.values['guard.flow']
  await go('/guard/stock/deduct')
  await see(page, 'No rules, so all calls pass')
  const add = await openDialog(page, 'Add limit')
  await add.getByLabel('Scope').selectOption('Whole cluster')
  await set({
    'shop.limit': 4,
    'guard.flow': [
      { resource: 'dedcut', count: 1 },
      { resource: 'deduct', count: 77 },
    ],
  })
  await see(page, '77')
  await confirm(add)
  assert.partialDeepStrictEqual(rules(), [{ count: 1 }, { count: 77 }, { clusterMode: true }])

  const change = await openDialog(
    page.locator('.guard-rule', { hasText: 'Whole cluster' }),
    'Change',
  )
  await change.getByLabel('Threshold type').selectOption('Concurrent calls')
  await confirm(change)
  assert.partialDeepStrictEqual(rules(), [
    { count: 1 },
    { count: 77 },
    { grade: 0, clusterMode: false },
  ])

  await go('/guard')
  await see(page, 'Rules that match no resource')
  await look('unmatched', '未匹配任何资源的规则')
  await page.getByRole('link', { name: 'dedcut' }).click()
  await see(page, 'guard.flow[0]')
  await look('misspelt', '没有实例报告过')
  await confirm(await openDialog(page, 'Remove'))
  await until(async () => (await site.call('guard.unmatched')).length === 0)

  settingsOf(stubborn.context, shop).onChange(() => assert.fail('not now'))
  await set({ 'shop.limit': 2 })
  await go('/guard/stock/deduct')
  await set({ 'guard.flow': [{ resource: 'deduct', count: 3, clusterMode: true }] })
  await see(page, 'Not in force on 1 of 2 instances')
  const { instances } = await site.call('config.show', { application })
  await see(page, instances.find(({ state }) => state === 'refused').id)
  await look('not-in-force', '2 个实例中有 1 个未生效')
})

test('the chart of a resource ends when its application is no longer known', async (t) => {
  const clock = createManualClock(Date.now())
  const { site, page, go, startStock } = await start(t, { clock })
  const stock = await startStock()
  await until(async () =>
    (await site.call('guard.resources')).some((one) => one.application === application),
  )
  await go('/guard/stock/deduct')
  await page.locator('.guard-charts').waitFor()
  await stock.stop()
  const notice = page.getByText('has recently reported a resource of this name')
  await until(() => notice.isVisible(), { onPoll: () => clock.advance(2000) })
  assert.equal(await page.locator('.guard-charts').count(), 0)
})

test('adding replaces nothing, and only the latest edit can be reverted', async (t) => {
  const { site, page, go, look } = await start(t)
  async function assertRefused(button: string, fields: Record<string, string>): Promise<void> {
    const dialog = await openDialog(page, button, fields)
    await submit(dialog)
    await dialog.getByText('This already exists').waitFor()
    await dialog.getByRole('button', { name: 'Cancel' }).click()
  }
  await site.call('alerts.quiet', { name: 'night', hours: '01:00-02:00', timeZone: 'UTC' })
  await site.call('registry.addInstance', {
    dataId: 'prices',
    address: '127.0.0.2:1',
    check: 'none',
  })
  await go('/alerts')
  await assertRefused('Add a rule', { Name: 'calls-fail', Condition: 'heat > 1' })
  await assertRefused('Add a rule', { Name: 'open-incident', Condition: 'heat > 1' })
  await assertRefused('Add a recurring mute', { Name: 'night' })
  await go('/services')
  await assertRefused('Add a static instance', { Service: 'prices', Address: '127.0.0.2:1' })

  await go('/alerts')
  for (const wait of ['7m', '8m']) {
    const row = page.getByRole('row', { name: /calls-fail/ })
    await confirm(await openDialog(row, 'Edit', { For: wait }))
    await row.getByText(wait).waitFor()
  }
  await go('/changes')
  const edits = page.getByRole('row', { name: /Set the rule/ })
  await edits.nth(1).waitFor()
  assert.equal(await edits.nth(1).getByRole('button').count(), 0)
  await confirm(await openDialog(edits.first(), 'Revert'))
  assert.partialDeepStrictEqual(await site.call('alerts.rules'), [
    { name: 'calls-fail', for: '7m' },
  ])

  await go('/config')
  await page.getByRole('link', { name: 'static-instances' }).click()
  await see(page, 'so it is read-only')
  assert.equal(await page.getByRole('textbox', { name: 'Content' }).isEditable(), false)
  await look('read-only', '因此是只读的')
})

test('an instance with the weight 0 gets no calls, and long lists have pages', async (t) => {
  const { stack, site, page, go, look } = await start(t)
  const client = createRegistryClient({
    application,
    address: listenerAddressOf(site.plane, 'registry'),
  })
  stack.defer(() => client.close())
  for (const port of [1, 2]) await client.publish('shop.Stock', `127.0.0.2:${port}`).acknowledged
  for (let weight = 11; weight >= 0; weight--)
    await site.call('registry.setWeight', { application, address: '127.0.0.2:1', weight })
  await go('/applications/stock')
  await see(page, 'gets no calls (weight 0)')
  await see(page, 'Gets no calls: weight 0')
  assert.equal(await page.getByText('receives calls').count(), 1)
  await see(page, /"stock" to 0$/)
  await look('application', '不接收调用（权重为 0）')
  await page.getByRole('button', { name: 'Next' }).click()
  await see(page, /"stock" to 11$/)

  const numbers = Array.from({ length: 201 }, (_, index) => 1000 + index)
  await Promise.all(
    numbers.flatMap((n) => [
      client.publish(`s${n}`, '127.0.0.2:1').acknowledged,
      client.publish('wide', `127.0.0.2:${n}`).acknowledged,
    ]),
  )
  for (const [address, last] of [
    ['/services', 's1200'],
    ['/services/wide', '127.0.0.2:1200'],
  ] as const) {
    await go(address)
    await see(page, last.replace('1200', '1199'))
    await page.getByRole('button', { name: 'Next' }).click()
    await see(page, last)
  }
})

test('lost endpoints are counted and named before they are removed', async (t) => {
  const { stack, site, page, go, look } = await start(t)
  {
    await using network = new AsyncDisposableStack()
    const relay = await startRelay(network, () =>
      connectTo(listenerAddressOf(site.plane, 'registry')),
    )
    const client = createRegistryClient({ application, address: `127.0.0.1:${relay.port}` })
    stack.defer(() => client.close())
    for (let port = 1; port <= 6; port++)
      await client.publish('shop.Stock', `127.0.0.2:${port}`).acknowledged
  }
  await go('/services/shop.Stock')
  await see(page, /6 of 6 endpoints .* choose “Remove lost endpoints”/)
  await look('lost', '请移除失联端点')
  const dialog = await openDialog(page, 'Remove lost endpoints')
  assert.match(await dialog.innerText(), /Remove 6 lost endpoints\?\s+127.0.0.2:1, .*:5, …/)
  await keepScreenshot(page, 'platform-release-dialog')
  await confirm(dialog)
  await see(page, /is not registered|has no provider/)
})
