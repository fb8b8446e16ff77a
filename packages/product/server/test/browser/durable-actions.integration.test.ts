/** Tests in a real Chromium that the actions on sagas and workflows reach what the operator has seen. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, type Module } from '@settee/boot'
import { defineSaga, orchestrate, refuse, sagaEvent, sagas } from '@settee/saga'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowEvent, workflows } from '@settee/workflow'
import * as v from 'valibot'
import { createControlPlane } from '../../src/index.ts'
import { openTestBrowser } from '../support/browser.ts'
import {
  assertFits,
  confirm,
  definePayment,
  openDialog,
  see,
  submit,
} from '../support/durable-console.ts'
import { call } from '../support/nodes.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const plane = await startControlPlane(stack, createControlPlane())
const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
const { url } = plane
const approved = workflowEvent<{ by: string }>('approved')

async function deploy(name: string, ...modules: Module[]) {
  const app = await createApp({ name })
    .use(modules)
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  return app.context
}

test('a bulk retry from an incident shows its count, and omits what is dismissed or comes later', async () => {
  const { bank, payment } = definePayment('pay')
  const client = workflows(await deploy('bank', orchestrate(payment)))
  async function fail(id: string): Promise<void> {
    await client.start(payment, undefined, { id })
    await assert.rejects(client.result(payment, id))
  }
  for (const id of ['by-hand', 'p1', 'p2', 'p3']) await fail(id)
  const page = await browser.openPage()
  await page.goto(`${url}/#/workflows/pay/by-hand`)
  await openDialog(page, 'Dismiss the report')
  await confirm(page)
  await see(page, 'has dismissed its report')
  await page.goto(`${url}/#/incidents`)
  const incident = page.locator('.incidents li', { hasText: 'no answer for p1' })
  assert.doesNotMatch(await incident.innerText(), /by-hand|--|settee/)
  await incident.getByRole('link').click()
  await page.getByLabel('Select p1').waitFor()
  assert.equal(await page.getByLabel(/^Select (p\d|by-hand)/).count(), 3)
  await assertFits(page, 'workflow-reported')

  await page.getByRole('link', { name: /^Failed/ }).click()
  await see(page, 'Failed, dismissed')
  await page.getByLabel('All that match the filter').check()
  const dialog = await openDialog(page, 'Retry')
  for (const text of ['Retry 3 workflows', 'pay · Failed', 'Omitted 1 that an operator', 'p2'])
    await see(dialog, text)
  await assertFits(page, 'workflow-bulk-retry')
  await fail('later')
  bank.isOpen = true
  await confirm(page)
  await page.getByLabel('Select p1').waitFor({ state: 'detached' })
  await until(() => bank.paid.length === 3)
  assert.deepEqual(bank.paid.toSorted(), ['p1', 'p2', 'p3'])
  await see(page, 'Requested for 3')

  const chinese = await browser.openPage({ locale: 'zh-CN' })
  await chinese.goto(`${url}/#/`)
  await chinese.locator('a[href="#/workflows?only=reported"]').click()
  await see(await openDialog(chinese, '忽略这些报告'), 'later')
  await assertFits(chinese, 'workflow-dismiss-zh')
  await confirm(chinese)
  await chinese.goto(`${url}/#/workflows/pay?only=failed`)
  await chinese.getByLabel('选择本页').check()
  await see(await openDialog(chinese, '重试'), '已略过 2 个')
  await assertFits(chinese, 'workflow-bulk-retry-zh')
  assert.deepEqual(browser.complaints, [])
})

test('the dialogs keep their target, the boxes show the selection, and an event is taken back', async () => {
  const payout = defineWorkflow('payout', async (flow) => (await flow.waitFor(approved)).by)
  const client = workflows(
    await deploy(
      'payouts',
      orchestrate(defineWorkflow('audit', async () => {})),
      orchestrate(payout),
    ),
  )
  for (const id of ['used', 'other']) await client.start(payout, undefined, { id })
  const page = await browser.openPage()
  await page.goto(`${url}/#/workflows`)
  const dialog = await openDialog(page, 'Start a workflow')
  await dialog.getByLabel('Definition').selectOption('payout')
  await dialog.getByLabel('Id', { exact: true }).fill('used')
  await confirm(page)
  await see(page, 'Nothing was started')
  await openDialog(page, 'Start a workflow')
  await dialog.getByLabel('Id', { exact: true }).fill('fresh')
  await confirm(page)
  await page.waitForURL(/workflows\/payout\/fresh/)

  await see(page, 'is waiting for event "approved"')
  await openDialog(page, 'Send an event')
  await dialog.getByLabel('Name of the event').fill('aproved')
  await see(dialog, 'Nothing waits for "aproved" now')
  await assertFits(page, 'workflow-event')
  await dialog.getByLabel('Name of the event').fill('approved')
  await see(dialog, 'The event has no data')
  await confirm(page)
  await see(page, /^Cannot read properties/)
  await assertFits(page, 'workflow-bug')
  await openDialog(page, 'Take back "approved"')
  await confirm(page)
  await see(page, 'is waiting for event "approved"')

  await page.goto(`${url}/#/workflows/payout?only=open`)
  await page.getByLabel('Select fresh').waitFor()
  await page.getByLabel('All that match the filter').check()
  await page.getByLabel('Select fresh').uncheck()
  assert.equal(await page.getByLabel('All that match the filter').isChecked(), false)
  assert.equal(await page.getByLabel('Select used').isChecked(), true)
  await see(await openDialog(page, 'Terminate'), 'Terminate 2 workflows')
  await confirm(page)
  await call(plane, 'POST /job/jobs/workflow:payout@1/pause', {})
  await client.signal(payout, 'fresh', approved, { by: 'ada' })
  await see(page.getByRole('row', { name: /fresh/ }), 'Paused')
  await page.getByRole('link', { name: 'fresh' }).click()
  await page.getByRole('link', { name: /Resume it/ }).click()
  await openDialog(page, 'Resume')
  await confirm(page)
  assert.equal(await client.result(payout, 'fresh'), 'ada')
  assert.deepEqual(browser.complaints, [])
})

test('a saga takes the data that its schema has refused before, and its graph counts attempts', async () => {
  let [isSchemaFixed, undoCount] = [false, 0]
  const paid = sagaEvent('paid', {
    schema: v.pipe(
      v.number(),
      v.check(() => isSchemaFixed),
    ),
  })
  const collect = defineSaga('collect')
    .step('hold', { run() {}, compensate: () => assert.ok(++undoCount > 1) })
    .waitFor('payment', paid)
    .step('ship', { run: () => Promise.reject(refuse('sold out')), compensate() {} })
  await sagas(await deploy('shop', orchestrate(collect))).start(collect, undefined, { id: 'a' })
  const page = await browser.openPage()
  browser.expectFailures = true
  await page.goto(`${url}/#/sagas/collect/a`)
  const dialog = await openDialog(page, 'Send event "paid"')
  await dialog.getByLabel('Data of the event').fill('5')
  await submit(page)
  await see(dialog, /is invalid/)
  await page.keyboard.press('Escape')
  await see(page, 'Event "paid" not used')
  isSchemaFixed = true
  await openDialog(page, 'Send event "paid"')
  await confirm(page)
  await see(page.getByRole('group', { name: 'hold', exact: true }), '✓ Succeeded, 2 attempts')
  await assertFits(page, 'saga-attempts')
  await see(await openDialog(page, 'Erase data'), /remain in traces/)
  assert.deepEqual(browser.complaints, [])
})
