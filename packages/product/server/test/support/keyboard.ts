/// <reference lib="dom" />
/** Checks that a page and its dialogs can be used without a mouse. */
import assert from 'node:assert/strict'
import type { Locator, Page } from 'playwright-core'
import { findProblems } from './accessibility.ts'

const controlSelector = 'a[href], button:enabled, input:enabled, select:enabled, textarea:enabled'
/** For elements that take the focus without being a control, such as a block that scrolls. */
const spareTabs = 10
/** A live update may add a control that Tab has already passed. */
const maxPasses = 3

function markVisibleFocus(page: Page): Promise<void> {
  return page.evaluate(() => {
    const element = document.activeElement!
    const { outlineStyle, boxShadow } = getComputedStyle(element)
    const frame = getComputedStyle(element.closest('.ant-input-affix-wrapper') ?? element)
    if ([outlineStyle, boxShadow, frame.boxShadow].some((one) => one !== 'none'))
      element.setAttribute('data-reached', '')
  })
}

/** Presses Tab through `scope`, and returns the controls that it skips or that show no focus. */
async function findUnreachedControls(page: Page, scope: Locator): Promise<string[]> {
  const controls = scope.locator(controlSelector).filter({ visible: true })
  const listUnreached = () =>
    controls.evaluateAll((all) =>
      all.filter((one) => !one.hasAttribute('data-reached')).map((one) => one.outerHTML),
    )
  let unreached = await listUnreached()
  for (let pass = 0; pass < maxPasses && unreached.length > 0; pass++) {
    await controls.first().focus()
    await page.keyboard.press('Shift+Tab')
    const maxTabs = (await controls.count()) + spareTabs
    for (let tab = 0; tab < maxTabs && unreached.length > 0; tab++) {
      await page.keyboard.press('Tab')
      await markVisibleFocus(page)
      unreached = await listUnreached()
    }
  }
  await controls.evaluateAll((all) => all.forEach((one) => one.removeAttribute('data-reached')))
  return unreached.map((html) => `Tab gives no visible focus to ${html.slice(0, 120)}`)
}

/** Asserts that the page passes {@link findProblems}, and that Tab reaches each of its controls. */
export async function assertUsable(page: Page, name: string): Promise<void> {
  const problems = await findProblems(page, name)
  assert.deepEqual([...problems, ...(await findUnreachedControls(page, page.locator('main')))], [])
}

/** Opens a dialog with Enter, checks it like a page, and closes it with Escape. */
export async function assertDialogUsable(page: Page, button: Locator, name: string): Promise<void> {
  await button.press('Enter')
  const dialog = page.locator('dialog[open]')
  await dialog.and(page.locator(':focus-within')).waitFor()
  const problems = await findProblems(page, name)
  assert.deepEqual([...problems, ...(await findUnreachedControls(page, dialog))], [])
  await page.keyboard.press('Escape')
  await dialog.waitFor({ state: 'hidden' })
  await button.and(page.locator(':focus')).waitFor()
}
