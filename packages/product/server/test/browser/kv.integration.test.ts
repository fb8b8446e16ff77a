/** Tests the page of the key-value store in a real Chromium, and who may read values. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { connectKv, startKvServer } from '@settee/kv'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createControlPlane } from '../../src/index.ts'
import { openTestBrowser } from '../support/browser.ts'
import { loginSettings, Visitor } from '../support/login.ts'

test('the console shows the store, its absence and its outage; only admins read values', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = createTemporaryFolder(stack)
  const address = `127.0.0.1:${await freePort()}`
  const url = `raft://${address}?token=of-the-store`
  const members = { a: address }
  const server = stack.use(await startKvServer({ name: 'a', dir, members, token: 'of-the-store' }))
  await server.ready
  const store = stack.use(await connectKv(url))
  await store.put('flags/checkout', 'secret value')
  await store.put('other', '')
  await store.acquireLock('flags/lock', 'worker-7', 600_000)

  const { url: guarded } = await startControlPlane(stack, createControlPlane(), {
    settings: { ...loginSettings(stack), 'kv.url': url },
  })
  const admin = await new Visitor(guarded).logIn()
  const operator = await admin.add('ada', 'operator')
  assert.match((await admin.ask('v1/kv/value?key=flags/checkout')).text, /secret value/)
  assert.equal(await operator.status('v1/kv/value?key=flags/checkout'), 403)
  assert.match((await operator.ask('v1/kv/keys')).text, /^(?!.*secret value).*flags\/checkout/)

  const { url: unset } = await startControlPlane(stack, createControlPlane())
  const { url: open } = await startControlPlane(stack, createControlPlane(), {
    settings: { 'kv.url': url },
  })
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage()
  await page.goto(`${unset}/#/kv`)
  await page.getByText('No key-value store is set').waitFor()
  await page.goto(`${open}/#/kv`)
  await page.getByText('worker-7').waitFor()
  await page.getByLabel('Prefix of keys and locks').fill('flags/')
  await page.getByText('other', { exact: true }).waitFor({ state: 'detached' })
  await page.getByRole('link', { name: 'flags/checkout' }).click()
  await page.getByText('secret value').waitFor()
  assert.deepEqual(browser.complaints, [])
  await server.close()
  await page.getByText('The store cannot be reached').waitFor()
})
