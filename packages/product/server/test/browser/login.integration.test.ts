/** Tests both ways to log in to the console, in a real Chromium. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
} from '../support/browser.ts'
import { startWithProvider, Visitor } from '../support/login.ts'

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()

async function see(page: Page, text: string, picture: string): Promise<void> {
  await page.getByText(text).first().waitFor()
  await assertNoHorizontalScrolling(page, picture)
  await keepScreenshot(page, `login-${picture}`)
}

async function confirm(page: Page): Promise<void> {
  await page.locator('dialog textarea').fill('the night shift')
  await page.locator('dialog [type=submit]').click()
}

test('an admin logs in at the provider and adds a viewer, who sees why actions are refused and is then removed', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startWithProvider(stack)
  const root = await new Visitor(url).logIn()
  assert.equal(await root.status('v1/mq/topics/orders/declare', { values: {} }), 200)
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const ada = await browser.openPage()
  ada.setDefaultTimeout(120_000)
  await ada.goto(url)
  await see(ada, 'single sign-on', 'entrance')
  await press(ada, 'Log in with single sign-on')
  await ada.locator('[name=who]').fill('ada-admin')
  await ada.keyboard.press('Enter')
  await ada.getByRole('link', { name: 'oidc:ada@example.com' }).click()
  await press(ada, 'Add user')
  await ada.getByLabel('Name', { exact: true }).fill('vera')
  await confirm(ada)
  const password = await ada.locator('[role=status] code').innerText()
  await see(ada, 'Reset password', 'users')

  const vera = await browser.openPage({ viewport: narrow, locale: 'zh-CN', colorScheme: 'dark' })
  vera.setDefaultTimeout(120_000)
  await vera.goto(`${url}/#/topics/orders`)
  await vera.getByLabel('用户名').fill('vera')
  await vera.getByLabel('密码').fill('wrong')
  await press(vera, '登录')
  await see(vera, '用户名或密码错误', 'wrong')
  await vera.getByLabel('密码').fill(password)
  await press(vera, '登录')
  await vera.getByText('vera · 查看者').waitFor()
  await see(vera, '你的角色无权查看', 'hidden')
  await vera.locator('[aria-haspopup=dialog]:enabled').first().click()
  await see(vera, '你以 vera 登录', 'refused')
  await vera.goto(`${url}/#/account`)
  await press(vera, '创建个人令牌')
  await see(vera, 'settee_', 'account')

  await press(ada, 'Remove')
  await confirm(ada)
  await vera.getByText('登录 Settee').waitFor()
  await ada.goto(`${url}/#/changes`)
  await see(ada, 'Head of the hash chain', 'changes')
  await ada.goBack()
  await press(ada, 'Log out')
  await ada.getByText('Log in to Settee').waitFor()
  const expected = /status of 40[13]|net::ERR_|another machine: http:\/\/localhost/
  assert.deepEqual(
    browser.complaints.filter((one) => !expected.test(one)),
    [],
  )
})
