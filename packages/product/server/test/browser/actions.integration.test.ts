/** Tests in a real Chromium what all dialogs and lists of the console share. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { locks } from '@settee/state'
import type { Page } from 'playwright-core'
import { createApp } from '../../src/application.ts'
import { Site } from '../actions/row.ts'
import { assertPagesFit, keepScreenshot, openTestBrowser } from '../support/browser.ts'

async function open(stack: AsyncDisposableStack) {
  const site = await Site.start(stack)
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  browser.expectFailures = true
  return { site, browser, page: await browser.openPage() }
}

async function openDialog(page: Page, name: string): Promise<void> {
  await page.getByRole('button', { name, exact: true }).first().click()
  await page.getByLabel('Your name (required)').fill('Ada')
  await page.getByLabel('Reason (required)').fill('a test')
}

test('every change can be reached, and one whose response was lost is not repeated', async () => {
  await using stack = new AsyncDisposableStack()
  const { site, browser, page } = await open(stack)
  for (let i = 1; i <= 131; i++) await site.call('registry.block', { ip: `10.0.0.${i}` })
  await site.call('registry.unblock', { ip: '10.0.0.131' })
  await site.send('registry.block', { ip: 'no address' })
  await site.call('registry.block', { ip: '10.0.1.1' })
  await page.goto(`${site.url}/#/changes`)
  const rowOf = (hasText: string | RegExp) => page.getByRole('row').filter({ hasText })
  await rowOf('Blocked 10.0.0.131').getByText('Changed again since').waitFor()
  await rowOf('Tried registry block (ip: no address)').getByText('Refused').waitFor()
  await page.getByRole('button', { name: 'Next page' }).click()
  await page.getByText('Blocked 10.0.0.1', { exact: true }).waitFor()
  assert.equal(await rowOf('Blocked').count(), 34)
  await page.getByRole('button', { name: 'Previous page' }).click()
  await rowOf('Blocked 10.0.1.1').waitFor()

  // Without events, the page does not learn that the revert has happened.
  await page.route('**/api/v1/events*', () => {})
  await page.reload()
  await page.route('**/api/v1/registry/**', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await openDialog(page, 'Revert')
  await page.click('dialog [type=submit]')
  await page.getByText('The control plane did not answer').waitFor()
  await page.dblclick('dialog [type=submit]')
  await page.locator('dialog').waitFor({ state: 'detached' })
  const changes = await site.call('system.changes', { limit: 2 })
  assert.deepEqual(
    changes.map(({ id, outcome }) => `${id} ${outcome}`),
    ['135 done', '134 done'],
  )
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.reload()
  await assertPagesFit(
    page,
    { changes: '/changes', find: '/find?key=10.0.0.131' },
    async (address) => {
      await page.goto(`${site.url}/#${address}`)
      await page.getByText('10.0.0.131').nth(1).waitFor()
    },
  )
  assert.deepEqual(browser.complaints, [])
})

test('a dialog that another operator has made pointless says so, and a page knows the age of its data', async () => {
  await using stack = new AsyncDisposableStack()
  const { site, page } = await open(stack)
  const app = await createApp({ name: 'billing' }).start({
    argv: [`--url=${site.url}`, '--log.level=off'],
  })
  const { token } = await locks(app.context).acquire('settlement')
  await page.clock.install({ time: '2027-01-04T08:00:00Z' })
  await page.goto(site.url)
  await page.locator('.health:not([data-level=loading])').waitFor()
  await page.goto(`${site.url}/#/state`)
  await openDialog(page, 'Release')
  await site.call('state.release', { fencingToken: String(token) })
  await page.getByRole('alert').getByText('was closed, because the state has changed').waitFor()
  await keepScreenshot(page, 'dialog-withdrawn')
  await page.getByRole('button', { name: 'Close' }).click()
  await app.stop()

  await page.clock.setSystemTime('2027-01-04T08:10:00Z')
  await site.plane.stop()
  await page.getByText('The control plane has not answered since').waitFor()
  await page.goto(`${site.url}/#/`)
  await page.getByText(/This page shows data from .*, (9|10) min/).waitFor()
  await page.getByText('The status is unknown').waitFor()
  await keepScreenshot(page, 'overview-stale')
})
