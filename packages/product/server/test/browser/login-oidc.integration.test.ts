/** Tests the login through OpenID Connect in a real Chromium, against a real provider. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Change } from '@settee/boot'
import type { Page } from 'playwright-core'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'
import { startWithProvider, Visitor } from '../support/login.ts'
import { confirm, openDialog } from '../support/reason-dialog.ts'

const leave = (page: Page) =>
  page.getByRole('button', { name: 'Log in with single sign-on' }).click()

test('a login at the provider returns to the page of a link, with the role of the claim', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startWithProvider(stack)
  const admin = await new Visitor(url).logIn()
  await admin.ask('v1/config/applications/shop/set', {
    values: { 'shop.limit': 3 },
    undeclared: true,
    why: 'a sale',
  })
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  async function logIn(who: string, address: string): Promise<Page> {
    const page = await browser.openPage()
    await page.goto(`${url}/#${address}`)
    await leave(page)
    await page.locator('[name=who]').fill(who)
    await page.keyboard.press('Enter')
    await page.waitForURL((current) => current.origin === url && current.hash === `#${address}`)
    return page
  }

  const ada = await logIn('ada-operator', '/services')
  // The dialog asks for a name until the page knows its user.
  await ada.getByText('ada@example.com · ').waitFor()
  await confirm(await openDialog(ada, 'Pause pushes'))
  const [change] = (await admin.ask('v1/system/changes')).json<Change[]>()
  assert.partialDeepStrictEqual(change, { by: 'oidc:ada@example.com', method: 'pause' })
  // The provider still knows the user, and asks for nothing.
  await admin.ask('v1/login/users/oidc:ada@example.com/end', {})
  await leave(ada)
  await ada.getByRole('button', { name: 'Resume pushes' }).waitFor()

  const eve = await logIn('eve-viewer', '/config/shop')
  await eve.getByText('a sale').click()
  assert.equal(await eve.locator('details ins').innerText(), '3')
  await keepScreenshot(eve, 'login-viewer-history')

  const guest = await logIn('gus-guest', '/alerts')
  assert.match(await guest.getByRole('alert').innerText(), /role/)
  await keepScreenshot(guest, 'login-no-role')
  const expected = /status of 40[13]|net::ERR_|another machine: http:\/\/localhost/
  assert.deepEqual(
    browser.complaints.filter((one) => !expected.test(one)),
    [],
  )
})
