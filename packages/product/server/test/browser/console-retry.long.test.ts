/// <reference lib="dom" />
/** Tests the console in a real Chromium when its own files cannot be fetched. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Page, Route } from 'playwright-core'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner } from '@settee/test-support/owner'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, narrow, openTestBrowser, type TestBrowser } from '../support/browser.ts'

const notice = 'The console cannot reach the control plane'

const owner = createFileOwner()

async function expectRecovery(page: Page, heading: string, text = notice): Promise<void> {
  await page.getByText(text).waitFor({ state: 'detached' })
  await page.getByRole('heading', { name: heading, exact: true }).first().waitFor()
}

describe('the console when its files cannot be fetched', () => {
  let browser: TestBrowser
  let controlPlane: RunningApp
  let url: URL

  before(async () => {
    ;[browser, controlPlane] = await Promise.all([
      openTestBrowser(),
      startControlPlane(owner, createControlPlane(), { onFailed: assert.ifError }),
    ])
    url = new URL(
      `http://${controlPlane.listeners.find(({ name }) => name === 'http')!.address.replace('http://', '')}`,
    )
  })
  afterEach(() => {
    const violations = browser.complaints.filter((text) => /policy/i.test(text))
    assert.deepEqual(violations, [])
  })
  after(async () => {
    await browser.close()
  })

  test('shows a notice if the control plane stops right after the HTML, and starts when it is back', async () => {
    const page = await browser.openPage({ locale: 'zh-CN', viewport: narrow, colorScheme: 'dark' })
    let stopped: Promise<void> | undefined
    await page.route('**/assets/**', async (route) => {
      await (stopped ??= controlPlane.stop())
      await route.continue()
    })
    await page.goto(`${url.href}#/changes`)
    await page.getByText('控制台无法连接控制面').waitFor()
    await keepScreenshot(page, 'unreachable-start-zh')
    // After a failed attempt the notice remains, instead of the browser's error page.
    await page.waitForEvent('requestfailed', (request) => request.resourceType() === 'fetch')
    assert.ok(await page.getByText('控制台无法连接控制面').isVisible())
    assert.match(await page.innerText('body'), /控制台无法连接控制面/)
    controlPlane = await startControlPlane(owner, createControlPlane(), {
      settings: { 'http.port': url.port },
      onFailed: assert.ifError,
    })
    await expectRecovery(page, '变更', '控制台无法连接控制面')
    await page.context().close()
  })

  for (const file of ['react-*.js', 'sections-*.js', 'index-*.css']) {
    test(`shows a notice if ${file} is refused once, and then starts`, async () => {
      const page = await browser.openPage()
      await page.route(`**/assets/${file}`, (route) => route.abort('connectionrefused'))
      await page.goto(`${url.href}#/changes`)
      await page.getByText(notice).waitFor()
      await page.unrouteAll()
      await keepScreenshot(page, 'unreachable-start-en')
      await expectRecovery(page, 'Changes')
      await page.context().close()
    })
  }

  test('shows a notice for a lazily loaded page, keeps the navigation, and shows the page once it loads', async () => {
    const page = await browser.openPage()
    await page.route('**/assets/changes-*.js', (route) => route.abort('connectionrefused'))
    await page.goto(url.href)
    await page.getByText('Live', { exact: true }).first().waitFor()
    await controlPlane.stop()
    await page.unrouteAll()
    await page.getByRole('link', { name: 'Changes' }).first().click()
    await page.getByText(notice).waitFor()
    assert.doesNotMatch(await page.locator('body').innerText(), /TypeError|another version/)
    await keepScreenshot(page, 'unreachable-page-en')
    controlPlane = await startControlPlane(owner, createControlPlane(), {
      settings: { 'http.port': url.port },
      onFailed: assert.ifError,
    })
    await expectRecovery(page, 'Changes')
    await page.context().close()
  })

  test('does not reload while a file stays refused, and starts once it is served', async () => {
    const page = await browser.openPage()
    let loadCount = 0
    page.on('domcontentloaded', () => loadCount++)
    await page.route('**/assets/index-*.js', (route) => route.fulfill({ status: 502 }))
    await page.goto(`${url.href}#/changes`)
    for (let round = 0; round < 2; round++)
      await page.waitForResponse(
        (one) => one.status() === 502 && one.request().resourceType() === 'fetch',
      )
    assert.equal(loadCount, 1)
    await page.unrouteAll()
    await expectRecovery(page, 'Changes')
    await page.context().close()
  })

  test('stops reloading if reloads do not help', async () => {
    const page = await browser.openPage()
    await page.addInitScript(() =>
      sessionStorage.setItem('settee.reloads', JSON.stringify(Array(3).fill(Date.now()))),
    )
    await page.route('**/assets/sections-*.js', (route) =>
      route.fulfill({ contentType: 'text/html', body: 'Blocked' }),
    )
    await page.goto(url.href)
    await page.getByText('still does not load after several reloads').waitFor()
    await page.context().close()
  })

  for (const [name, refuse] of [
    ['refused', (route: Route) => route.abort('connectionrefused')],
    ['answered with 502 by a proxy', (route: Route) => route.fulfill({ status: 502 })],
  ] as const) {
    test(`recovers without a reload if its first API requests are ${name}`, async () => {
      const page = await browser.openPage()
      await page.route('**/api/v1/**', refuse)
      await page.goto(url.href)
      await page.getByText('This has not been loaded yet').waitFor()
      assert.doesNotMatch(await page.locator('body').innerText(), /TypeError|Failed to fetch/)
      page.on('domcontentloaded', () => assert.fail('the page was reloaded'))
      await page.unrouteAll()
      await page.getByText('All is well').waitFor()
      await page.context().close()
    })
  }

  test('fetches the stylesheet of a lazily loaded page again', async () => {
    const page = await browser.openPage()
    const refusedUrls = new Set<string>()
    await page.route(/assets\/(?!index|sections|app)[^/]*\.css/, (route) =>
      refusedUrls.size < refusedUrls.add(route.request().url()).size
        ? route.abort()
        : route.continue(),
    )
    await page.goto(url.href)
    await page.waitForFunction(() => {
      const links = [...document.querySelectorAll<HTMLLinkElement>('link[data-delay-ms]')]
      return links.length > 0 && links.every(({ sheet }) => sheet !== null)
    })
    await page.context().close()
  })

  test('a broken page blames another version only if the control plane serves one', async () => {
    const page = await browser.openPage()
    await page.route(/\/registry\/(services|totals)\b/, (route) =>
      route.fulfill({ json: { length: 5 } }),
    )
    await page.route('**/api/v1/events*', (route) => route.abort())
    await page.goto(`${url.href}#/services`)
    await page.getByText('An error occurred in the console').waitFor()
    assert.doesNotMatch(await page.locator('body').innerText(), /TypeError|another version/)
    await page.route(url.href, (route) => route.fulfill({ body: '<div id="root">newer</div>' }))
    await page.getByRole('link', { name: 'Overview' }).click()
    await page.getByText('now runs another version').waitFor()
    await page.context().close()
  })
})
