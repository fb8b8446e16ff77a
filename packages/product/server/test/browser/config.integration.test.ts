/// <reference lib="dom" />
/** Tests the settings pages in a real Chromium. `--keep-screenshots` saves screenshots. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createApp, defineModule, defineSettings, settingsOf } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import type { Page } from 'playwright-core'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
} from '../support/browser.ts'

const shop = defineSettings('shop', {
  limit: { type: 'integer', default: 5, summary: 'Most pieces for one buyer.' },
  sale: { type: 'boolean', default: false, summary: 'Takes a tenth off all prices.' },
  payKey: { type: 'secret', default: '', summary: 'Signs payments.' },
})

async function start(t: TestContext) {
  const plane = await startControlPlane(t, createControlPlane(), { argv: ['--log.level=off'] })
  const home = plane.url
  const traffic = { callCount: 0, errorCount: 0, sumMs: 0 }
  const stock = await createApp({ name: 'stock' })
    .use(dynamicSettings)
    .use(shop)
    .use(defineModule({ name: 'busy', summary: '', create: () => ({ traffic: () => traffic }) }))
    .start({
      argv: ['--url', home, '--config.required', '--config.wait=1m', '--labels=canary=yes'],
    })
  t.after(() => stock.stop())
  async function post(path: string, request: object): Promise<void> {
    const body = JSON.stringify({ by: 'bob', ...request })
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(`${home}/api/v1/config/${path}`, { method: 'POST', headers, body })
    assert.ok(answer.ok, await answer.text())
  }
  return { home, traffic, post, settings: settingsOf(stock.context, shop) }
}

/** Fills in the dialog, and returns a function that submits it. */
async function prepare(page: Page, name: string): Promise<() => Promise<void>> {
  await page.getByRole('button', { name, exact: true }).click()
  await page.locator('dialog form input').fill('ada')
  await page.locator('dialog form textarea').fill('for the sale')
  await page.locator('dialog [type=submit]:enabled').waitFor()
  await keepScreenshot(page, `config-dialog-${name}`)
  return () => page.locator('dialog [type=submit]').click()
}

async function decide(page: Page, name: string): Promise<void> {
  const send = await prepare(page, name)
  await send()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

test('the console publishes settings despite a concurrent change, reverts them and rolls them out', async (t) => {
  const browser = await openTestBrowser()
  t.after(() => browser.close())
  const { home, traffic, post, settings } = await start(t)
  await post('documents/pool.yaml/publish', { group: 'JAVA', content: 'size: 1' })
  const page = await browser.openPage()
  const field = (name: string) => page.getByLabel(name, { exact: true })
  await page.goto(`${home}/#/config`)
  await page.getByRole('link', { name: 'pool.yaml' }).click()
  await page.getByRole('textbox', { name: 'Content' }).fill('size: 2')
  await decide(page, 'Publish')
  await page.getByText('Revert to 1').waitFor()
  await page.goBack()
  await keepScreenshot(page, 'config-list')
  await page.getByRole('link', { name: 'stock' }).click()

  await field('shop.limit').fill('3')
  await field('shop.payKey').fill('hush')
  const send = await prepare(page, 'Publish')
  assert.deepEqual(await page.locator('dialog ins').allTextContents(), ['3', '(secret)'])
  await post('applications/stock/set', { values: { 'shop.limit': 4 } })
  browser.expectFailures = true
  await send()
  await page.getByText('This has changed since you looked at it').waitFor()
  await page.locator('dialog del', { hasText: '4' }).waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('Continue from version 1').click()
  await decide(page, 'Publish')
  assert.deepEqual([settings.limit, settings.payKey.reveal()], [3, 'hush'])
  // An edit is based on the version that the page shows while the user types.
  const shows = (limit: number) =>
    field('shop.limit')
      .filter({ hasText: `${limit}` })
      .waitFor()
  await shows(3)
  await decide(page, 'Revert to 1')
  await shows(4)
  assert.equal(settings.limit, 4)

  await field('shop.sale').selectOption('true')
  await decide(page, 'Roll out')
  await page.getByText('in the rollout').waitFor()
  await page.locator('summary').nth(1).click()
  await page.locator('details del').first().waitFor()
  await keepScreenshot(page, 'config-1440-en-light')
  await assert.rejects(post('applications/stock/abort', { ofVersion: 2 }), /has ended/)
  Object.assign(traffic, { callCount: 100, errorCount: 50, sumMs: 300 })

  const phone = await browser.openPage({ viewport: narrow, locale: 'zh-CN', colorScheme: 'dark' })
  await phone.goto(`${home}/#/incidents`)
  await phone.getByText('已自动回滚：错误率从 0.0% 升至 50.0%').waitFor()
  await phone.locator('.incidents a').click()
  await phone.getByText('回滚到 1').waitFor()
  await assertNoHorizontalScrolling(phone, 'settings')
  await keepScreenshot(phone, 'config-390-zh-dark')
  await decide(phone, '确认知悉')
  await page.getByText('Acknowledged', { exact: true }).waitFor()
  assert.equal(await page.getByText('Rolled back', { exact: true }).count(), 2)
  assert.deepEqual(browser.complaints, [])
})
