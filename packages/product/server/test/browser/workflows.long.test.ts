/// <reference lib="dom" />
/** Tests in a real Chromium, with a real worker, that workflows are shown and controlled. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { orchestrate, refuse, sagaEvent } from '@settee/saga'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowQuery, workflows } from '@settee/workflow/internal'
import * as v from 'valibot'
import { createControlPlane } from '../../src/index.ts'
import { assertNoHorizontalScrolling, keepScreenshot } from '../support/browser.ts'
import { narrow, openTestBrowser } from '../support/browser.ts'

const markup = '<img src=x onerror=alert(1)>'
const approved = sagaEvent('approved', { schema: v.object({ by: v.string() }) })
let isBankOpen = false
const ship = defineWorkflow('ship', async (flow) => flow.step('label', () => 'L-7'))
const order = defineWorkflow('order', async (flow, input: { rows?: number }) => {
  const rows = Array.from({ length: input.rows ?? 0 }, (_, n) => ({ n, note: markup }))
  flow.answer(workflowQuery<number, string>('row'), (n) => `row ${n} of ${rows.length}`)
  await flow.step('load', () => rows)
  await flow.child(ship, undefined, { id: `${flow.id}-parcel` })
  await flow.step('hold', () => 5n, { compensate() {} })
  await flow.waitFor(approved)
  await flow.step('charge', () => isBankOpen || Promise.reject(refuse('the bank is closed')))
})
const charged: string[] = []
const renewal = defineWorkflow('renewal', async (flow) => {
  flow.log(`renewing ${markup}`)
  function charge(): void {
    if (!isBankOpen) throw new Error('the bank is down', { cause: new Error('no route') })
    charged.push(flow.id)
  }
  await flow.step('charge', charge, { maxAttempts: 1 })
})

test('an operator starts, inspects, signals and retries a workflow, and cancels several', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startControlPlane(stack, createControlPlane())
  const app = await createApp({ name: 'shop' })
    .use([orchestrate(order), orchestrate(ship), orchestrate(renewal)])
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  const client = workflows(app.context)
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage()
  const step = (name: string) => page.getByRole('group', { name, exact: true })
  async function act(
    name: string,
    fields: Record<string, string> = {},
    choice = '',
  ): Promise<void> {
    await page.getByRole('button', { name, exact: true }).click()
    const dialog = page.locator('dialog')
    for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label).fill(text)
    if (choice) await dialog.getByLabel(choice).check()
    await dialog.locator('[autocomplete=name]').fill('Ada')
    await dialog.locator('form textarea').fill('the customer has called')
    await keepScreenshot(page, `workflow-dialog-${name.replaceAll(' ', '-')}`)
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'detached' })
  }

  await page.goto(`${url}/#/workflows/order`)
  await act('Start a workflow', { Id: 'a', 'Input, as JSON': '{"rows":1100}' })
  await page.getByText('is waiting for event "approved"').waitFor()
  await step('load#1').getByRole('button', { name: 'load#1' }).click()
  await page.getByRole('button', { name: /Load the value \(\d+ KiB\)/ }).click()
  await page.getByText('Show more (1,000 left)').waitFor()
  await step('load#1').locator('details summary').nth(1).click()
  await step('load#1').getByText(markup).waitFor()
  assert.equal(await page.locator('main img').count(), 0)
  await page.getByRole('button', { name: 'List the queries' }).click()
  await page.getByLabel('Value for the query').fill('7')
  await page.getByRole('button', { name: 'Run the query' }).click()
  await page.getByText('row 7 of 1100').waitFor()
  await keepScreenshot(page, 'workflow-waiting')

  await page.getByRole('link', { name: 'a-parcel' }).click()
  await page.getByRole('link', { name: 'order a' }).click()
  await page.getByRole('button', { name: 'Send an event' }).click()
  await page.getByText('{ "by": string }').waitFor()
  await page.keyboard.press('Escape')
  await act('Send an event', { 'Data of the event': '{"by":"ada"}' })
  await step('hold#1').getByText('Compensated').waitFor()
  isBankOpen = true
  for (const name of ['charge#1', 'hold#1']) await page.getByRole('button', { name }).click()
  await step('charge#1')
    .getByText(/cannot run again from this step/)
    .waitFor()
  await act('Retry from this step')
  await step('charge#1').getByText('Succeeded', { exact: true }).waitFor()

  for (const id of ['b', 'c']) await client.start(order, {}, { id })
  await page.goto(`${url}/#/workflows/order?only=open`)
  await page.getByLabel('Select b').check()
  await page.getByLabel('Select c').check()
  await keepScreenshot(page, 'workflow-list')
  await act('Cancel workflows')
  await page.getByText('Requested for 2, refused for 0.').waitFor()
  await assert.rejects(client.result(order, 'c'), /ended as cancelled/)

  isBankOpen = false
  // More than one request of the bulk action takes.
  const ids = Array.from({ length: 111 }, (_, n) => `plan-${n}`)
  await Promise.all(ids.map((id) => client.start(renewal, undefined, { id })))
  await Promise.allSettled(ids.map((id) => client.result(renewal, id)))
  await page.goto(`${url}/#/workflows/renewal/plan-0`)
  await page.getByText('Caused by Error: no route').waitFor()
  assert.match(await page.locator('main pre').first().innerText(), /charge .*test\.ts:\d+/)
  await page.getByText(`renewing ${markup}`).waitFor()
  await keepScreenshot(page, 'workflow-failed')
  await act('Dismiss the report')
  await page.getByRole('button', { name: 'Dismiss the report' }).waitFor({ state: 'detached' })
  isBankOpen = true
  await act('Retry', {}, 'although it was dismissed')
  await step('charge#1').getByText('Succeeded', { exact: true }).waitFor()
  await page.goto(`${url}/#/workflows/renewal?only=failed`)
  await page.getByLabel('All that match the filter').check()
  await act('Retry')
  await page.getByText('Requested for 110, refused for 0.').waitFor()
  await until(() => charged.length >= ids.length)
  assert.deepEqual(charged.toSorted(), ids.toSorted())

  const phone = await browser.openPage({ viewport: narrow, locale: 'zh-CN', colorScheme: 'dark' })
  for (const [name, path] of Object.entries({ list: '', page: '/order/c' })) {
    await phone.goto(`${url}/#/workflows${path}`)
    await phone.getByText('已取消').filter({ visible: true }).last().waitFor()
    await assertNoHorizontalScrolling(phone, path)
    await keepScreenshot(phone, `workflow-phone-${name}`)
  }
  assert.deepEqual(browser.complaints, [])
})
