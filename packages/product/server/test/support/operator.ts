/** What an operator does in the console, for browser tests. */
import type { Locator, Page } from 'playwright-core'
import { assertNoHorizontalScrolling, keepScreenshot, narrow, type TestBrowser } from './browser.ts'
import { confirm, openDialog } from './reason-dialog.ts'

export async function act(scope: Page | Locator, action: string): Promise<void> {
  await confirm(await openDialog(scope, action))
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
