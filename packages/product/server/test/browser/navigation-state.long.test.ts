/// <reference lib="dom" />
/** Tests in a real Chromium that dialogs, drafts and pages of lists belong to what the address names. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { createApp as createBareApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { sidecarModule } from '@settee/mesh/internal/module'
import { locks } from '@settee/state'
import { until } from '@settee/test-support/until'
import type { Page } from 'playwright-core'
import { createApp } from '../../src/application.ts'
import { Site } from '../actions/row.ts'
import { openTestBrowser } from '../support/browser.ts'
import { confirm, openDialog } from '../support/reason-dialog.ts'
import { startMail, storeMessage } from '../support/work.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const site = await Site.start(stack)
const browser = stack.adopt(await openTestBrowser(), (one) => one.close())

async function open(t: TestContext, address: string): Promise<Page> {
  const page = await browser.openPage()
  t.after(() => page.close())
  await go(page, address)
  return page
}

const go = (page: Page, address: string) => page.goto(`${site.url}/#${address}`)
const see = (page: Page, text: string) => page.getByText(text, { exact: true }).first().waitFor()
const turn = (page: Page) => page.getByRole('button', { name: 'Next page' }).click()
const numbers = (count: number) => Array.from({ length: count }, (_, index) => 1000 + index)

test('the Back button does not move an open dialog to another item', async (t) => {
  for (const group of ['billing', 'audit'])
    await site.call('mq.subscribe', { topic: 'paid', group })
  await storeMessage(site.plane, 'paid', 'a')
  const page = await open(t, '/topics/paid/groups/billing')
  await page.getByRole('heading', { name: 'billing' }).waitFor()
  await go(page, '/topics/paid/groups/audit')
  await page.getByRole('heading', { name: 'audit' }).waitFor()
  await openDialog(page, 'Unsubscribe')
  await page.goBack()
  await page.getByRole('heading', { name: 'billing', exact: true }).waitFor()
  assert.equal(await page.locator('dialog[open]').count(), 0)
})

test('neither a dialog nor a draft moves to a namesake in another group', async (t) => {
  for (const group of ['LIVE', 'TEST'])
    await site.call('config.publish', { dataId: 'fees', group, content: `fee: ${group}` })
  const page = await open(t, '/config')
  const links = page.getByRole('link', { name: / \/ fees$/ })
  await links.nth(1).waitFor()
  const [live, other] = await links.evaluateAll((all) =>
    all.map((one) => one.getAttribute('href')!.slice(1)).toSorted(),
  )
  const content = page.getByRole('textbox', { name: 'Content' })
  await go(page, live!)
  await content.filter({ hasText: 'fee: LIVE' }).waitFor()
  await go(page, other!)
  await content.filter({ hasText: 'fee: TEST' }).fill('fee: 0')
  await openDialog(page, 'Publish')
  await page.goBack()
  await content.filter({ hasText: 'fee: LIVE' }).waitFor()
  assert.equal(await page.locator('dialog[open]').count(), 0)
})

test('a table that the browser cuts begins at its first page after a change of the filter', async (t) => {
  await Promise.all(
    numbers(202).map((n) =>
      site.call('config.publish', { dataId: `rate-${n}`, group: 'BANK', content: '1' }),
    ),
  )
  const page = await open(t, '/config')
  await turn(page)
  await page.getByText(/^201.20\d of/).waitFor()
  await page.locator('.search-field input').fill('rate-')
  await page.getByText(/^1.200 of 202/).waitFor()
})

test('a list that the server cuts begins at its first page after each change of the filter', async (t) => {
  const app = await createApp({ name: 'billing' }).start({
    argv: [`--url=${site.url}`, '--log.level=off'],
  })
  t.after(() => app.stop())
  for (const n of numbers(201)) await locks(app.context).acquire(`account-${n}`)
  const page = await open(t, '/state')
  await turn(page)
  await see(page, 'Page 2')
  await page.locator('.search-field input').fill('account-1007')
  await see(page, 'account-1007')
  await page.locator('.search-field input').fill('')
  await see(page, 'account-1000')
})

test('a last page that has become empty gives way to the one before it', async (t) => {
  const mail = await startMail(stack, site.plane, 'sent')
  await mail.send(...numbers(51).map(String))
  const page = await open(t, '/topics/sent/groups/mail')
  await turn(page)
  await page.getByLabel('@50', { exact: true }).check()
  await confirm(await openDialog(page, 'Discard 1'))
  await until(() => mail.listDead().length === 50)
  await page.getByLabel('@0', { exact: true }).waitFor()
})

test('the search of sidecars stays usable when nothing matches', async (t) => {
  const document = 'listeners: {web: {address: 0, routes: [{to: a}]}}\nupstreams: {a: 1}'
  const app = createBareApp({ name: 'edge' }).use(sidecarModule({ hasControlPlane: true }))
  const sidecar = await app
    .use(dynamicSettings)
    .start({ argv: [`--url=${site.url}`, '--mesh.document', document] })
  t.after(() => sidecar.stop())
  const page = await open(t, '/mesh')
  const link = page.getByRole('link', { name: /^edge/ })
  await link.waitFor()
  await page.locator('.search-field input').fill('other')
  await link.waitFor({ state: 'detached' })
  await page.locator('.search-field input').fill('EDG')
  await link.waitFor()
})
