/** The console under a path of an application's Fastify, in a real Chromium. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { setteeFastify, type SetteeFastifyOptions } from '@settee/http/fastify'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { pipeBody } from '@settee/wire/internal'
import { createCertificate } from '@settee/wire/internal/secure'
import Fastify from 'fastify'
import { createApp } from '../../src/application.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'
import { adminPassword, loginSettings } from '../support/login.ts'

async function startShop(
  stack: AsyncDisposableStack,
  settings: object,
  console: SetteeFastifyOptions['console'],
) {
  const embeddedSettings = { 'http.port': 0, ...settings }
  const app = createApp({ name: 'shop', embedded: createTemporaryFolder(stack), embeddedSettings })
  const running = stack.adopt(await app.start({ argv: ['--log.level=off'] }), (one) => one.stop())
  const fastify = stack.adopt(Fastify({ pluginTimeout: 0 }), (one) => one.close())
  await fastify.register(setteeFastify, { context: running.context, console })
  fastify.get('/cookies', async ({ headers }) => headers.cookie ?? 'none')
  const url = await fastify.listen({ port: 0, host: '127.0.0.1' })
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage({ ignoreHTTPSErrors: true })
  page.setDefaultTimeout(60_000)
  return { url, ownUrl: listenerAddressOf(running, 'console'), browser, page }
}

test("the application's user follows a link, makes a change and downloads its trace", async () => {
  await using stack = new AsyncDisposableStack()
  const { url, ownUrl, browser, page } = await startShop(
    stack,
    {},
    {
      path: '/ops/settee',
      authorize: ({ headers }) => headers.cookie === 'sid=ada' && { name: 'ada', role: 'admin' },
    },
  )
  const home = `${url}/ops/settee`
  const traceId = '1'.repeat(32)
  await fetch(`${ownUrl}/api/v1/mq/topics/orders/declare`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      traceparent: `00-${traceId}-${'1'.repeat(16)}-01`,
    },
    body: '{"by":"ci","values":{}}',
  })
  await page.context().addCookies([{ name: 'sid', value: 'ada', url }])
  await page.goto(`${home}#/topics/orders`)
  await page.getByRole('link', { name: 'ada ·' }).waitFor()
  assert.deepEqual(browser.complaints, [])
  await page.getByRole('button', { name: 'Remove' }).first().click()
  await page.locator('dialog textarea').fill('the night shift')
  await page.locator('dialog [type=submit]').click()
  await page.waitForURL(`${home}/#/topics`)
  await page.goto(`${home}/#/changes`)
  await page.getByText('ada (admin)').waitFor()
  await keepScreenshot(page, 'mounted-changes')
  await page.getByRole('link', { name: 'ada ·' }).click()
  await page.getByRole('heading', { name: 'ada' }).waitFor()
  assert.equal(await page.getByRole('button', { name: 'Log out' }).count(), 0)
  await page.goto(`${home}/#/traces/${traceId}`)
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByText('Download JSON').click(),
  ])
  assert.equal(download.suggestedFilename(), `${traceId}.json`)

  await page.context().clearCookies()
  assert.equal((await page.reload())!.status(), 403)
  await page.goto(`${ownUrl}/#/account`)
  await page.getByText('--embedded.login.enabled').waitFor()
})

test('the login works behind a proxy that ends TLS and changes Host', async () => {
  await using stack = new AsyncDisposableStack()
  const { token: _token, ...settings } = loginSettings(stack)
  const { url, page } = await startShop(stack, settings, { path: '/settee' })
  const { cert, key } = createCertificate('proxy', { hosts: ['127.0.0.1'] })
  const proxy = createServer({ cert, key }, (incoming, outgoing) => {
    const options = {
      method: incoming.method,
      headers: { ...incoming.headers, host: 'shop' },
      agent: false,
    }
    const sent = request(url + incoming.url, options, (answer) =>
      pipeBody(answer, outgoing.writeHead(answer.statusCode!, answer.headers)),
    )
    incoming.pipe(sent).on('error', () => outgoing.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => proxy.close().closeAllConnections())
  const origin = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  await page.goto(`${origin}/settee#/account`)
  await page.getByLabel('Name').fill('admin')
  await page.getByLabel('Password').fill(adminPassword)
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Add user' }).waitFor()
  await keepScreenshot(page, 'mounted-account')
  assert.partialDeepStrictEqual(await page.context().cookies(), [{ path: '/settee', secure: true }])
  assert.equal(await page.evaluate(async () => (await fetch('/cookies')).text()), 'none')
  await page.getByRole('button', { name: 'Log out' }).click()
  await page.getByText('Log in to Settee').waitFor()
  assert.deepEqual(await page.context().cookies(), [])
})
