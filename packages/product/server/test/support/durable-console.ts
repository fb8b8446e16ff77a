/** What the browser tests of sagas and workflows share: a payment that fails, and steps in the console. */
import { defineWorkflow } from '@settee/workflow'
import type { Locator, Page } from 'playwright-core'
import { assertNoHorizontalScrolling, keepScreenshot, narrow, wide } from './browser.ts'

/** The workflow fails until the bank is open. */
export function definePayment(name: string) {
  const bank = { isOpen: false, paid: [] as string[] }
  const payment = defineWorkflow(name, async (flow, _note?: string) => {
    function charge(): void {
      if (!bank.isOpen) throw new Error(`no answer for ${flow.id}`)
      bank.paid.push(flow.id)
    }
    await flow.step('charge', charge, { maxAttempts: 1 })
  })
  return { bank, payment }
}

export async function see(place: Page | Locator, text: string | RegExp): Promise<void> {
  await place.getByText(text).filter({ visible: true }).first().waitFor()
}

export async function openDialog(page: Page, name: string): Promise<Locator> {
  await page.getByRole('button', { name, exact: true }).click()
  return page.locator('dialog')
}

export async function submit(page: Page): Promise<void> {
  await page.fill('dialog [autocomplete=name]', 'Ada')
  await page.fill('dialog form textarea', 'the bank has called')
  await page.click('dialog [type=submit]')
}

export async function confirm(page: Page): Promise<void> {
  await submit(page)
  await page.locator('dialog').waitFor({ state: 'detached' })
}

/** Checks the page as it is on a phone in dark mode, and on a wide screen. */
export async function assertFits(page: Page, name: string): Promise<void> {
  for (const [viewport, colorScheme] of [
    [narrow, 'dark'],
    [wide, 'light'],
  ] as const) {
    await page.setViewportSize(viewport)
    await page.emulateMedia({ colorScheme })
    await keepScreenshot(page, `${name}-${viewport.width}`)
    await assertNoHorizontalScrolling(page, name)
  }
}
