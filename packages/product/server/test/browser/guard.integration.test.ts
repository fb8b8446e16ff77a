/**
 * Tests in a real Chromium that a rule is created, tightened and removed while an application
 * receives calls.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { guard } from '@settee/guard/internal/module'
import type { Page } from 'playwright-core'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { assertNoHorizontalScrolling, narrow, openTestBrowser } from '../support/browser.ts'

async function open(page: Page, name: string) {
  await page.getByRole('button', { name, exact: true }).click()
  await page.locator('dialog [autocomplete=name]').fill('Ada')
  await page.locator('dialog textarea').fill('a sale')
  return () => page.locator('dialog [type=submit]').click()
}

test('a rule is edited on the page that shows its effect, and overwrites no concurrent change', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(stack, createControlPlane())
  const url = plane.url
  const argv = ['--url', url, '--guard.flow=[{"resource":"other","count":7}]']
  const stock = await createApp({ name: 'stock' }).use(guard).use(dynamicSettings).start({ argv })
  stack.defer(() => stock.stop())
  stack.use(setInterval(() => void stock.context.guard('GET:/a/:b', () => {}).catch(() => {}), 100))
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage({ viewport: narrow, locale: 'en-US' })
  await page.goto(`${url}/#/guard`)
  await page.getByRole('link', { name: /GET/ }).click()
  const add = await open(page, 'Add limit')
  await page.locator('dialog').getByLabel('Threshold', { exact: true }).fill('0')
  await add()
  await page.getByText('Limit would refuse').waitFor()
  await assertNoHorizontalScrolling(page, 'a resource')

  const other = await browser.openPage({ locale: 'en-US' })
  await other.goto(page.url())
  await open(other, 'Remove')
  const change = await open(page, 'Change')
  await page.locator('dialog').getByLabel('Mode').selectOption('Enforce')
  await change()
  await other.getByText('Limit refuses').waitFor()
  // The rule that the dialog would have removed no longer exists.
  await other.getByRole('dialog').waitFor({ state: 'detached' })
  await other.locator('.notice[role=alert]').waitFor()

  const remove = await open(page, 'Remove')
  await remove()
  await page.getByText('No rule triggered').waitFor()
  assert.partialDeepStrictEqual(stock.context.settings.values['guard.flow'], [
    { resource: 'other' },
  ])
})
