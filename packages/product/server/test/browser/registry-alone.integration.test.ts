/** Tests in a real Chromium that the console shows only the modules that run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'
import { urlOf, Visitor } from '../support/login.ts'

test('the console of a registry that runs alone asks for no other module', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(stack, createControlPlane({ only: 'registry' }))
  const url = urlOf(plane)
  const lease = { ttlMs: 600_000, metadata: { version: '2' } }
  await new Visitor(url).ask('v1/discovery/services/stock/instances/10.0.0.7:80', lease, 'PUT')
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  await page.goto(url)
  await page.locator('.health[data-level=fine]').waitFor()
  assert.deepEqual(await page.locator('.shell-side nav a').allInnerTexts(), [
    'Overview',
    'Incidents',
    'Applications',
    'Services',
    'Settings',
    'Access',
    'Changes',
  ])
  await keepScreenshot(page, 'alone-overview')
  for (const section of ['services', 'applications']) {
    await page.goto(`${url}/#/${section}/stock`)
    await page.reload()
    await page.getByText('10.0.0.7:80').first().waitFor()
    await keepScreenshot(page, `alone-${section}`)
  }
  assert.deepEqual(browser.complaints, [])
})
