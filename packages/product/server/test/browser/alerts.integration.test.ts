/// <reference lib="dom" />
/** Tests the alerts page in a real Chromium. `--keep-screenshots` saves screenshots. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
} from '../support/browser.ts'

test('a rule is added, fires, is silenced and removed, in the console', async (t) => {
  const browser = await openTestBrowser()
  t.after(() => browser.close())
  const controlPlane = await startControlPlane(t, createControlPlane(), {
    argv: ['--log.level=off'],
  })
  const labels = { oven: `<img src=x>"${'long'.repeat(40)}` }
  controlPlane.context.meter.gauge('heat', { summary: 'Heat.', labels }, () => 9)
  const home = controlPlane.url
  const page = await browser.openPage({ viewport: narrow })

  async function decide(
    action: string,
    fields: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    await page.getByRole('button', { name: action }).last().click()
    const dialog = page.getByRole('dialog')
    for (const [name, text] of Object.entries(fields))
      await dialog.getByLabel(name, { exact: true }).fill(text)
    await dialog.locator('form input').fill('ada')
    await dialog.locator('form textarea').fill('to see it')
    await dialog.getByRole('button', { name: action }).click()
    await dialog.waitFor({ state: 'detached' })
  }

  await page.goto(`${home}/#/alerts`)
  await page.getByText('No webhook is configured').waitFor()
  await decide('Add a rule', { Name: 'hot', Condition: 'heat > 5', For: '0s' })
  await page.getByText('<img src=x>').waitFor()
  await decide('Silence')
  await page.getByText('Muted').waitFor()
  await assertNoHorizontalScrolling(page, 'alerts')
  await keepScreenshot(page, '390-alerts')
  await page.goto(`${home}/#/`)
  await page.getByText('An alert is firing').waitFor()
  await page.goBack()
  await page.getByRole('table', { name: 'Rules' }).waitFor()
  await decide('Remove')
  await page.getByText('Rule removed').waitFor()
  assert.deepEqual(browser.complaints, [])
})
