/// <reference lib="dom" />
/**
 * Tests the console in a real Chromium, against a real control plane with a small load.
 *
 * It is not in the console's package, because it needs the whole control plane. `node
 * console.integration.test.ts --keep-screenshots` saves screenshots of every page in each state,
 * language, width and colour scheme, in the folder `settee-console-shots` of the temporary
 * directory.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { createApp, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { dynamicSettings } from '@settee/config'
import { createManualClock, withBusinessKey } from '@settee/kit'
import { sidecarModule } from '@settee/mesh/internal/module'
import { createRegistryClient, type RegistryClient } from '@settee/registry'
import type { Page } from 'playwright-core'
import {
  listenerAddressOf as addressOf,
  startControlPlane,
} from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { createControlPlane } from '../../src/index.ts'
import { openTestShop, type OpenPurchase, type TestShop } from '../support/shop.ts'
import {
  assertNoHorizontalScrolling,
  assertPagesFit,
  keepScreenshot,
  narrow,
  openTestBrowser,
  tabTo,
  wide,
  type TestBrowser,
} from '../support/browser.ts'

const owner = createFileOwner()
const serviceName = 'shop.AccountService:1.0@bolt'
/**
 * The limit for the compressed size of the first page load, in bytes. The console's README states
 * it.
 */
const maxFirstLoad = 200_000
const onFailed = assert.ifError

/** The ports of a control plane, so that a replacement can listen on them. */
function portsOf(controlPlane: RunningApp): Record<string, string> {
  const port = (part: string): string => addressOf(controlPlane, part).split(':').at(-1)!
  const listeners = ['tx', 'registry', 'observe', 'http']
  return Object.fromEntries(listeners.map((name) => [`${name}.port`, port(name)]))
}

