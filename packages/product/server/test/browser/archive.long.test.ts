/** Tests in a real Chromium the time range of the lists, and the pages of archived records. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startControlPlane } from '@settee/test-support/control-plane'
import type { Page } from 'playwright-core'
import { createControlPlane } from '../../src/index.ts'
import { createFolder, purchase, archivingIn } from '../support/archive.ts'
import { assertNoHorizontalScrolling, keepScreenshot, narrow } from '../support/browser.ts'
import { openTestBrowser } from '../support/browser.ts'
import { listenerAddressOf } from '../support/nodes.ts'

async function see(page: Page, text: string | RegExp, screenshot?: string): Promise<void> {
  await page.getByText(text).filter({ visible: true }).first().waitFor()
  await assertNoHorizontalScrolling(page, page.url())
  if (screenshot !== undefined) await keepScreenshot(page, `archive-${screenshot}`)
}

test('a time range selects live or archived records, whose pages have all details', async () => {
  await using stack = new AsyncDisposableStack()
  // The records of the fixture ended on 2 March 2026.
  const plane = await startControlPlane(
    stack,
    createControlPlane(),
    archivingIn(await createFolder(stack, true)),
  )
  const url = listenerAddressOf(plane)
  await purchase(plane, ['today'])
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  const rowOf = (text: string) => page.getByRole('row').filter({ hasText: text })
  const ranges = page.getByRole('navigation', { name: 'Time range' })

  await page.goto(`${url}/#/transactions`)
  await rowOf('order-2').waitFor()
  await see(page, 'The archive reaches back to', 'transactions')
  await ranges.getByRole('link').nth(2).click()
  await rowOf('order-2').waitFor({ state: 'detached' })
  await rowOf('today').waitFor()
  assert.match(page.url(), /minutes=60/)
  await ranges.getByRole('button').click()
  await page.getByLabel('From', { exact: true }).fill('2026-03-01T00:00')
  await page.getByLabel('To', { exact: true }).fill('2026-03-04T00:00')
  await page.getByRole('button', { name: 'Apply' }).click()
  await rowOf('today').waitFor({ state: 'detached' })
  await rowOf('order-2').getByRole('link').first().click()
  await see(page, 'Archived')
  await see(page, 'sold out', 'transaction')
  await page.getByRole('button', { name: 'Erase data' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Your name').fill('ada')
  await dialog.getByLabel('Reason').fill('request 1187')
  await dialog.getByRole('button', { name: 'Erase data' }).click()
  await see(page, '(erased)', 'transaction-erased')
  assert.equal(await page.getByText('sold out').count(), 0)

  await page.goto(`${url}/#/sagas?minutes=60`)
  await see(page, 'None.')
  await ranges.getByRole('link', { name: 'Any time' }).click()
  await see(page, 'order-2', 'sagas')
  await page.getByRole('link', { name: 'order-2' }).click()
  await page.getByRole('group', { name: 'reserve', exact: true }).waitFor()
  await see(page, 'Archived')
  await see(page, 'no such amount', 'saga')

  const phone = await browser.openPage({ viewport: narrow, locale: 'zh-CN' })
  for (const list of ['transactions', 'sagas']) {
    await phone.goto(`${url}/#/${list}?to=2026-03-04T00:00:00Z`)
    await see(phone, list === 'sagas' ? 'refund@1' : 'order-6')
    await see(phone, '归档可追溯到', `${list}-narrow`)
  }
  assert.deepEqual(browser.complaints, [])
})
