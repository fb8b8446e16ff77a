/// <reference lib="dom" />
/**
 * Tests in a real Chromium the navigation, the keyboard, tabs, the namespace switch and odd names.
 * `console-pages.long.test.ts` checks every page.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { defineModule } from '@settee/boot'
import type { InternalModuleInstance } from '@settee/boot/internal'
import { startControlPlane } from '@settee/test-support/control-plane'
import type { Locator, Page } from 'playwright-core'
import { createControlPlane } from '../../src/index.ts'
import { findLayoutProblems, findViolations, openConsole } from '../support/accessibility.ts'
import { narrow, openTestBrowser, tabTo, type TestBrowser } from '../support/browser.ts'
import { addOddWork, longName } from '../support/odd-names.ts'

const laptop = { width: 1366, height: 800 }
const development = defineModule({
  name: 'development',
  summary: 'Does what the module of settee dev does.',
  create: (): InternalModuleInstance => ({ defaultOperator: 'developer' }),
})
const stack = new AsyncDisposableStack()
let url: string
let browser: TestBrowser
let page: Page

before(async () => {
  const plane = await startControlPlane(stack, createControlPlane().use(development))
  url = plane.url
  await addOddWork(stack, plane)
  browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  page = await browser.openPage({ viewport: laptop })
})
after(() => stack.disposeAsync())

const open = (address: string) => openConsole(page, url, address)
const link = (name: string) => page.getByRole('link', { name, exact: true })
const namespaceSwitch = () => page.getByRole('combobox', { name: 'Namespace', exact: true })
const readFocus = () =>
  page.evaluate(() => document.activeElement!.ariaLabel ?? document.activeElement!.textContent)

async function waitUntilOnScreen(locator: Locator): Promise<void> {
  await page.waitForFunction(
    (element) => {
      const { x, y, width, height } = element!.getBoundingClientRect()
      const corners = [
        [x + 8, y + 4],
        [x + width - 8, y + height - 4],
      ] as const
      return corners.every(([left, top]) => element!.contains(document.elementFromPoint(left, top)))
    },
    await locator.elementHandle(),
  )
}

test('Tab starts at the skip link and follows the navigation, and the skip link leads to the tabs', async () => {
  await open('/sagas')
  const stops = []
  for (let count = 0; count < 4; count++) {
    await page.keyboard.press('Tab')
    stops.push(await readFocus())
  }
  assert.deepEqual(stops, ['Skip to the content', 'Settee', 'Find', 'Overview'])
  await link('Skip to the content').press('Enter')
  await page.locator('main:focus').waitFor()
  await link('Waiting 2').waitFor()
  await tabTo(page, 'Waiting 2')
  await page.keyboard.press('Enter')
  await page.locator('[aria-current]:focus').waitFor()
  assert.match(page.url(), /only=waiting/)
})

test('a stored saga with the id ".." opens, and its dialog returns the focus', async () => {
  await link('..').click()
  await page.getByRole('button', { name: 'Compensate' }).press('Enter')
  const dialog = page.getByRole('dialog', { name: `Compensate · ${longName} ..` })
  await dialog.locator(':focus').waitFor()
  assert.deepEqual(await findViolations(page), [])
  await page.keyboard.press('Escape')
  await dialog.waitFor({ state: 'detached' })
  assert.equal(await readFocus(), 'Compensate')
})

test('unused sections are folded away, and all sections fit a height of 800 px', async () => {
  await waitUntilOnScreen(link('State and locks'))
  assert.equal(await link('Nodes').count(), 0)
  await page.getByRole('button', { name: 'Not in use (6)' }).press('Enter')
  for (const one of [link('Overview'), link('Nodes'), page.locator('.live')])
    await waitUntilOnScreen(one)
  await page.getByRole('button', { name: 'Not in use (6)' }).press('Enter')
})

test('on a phone the current section is visible, even an unused one', async () => {
  await page.setViewportSize(narrow)
  await open('/nodes')
  await waitUntilOnScreen(link('Nodes'))
  await page.setViewportSize(laptop)
})

test('long names fit, and direction marks are escaped', async () => {
  for (const address of ['/transactions', '/sagas', '/state']) {
    await open(address)
    await page
      .getByText(String.raw`pay \u{202e}gnp.0001`)
      .first()
      .waitFor()
    assert.deepEqual(await findLayoutProblems(page), [], address)
  }
})

test('locks and sequences are filtered by name', async () => {
  const filter = page.getByLabel('Filter locks and sequences by name')
  await filter.fill('absent')
  for (const name of ['Locks', 'Sequences'])
    await page.getByRole('region', { name }).getByText('None.').waitFor()
  await filter.fill('gnp')
  await page.getByRole('button', { name: 'Release' }).waitFor()
})

test('under settee dev, a lock is released without a name or a reason', async () => {
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.getByRole('button', { name: 'Release' }).click()
  assert.equal(await page.getByRole('dialog').getByRole('textbox').count(), 0)
  await page.locator('dialog [type=submit]').click()
  await page.getByRole('region', { name: 'Locks' }).getByText('None.').waitFor()
  assert.deepEqual(await findViolations(page), [])
  await open('/changes')
  await page.getByRole('row', { name: /developer Released the lock/ }).waitFor()
})

test('the chosen namespace also applies to the next list', async () => {
  await open('/config')
  await link('settee').waitFor()
  await namespaceSwitch().selectOption('staging')
  await link('settee').waitFor({ state: 'detached' })
  await open('/applications')
  await link(longName).waitFor()
  assert.equal(await namespaceSwitch().inputValue(), 'staging')
  assert.equal(await page.locator('tbody tr').count(), 1)
})

test('a choice in another browser tab does not change the namespace of this one', async () => {
  // The other tab's choice reaches this tab only through the storage.
  await page.evaluate(() => localStorage.setItem('settee.namespace', 'default'))
  await open('/config')
  assert.equal(await namespaceSwitch().inputValue(), 'staging')
})

test('a static instance is added to the chosen namespace, and listed only there', async () => {
  const dialog = page.getByRole('dialog')
  const instances = page.getByRole('region', { name: 'Static instances' })
  for (const namespace of ['east', 'west']) {
    await open(`/services?namespace=${namespace}`)
    await page.getByRole('button', { name: 'Add a static instance' }).click()
    await dialog.getByPlaceholder('shop.Prices').fill('shop.Rates')
    await dialog.getByPlaceholder('10.0.0.7:8080').fill('127.0.0.1:12200')
    await dialog.getByRole('combobox').selectOption('none')
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'detached' })
    await instances.getByRole('link', { name: `${namespace}/DEFAULT_GROUP` }).waitFor()
    assert.equal(await instances.getByRole('link').count(), 1)
  }
})

test("a link's long namespace fits a phone, and applies to the next list", async () => {
  await page.setViewportSize(narrow)
  await open(`/services?namespace=${longName}`)
  assert.deepEqual(await findLayoutProblems(page), [])
  await page.setViewportSize(laptop)
  await open('/config')
  assert.equal(await namespaceSwitch().inputValue(), longName)
})

test('the title of a page of settings and its dialog name the namespace', async () => {
  await open(`/config/${longName}?namespace=staging`)
  await page.waitForFunction(() => document.title.includes('(staging)'))
  await page.getByLabel('shop.fee', { exact: true }).fill('2')
  await page.getByRole('button', { name: 'Publish', exact: true }).click()
  await page.locator('dialog ins').waitFor()
  assert.match(await page.getByRole('dialog').innerText(), /Namespace\s+staging/)
  await page.keyboard.press('Escape')
})

test("the application's own settings come first", async () => {
  await open(`/config/${longName}?namespace=staging`)
  assert.equal(await page.locator('.config-settings tbody code').first().innerText(), 'shop.fee')
  assert.deepEqual(browser.complaints, [])
})