// oxlint-disable-next-line max-lines-per-function -- one control plane and one browser for all
describe('the console in Chromium', () => {
  let folder: string
  let browser: TestBrowser
  let page: Page
  let controlPlane: RunningApp
  let shop: TestShop
  let registry: RegistryClient
  let holder: OpenPurchase
  let waiter: OpenPurchase
  let granted: Promise<boolean>
  let rolledBackXid: string
  let retryingXid: string

  const expectText = (text: string | RegExp, where = page): Promise<void> =>
    where.getByText(text).first().waitFor()
  /** The number that the overview shows under `name`. */
  const expectCount = (name: string, value: string): Promise<void> =>
    page
      .locator('.counts li', { hasText: name })
      .locator('.count-value', { hasText: new RegExp(`^${value}$`) })
      .waitFor()
  const headline = (level: string): Promise<void> =>
    page.locator(`.health[data-level=${level}]`).waitFor()
  const rowOf = (text: string) => page.locator('tbody tr', { hasText: text })

  /** @param address the part of the page's URL after the `#`, such as `/services`. */
  async function open(address: string): Promise<void> {
    await page.goto(`${addressOf(controlPlane, 'http')}/#${address}`)
    await page.locator('.live[data-phase=live]').waitFor()
    await page.waitForFunction(() => document.querySelector('main [aria-busy]') === null)
  }

  before(async () => {
    folder = createTemporaryFolder(owner)
    browser = await openTestBrowser()
    const argv = [`--data=${folder}`]
    controlPlane = await startControlPlane(owner, createControlPlane(), { argv, onFailed })
    shop = openTestShop(addressOf(controlPlane, 'tx'))
    page = await browser.openPage()
    await open('/')
  })

  after(async () => {
    await browser?.close()
    // Everything must be stopped, even after a failure.
    await Promise.allSettled([holder?.finish(), waiter?.finish(), granted])
    registry?.close()
    await shop?.close()
  })

  test('an empty control plane is green and explains how to begin', async () => {
    await headline('fine')
    await keepScreenshot(page, 'empty-overview')
    const loaded = await page.evaluate(() => {
      // Files that are fetched after this mark load in the background.
      const [end] = performance.getEntriesByName('late-pages')
      return [
        ...performance.getEntriesByType('navigation'),
        ...performance.getEntriesByType('resource'),
      ]
        .filter(({ name, startTime }) => !name.includes('/api/') && startTime < end!.startTime)
        .map((entry) => (entry as PerformanceResourceTiming).encodedBodySize)
    })
    const size = loaded.reduce((sum, one) => sum + one, 0)
    assert.ok(size > 100_000 && size < maxFirstLoad, `the first page costs ${size} bytes`)
    const first = await page.evaluate(async () => {
      const files = performance.getEntriesByType('resource')
      return (await fetch(files.find(({ name }) => /\/sections-.*\.js$/.test(name))!.name)).text()
    })
    assert.ok(first.includes('Locked rows'))
    assert.equal(
      /No transaction yet|No traces yet|Nothing is guarded yet/.exec(first)?.[0],
      undefined,
    )
    for (const [address, text] of [
      ['/services', 'No service has registered yet'],
      ['/transactions', 'No transaction yet'],
      ['/traces', 'No traces yet'],
      ['/mesh', 'No sidecar is connected'],
      ['/gateways', 'No gateway is connected'],
      ['/runtime', 'No runtime is connected'],
      ['/changes', 'No changes yet'],
      ['/find?key=order-1', 'No results for order-1'],
    ] as const) {
      await open(address)
      await expectText(text)
      await keepScreenshot(page, `empty-${address.split(/\W/)[1]}`)
    }
  })

  test('a stopped rollback is found, resolved and looked up again with the keyboard alone', async () => {
    await open('/')
    await withBusinessKey('order-42', () =>
      shop.purchase({
        row: 9,
        meanwhile: () => shop.spoil('account', 9),
        failure: 'changed their mind',
      }),
    )
    await headline('failed')
    await page.getByRole('link', { name: 'Incidents 1' }).waitFor()
    await keepScreenshot(page, 'broken-overview')
    await tabTo(page, /^Incidents/)
    await page.keyboard.press('Enter')
    await expectText(/^The rollback of "purchase order-42" has stopped/)
    await keepScreenshot(page, 'broken-needs')
    await tabTo(page, 'Resolve')
    await page.keyboard.press('Enter')

    await page.getByRole('heading', { name: /1 row was changed outside the transaction/ }).waitFor()
    const row = page
      .getByRole('table', { name: 'UPDATE items' })
      .getByRole('row', { name: 'amount' })
    assert.deepEqual(await row.getByRole('cell').allTextContents(), ['1000', '990', '1'])
    assert.deepEqual(await page.locator('[data-foreign]').allTextContents(), ['1'])
    await expectText('UPDATE "items" SET "amount" = 1000 WHERE "id" = 9;')
    await keepScreenshot(page, 'broken-transaction')
    await page.setViewportSize(narrow)
    await assertNoHorizontalScrolling(page, 'the repair of rows')
    await keepScreenshot(page, '390-broken-transaction')
    await page.setViewportSize(wide)
    await expectText(/"Now" was read at \d/)
    await tabTo(page, 'Retry now')
    assert.equal(await page.getByRole('button', { name: 'Apply' }).isDisabled(), true)
    await tabTo(page, /^Before/)
    await page.keyboard.press('Space')
    await tabTo(page, 'Apply')
    await page.keyboard.press('Enter')
    const dialog = page.getByRole('dialog')
    await page.keyboard.press('Escape')
    await dialog.waitFor({ state: 'hidden' })
    // The focus has not moved.
    await page.keyboard.press('Enter')
    await dialog.waitFor()
    // The button also works before the browser has reported the close.
    await dialog.evaluate((element: HTMLDialogElement) => {
      element.close()
      ;(document.activeElement as HTMLElement).click()
      return new Promise((resolve) => element.addEventListener('close', resolve))
    })
    await dialog.waitFor()
    await page.keyboard.type('Ann')
    await page.keyboard.press('Tab')
    await page.keyboard.type('the script was wrong')
    await keepScreenshot(page, 'broken-dialog')
    assert.equal(shop.amountOf('account', 9), 1)
    await tabTo(page, 'Apply')
    await page.keyboard.press('Enter')
    await page.locator('.transaction-head').getByText('Rolled back', { exact: true }).waitFor()
    assert.equal(shop.amountOf('account', 9), 1000)

    await tabTo(page, 'Changes')
    await page.keyboard.press('Enter')
    await rowOf('the script was wrong').getByText('Ann', { exact: true }).waitFor()
    await rowOf('the script was wrong').getByText('Done').waitFor()
    await keepScreenshot(page, 'changes')
    await page.keyboard.press('/')
    await page.keyboard.type('order-42')
    await page.keyboard.press('Enter')
    await expectText('Rollback requested by order')
    await expectText('changed their mind')
    await keepScreenshot(page, 'find')
    await tabTo(page, 'Overview')
    await page.keyboard.press('Enter')
    await headline('fine')
  })

  test('transactions appear live in the list, each with its reason', async () => {
    await open('/transactions')
    await shop.purchase({ name: 'one that commits' })
    await rowOf('one that commits').getByText('Committed').waitFor()
    rolledBackXid = await shop.purchase({ name: 'one too dear', failure: 'not enough money' })
    await rowOf('one too dear').getByText('not enough money').waitFor()
    holder = await shop.openPurchase({ name: 'one that holds its row', row: 3 })
    waiter = await shop.openPurchase({ name: 'one that wants the row', row: 5 })
    retryingXid = await shop.purchase({
      name: 'one whose stock is away',
      owner: 'stock',
      failure: 'changed my mind',
      meanwhile: () => shop.kill('stock'),
    })
    await rowOf('stock is away').getByText('waiting for stock').waitFor()
  })

  test('rows keep their order while they are hovered, so a click hits the intended row', async () => {
    const { x, y } = (await rowOf('one too dear').boundingBox())!
    await page.mouse.move(x + 20, y + 15)
    await shop.purchase({ name: 'one that comes meanwhile' })
    await page.getByRole('button', { name: '1 new' }).waitFor()
    assert.equal(await rowOf('comes meanwhile').count(), 0)
    await page.mouse.click(x + 20, y + 15)
    await page.getByRole('heading', { name: 'one too dear' }).waitFor()
    await page.goBack()
    await rowOf('comes meanwhile').waitFor()
  })

  test('on a touch screen, the list is updated on request', async () => {
    const phone = await browser.openPage({ viewport: narrow, hasTouch: true, isMobile: true })
    await phone.goto(`${addressOf(controlPlane, 'http')}/#/transactions`)
    const names = phone.locator('.row-link')
    await names.first().waitFor()
    const earlier = await names.allTextContents()
    await shop.purchase({ name: 'one on the way' })
    const update = phone.getByRole('button', { name: '1 new' })
    await update.waitFor()
    assert.deepEqual(await names.allTextContents(), earlier)
    await update.tap()
    await names.getByText('on the way').waitFor()
    assert.equal(await update.count(), 0)
    await phone.context().close()
  })

  test('the list is filtered by state and by text, and Back restores the previous filter', async () => {
    await page.getByRole('link', { name: 'Waiting 1', exact: true }).click()
    await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 1)
    await page.goBack()
    await rowOf('one too dear').waitFor()
    const field = page.getByPlaceholder('Filter by xid, key, name or application')
    await field.fill('wants the row')
    await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 1)
    await expectText('one that wants the row')
    await field.fill('')
    // The field updates the URL after a delay, which must end before the next page is opened.
    await rowOf('one too dear').waitFor()
  })

  test('the overview counts transactions, and is not green while some are delayed', async () => {
    await open('/')
    await headline('waiting')
    await expectCount('Committed', '3')
    await expectCount('Waiting', '1')
    await expectCount('Running', '2')
    await expectText(/^1 transaction waits for stock/)
    // The request is refused when the control plane stops.
    granted = shop.waitForRow(waiter.xid, 'account', 3).catch(() => false)
    await page.locator('.counts li', { hasText: 'Locked rows' }).getByText('1 waits').waitFor()
    await expectText(addressOf(controlPlane, 'tx'))
  })

  test('a service appears with its endpoint and its subscriber', async () => {
    await open('/services')
    registry = createRegistryClient({
      application: 'account',
      address: addressOf(controlPlane, 'registry'),
    })
    registry.publish(serviceName, '127.0.0.1:12200?app_name=account&weight=100')
    registry.subscribe(serviceName, () => {})
    await page.getByRole('link', { name: serviceName }).click()
    await expectText('127.0.0.1:12200')
    await page.locator('.facts div', { hasText: /^Weight100$/ }).waitFor()
    await expectText('up to date')
  })

  test('a transaction shows when, by whom and why it changed, and what it waits for', async () => {
    await open(`/transactions/${rolledBackXid}`)
    const timeline = page.locator('.timeline')
    await timeline.getByText('not enough money').waitFor()
    assert.equal(await timeline.getByText('Branch rolled back').count(), 2)
    await open(`/transactions/${retryingXid}`)
    await page.getByRole('heading', { name: /^Waiting for stock since/ }).waitFor()
    await expectText(/next attempt in|trying now/)
    await page.getByRole('table', { name: 'Locked rows' }).getByText('items').waitFor()
    await open(`/transactions/${waiter.xid}`)
    await expectText('Still running')
  })

  test("a sidecar's page shows the text of a failed request as text", async (t) => {
    const app = createApp({ name: 'edge' }).use(sidecarModule({ hasControlPlane: true }))
    const document =
      'listeners: {web: {address: 0, routes: [{path: /a, to: a}]}}\nupstreams: {a: 1}'
    const argv = ['--url', addressOf(controlPlane, 'http'), '--mesh.document', document]
    const sidecar = await app.use(dynamicSettings).start({ argv })
    t.after(() => sidecar.stop())
    await ask(`http://${addressOf(sidecar, 'mesh')}`, '/<b>bold</b>')
    await open('/mesh')
    await page.getByRole('link', { name: /^edge/ }).click()
    await rowOf('web/unrouted').getByText('/<b>bold</b>').waitFor()
    await page.setViewportSize(narrow)
    await assertNoHorizontalScrolling(page, 'a sidecar')
    await page.setViewportSize(wide)
  })

  test('the Access page lists refused traffic first, and revokes a token', async () => {
    const post = (path: string, fields: object) =>
      ask(addressOf(controlPlane, 'http'), `/api/v1/access/${path}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ by: 'Ann', ...fields }),
      })
    await post('rules/shop', { values: { topics: { audit: { send: [] } } } })
    await post('tokens', { service: 'billing' })
    const caller = { name: '<b>mail</b>', verifiedBy: 'certificate', credential: '' } as const
    for (const topic of ['order%2Epaid', 'audit'])
      controlPlane.context.access.permission('send', topic).check(caller)
    const database = 'jdbc:postgresql://db:5432/ledger'
    controlPlane.context.access.permission('register', database).check(caller)
    await open('/access')
    await expectText(/^\s*order\.paid\s*$/)
    await expectText(/ledger postgresql:\/\/db:5432\/ledger/)
    const first = page.getByRole('table', { name: 'Observed traffic' }).locator('tbody tr').first()
    assert.match(await first.innerText(), /<b>mail<\/b>\s+send\s+audit/)
    await expectText(/may not send to the topic "audit"/)
    await rowOf('billing').getByRole('button', { name: 'Revoke' }).click()
    for (const field of await page.getByRole('dialog').getByRole('textbox').all())
      await field.fill('Ann')
    await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click()
    await rowOf('billing')
      .getByText(/^Revoked/)
      .waitFor()
    await post('rules/shop', { values: { resources: { ledger: { register: [] } } } })
    controlPlane.context.access.permission('register', database).check(caller)
    await expectText(/may not .* "ledger"/)
    assert.doesNotMatch(await page.locator('main').innerText(), /jdbc:/)
    await post('rules/shop', { values: { locks: { 'daily, weekly': { acquire: [] } } } })
    await open('/access')
    await expectText(/"daily, weekly" in locks of access\/shop has matched nothing/)
    await rowOf('daily, weekly').getByRole('button', { name: 'Accept' }).click()
    for (const field of await page.getByRole('dialog').getByRole('textbox').all())
      await field.fill('Ann')
    await page.getByRole('dialog').getByRole('button', { name: 'Accept' }).click()
    await expectText(/Every name in the rules has matched/)
    // This leaves no incident, and a row for the check of the layout.
    await post('rules/shop', { values: { mode: 'monitor', topics: { 'orders.>': { send: [] } } } })
  })

  test('nothing scrolls sideways, at any width, in either language, light and dark', async () => {
    const pages = {
      overview: '/',
      incidents: '/incidents',
      changes: '/changes',
      access: '/access',
      find: '/find?key=order-42',
      services: '/services',
      service: `/services/${encodeURIComponent(serviceName)}`,
      transactions: '/transactions',
      'rolled-back': `/transactions/${rolledBackXid}`,
      waiting: `/transactions/${retryingXid}`,
      running: `/transactions/${waiter.xid}`,
    }
    await assertPagesFit(page, pages, open)
    // Reasons come from the server in English.
    await open(pages.waiting)
    await expectText(/^stock 未连接/)
    await open(pages.find)
    await expectText(/需运维人员处理：回滚失败$/)
    await expectText('Ann 修复分支')
    await expectText('“changed their mind”')
    await page.getByRole('button', { name: '切换到英文' }).click()
    await page.locator('html[lang=en]').waitFor()
    await page.emulateMedia({ colorScheme: 'light' })
    await page.setViewportSize(wide)
  })

  test('while the control plane is down the console says so and keeps its data, then becomes live again', async () => {
    await open('/')
    await expectCount('Waiting', '1')
    const newcomer = await browser.openPage()
    await newcomer.goto(addressOf(controlPlane, 'http'))
    await newcomer.locator('.live[data-phase=live]').waitFor()
    const ports = portsOf(controlPlane)
    browser.expectFailures = true
    await controlPlane.stop()
    await expectText(/Reconnecting since/)
    await expectText(/The control plane has not answered since/)
    await expectCount('Waiting', '1')
    await keepScreenshot(page, 'away-overview')
    // The data that was loaded before is still shown, also after Back.
    await page.getByRole('link', { name: 'Transactions' }).first().click()
    await rowOf('one too dear').getByText('one too dear').click()
    await page.getByRole('heading', { name: 'one too dear' }).waitFor()
    await keepScreenshot(page, 'away-transaction')
    await page.goBack()
    await rowOf('one too dear').waitFor()
    // A page that was never opened has no data yet, but it is not blank.
    await newcomer.getByRole('link', { name: 'Changes' }).click()
    await newcomer.getByRole('heading', { name: 'Changes' }).waitFor()
    await expectText(/The control plane has not answered since/, newcomer)
    await keepScreenshot(newcomer, 'away-unseen')
    const settings = { ...ports, data: folder }
    controlPlane = await startControlPlane(owner, createControlPlane(), { settings, onFailed })
    await page.locator('.live[data-phase=live]').waitFor()
    await expectText('the script was wrong', newcomer)
    await newcomer.context().close()
    browser.expectFailures = false
    await page.getByText(/has not answered since/).waitFor({ state: 'detached' })
    await open('/')
    await expectCount('Waiting', '1')
    shop.restart('stock')
    await expectCount('Waiting', '0')
    await holder.finish()
    await expectCount('Committed', '1')
  })

  test('changes that have lost their transaction are undone or kept', async () => {
    browser.expectFailures = true
    let forgetful = await startControlPlane(owner, createControlPlane(), {
      onFailed,
    })
    const clock = createManualClock(Date.now())
    const branches = openTestShop(addressOf(forgetful, 'tx'), clock)
    const visitor = await browser.openPage()
    const lost = await branches.openPurchase({ row: 2 })
    const other = await branches.openPurchase({ row: 3 })
    // The clock keeps running, because the control plane closes a connection without heartbeats.
    let tickMs = 20
    const ticking = setInterval(() => clock.advance(tickMs), 20)
    try {
      const ports = portsOf(forgetful)
      await forgetful.stop()
      // The control plane kept its state only in memory, so it has lost the transactions.
      forgetful = await startControlPlane(owner, createControlPlane(), {
        settings: ports,
        onFailed,
      })
      await visitor.goto(addressOf(forgetful, 'http'))
      while (!(await visitor.getByText('2 incidents need an operator').isVisible())) {
        clock.advance(1000)
        await visitor.evaluate(() => new Promise(requestAnimationFrame))
      }
      await expectText(/^The outcome of 2 changes of "account"/, visitor)
      await tabTo(visitor, 'Resolve')
      await visitor.keyboard.press('Enter')
      const idOf = ({ xid }: OpenPurchase): string => xid.split(':').at(-1)!
      const rowOfLost = (one: OpenPurchase) => visitor.locator('.lost li', { hasText: idOf(one) })
      await rowOfLost(other).waitFor()
      const changed = rowOfLost(lost).getByRole('table', { name: 'UPDATE items' })
      const amounts = changed.getByRole('row', { name: 'amount' }).getByRole('cell')
      assert.deepEqual(await amounts.allTextContents(), ['1000', '990'])
      await keepScreenshot(visitor, 'orphans')
      await visitor.setViewportSize(narrow)
      await assertNoHorizontalScrolling(visitor, 'the page of lost transactions')
      await keepScreenshot(visitor, '390-orphans')
      await visitor.setViewportSize(wide)
      const decide = async (choice: 'Undo' | 'Keep', title: string): Promise<void> => {
        await visitor.getByRole('button', { name: choice }).press('Enter')
        await visitor.getByRole('dialog', { name: title }).waitFor()
        await visitor.getByLabel('Your name').fill('Ann')
        await visitor.getByLabel('Reason').fill('never paid')
        await visitor.keyboard.press('Tab')
        await tabTo(visitor, choice)
        await visitor.keyboard.press('Enter')
      }
      branches.spoil('account', 3)
      await tabTo(visitor, 'All 2 transactions')
      await visitor.keyboard.press('Space')
      await decide('Undo', 'Undo 4 changes of ')
      await visitor
        .getByRole('dialog')
        .getByText(/its rows have been changed since; keep it/)
        .waitFor()
      await keepScreenshot(visitor, 'orphan-refused')
      await visitor.keyboard.press('Escape')
      // The other changes have been undone.
      await decide('Keep', 'Keep 1 change of account')
      await expectText('No changes without a transaction', visitor)
      assert.deepEqual(
        [2, 3].map((row) => branches.amountOf('account', row)),
        [1000, 1],
      )
      await visitor.getByRole('link', { name: 'Changes' }).click()
      await expectText(/^Undid the change of the lost transaction/, visitor)
      await expectText(/^Kept the change of the lost transaction/, visitor)
    } finally {
      await visitor.context().close()
      // The remaining work waits for timers of this manual clock.
      tickMs = 1000
      await Promise.allSettled([lost.finish(), other.finish()])
      await branches.close()
      clearInterval(ticking)
      await forgetful.stop()
      browser.expectFailures = false
    }
  })

  test('if the control plane requires a token, the console shows a field for it', async () => {
    browser.expectFailures = true
    const argv = ['--token=sesame']
    const guarded = await startControlPlane(owner, createControlPlane(), { argv, onFailed })
    const visitor = await browser.openPage()
    try {
      await visitor.goto(`${addressOf(guarded, 'http')}/#/transactions`)
      await visitor.getByRole('heading', { name: 'This control plane needs a token' }).waitFor()
      await keepScreenshot(visitor, 'refused')
      await visitor.keyboard.type('mustard')
      await visitor.keyboard.press('Enter')
      await visitor.getByRole('alert').waitFor()
      await visitor.getByLabel('Token').fill('sesame')
      await visitor.keyboard.press('Enter')
      await expectText('No transaction yet', visitor)
      assert.ok(!visitor.url().includes('sesame'))
    } finally {
      await visitor.context().close()
      await guarded.stop()
      browser.expectFailures = false
    }
  })

  test('no policy was violated, no error was logged, and no request left this machine', () => {
    assert.deepEqual(browser.complaints, [])
  })
})
