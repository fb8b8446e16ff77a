/** What an operator does in the console, for browser tests. */
import type { Locator, Page } from 'playwright-core'
import { assertNoHorizontalScrolling, keepScreenshot, narrow, type TestBrowser } from './browser.ts'

/** Opens the dialog of an action, and fills in the name and the reason. */
export async function openDialog(scope: Page | Locator, action: string): Promise<Locator> {
  await scope.getByRole('button', { name: action, exact: true }).click()
  const dialog = scope.getByRole('dialog')
  await dialog.getByLabel('Your name').fill('Ann')
  await dialog.getByLabel('Reason').fill('ticket 7')
  return dialog
}

export async function confirmDialog(dialog: Locator): Promise<void> {
  await dialog.locator('[type=submit]').click()
  await dialog.waitFor({ state: 'hidden' })
}

export async function act(scope: Page | Locator, action: string): Promise<void> {
  await confirmDialog(await openDialog(scope, action))
}

/** Checks that the page has `text` in Chinese, and fits a phone in dark mode. */
export async function checkOnChinesePhone(
  browser: TestBrowser,
  url: string,
  text: string,
  name: string,
): Promise<void> {
  const page = await browser.openPage({ locale: 'zh-CN', colorScheme: 'dark', viewport: narrow })
  await page.goto(url)
  await page.getByText(text).first().waitFor()
  await assertNoHorizontalScrolling(page, name)
  await keepScreenshot(page, `${name}-zh-phone`)
  await page.close()
}
