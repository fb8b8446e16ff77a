/** Tests in a real Chromium that the headline of the overview agrees with its cards. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, defineSettings } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { consume, topic } from '@settee/mq'
import type { Route } from 'playwright-core'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'

test('the headline is not green above a card that loads, is unreadable or shows a problem', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(stack, createControlPlane())
  const url = plane.url
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage()
  const headline = (level: string, hasText: string) =>
    page.locator(`.health[data-level=${level}]`, { hasText }).waitFor()

  const heldRequest = Promise.withResolvers<Route>()
  await page.route('**/api/v1/saga/definitions', heldRequest.resolve)
  await page.route('**/api/v1/events*', () => {})
  await page.goto(url)
  await page.getByText('No service has registered yet').waitFor()
  await headline('loading', 'Checking the status')
  await (await heldRequest.promise).fulfill({ status: 500 })
  await headline('waiting', 'Sagas: its data could not be loaded')
  await page.unrouteAll()

  const app = await createApp({ name: 'billing' })
    .use(dynamicSettings)
    .use(defineSettings('billing', { fee: { type: 'integer', default: 1, summary: 'The fee.' } }))
    .use(consume(topic('orders'), () => {}, { group: 'invoices' }))
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  await page.reload()
  await page.getByText('orders → invoices').waitFor()
  await page.getByRole('link', { name: 'billing' }).first().waitFor()
  await headline('fine', 'All is well')
  await app.stop()
  await headline('waiting', 'orders → invoices (No consumer)')
  await headline('waiting', 'billing (Not running)')
  await keepScreenshot(page, 'overview-attention')
  assert.equal(await page.getByText('All is well').count(), 0)

  await page.goto(`${url}/#/applications/billing`)
  await page.getByRole('button', { name: 'Forget application' }).click()
  await page.getByLabel('Your name (required)').fill('Ada')
  await page.getByLabel('Reason (required)').fill('merged into shop')
  await keepScreenshot(page, 'application-forget')
  await page.click('dialog [type=submit]')
  await page.getByText('Forgot the application "billing"').waitFor()
  await page.goto(url)
  await page.getByRole('link', { name: 'settee', exact: true }).first().waitFor()
  await headline('waiting', 'orders → invoices (No consumer)')
  assert.doesNotMatch(await page.locator('.health').innerText(), /billing/)
})
