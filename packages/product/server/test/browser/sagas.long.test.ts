/// <reference lib="dom" />
/** Tests in a real Chromium, with a real worker, that sagas are drawn, replayed and controlled. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createApp } from '@settee/boot'
import { readTrace, runWithContext } from '@settee/kit'
import { defineSaga, orchestrate, refuse, sagaEvent, sagas, type Sagas } from '@settee/saga'
import { stateMachine } from '@settee/saga/internal/seata'
import type { Page } from 'playwright-core'
import * as v from 'valibot'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
  type TestBrowser,
} from '../support/browser.ts'

const hostile = `<img src=x onerror=alert(1)>/?#%${'x'.repeat(100)}`
const rest = () => {}
const pickedUp = sagaEvent<string>('pickedUp')
const paid = sagaEvent('paid', { schema: v.object({ cents: v.bigint() }) })
const collect = defineSaga('collect').waitFor('payment', paid)
const expire = defineSaga('expire').waitFor('courier', sagaEvent('arrived'), { timeoutMs: 1 })
const deliver = defineSaga<{ cents: bigint }>('deliver')
  .step('charge', { money: 'debit', run: ({ input }) => input, compensate: rest })
  .parallel(
    'prepare',
    (one) => one.step('pack', { run: () => 'parcel-7', compensate: rest }),
    (one) => one.waitFor('courier', pickedUp, { timeoutMs: 259_200_000 }),
  )
  .step('paySeller', { kind: 'pivot', money: 'credit', run: rest })
  .step('invoice', {
    kind: 'retriable',
    run: (): Promise<string> => Promise.reject(refuse('the tax number is unknown')),
  })
  .step('mail', { kind: 'retriable', run: ({ invoice }) => `sent ${invoice}` })

const task = (ServiceMethod: string, more: object = {}) => ({
  Type: 'ServiceTask',
  ServiceName: 'bank',
  ServiceMethod,
  ...more,
})
const Exceptions = ['java.lang.Throwable']
const Catch = [{ Exceptions, Next: 'Undo' }]
const States = {
  Look: task('ok', { Output: { risk: '$.#root' }, Next: 'Risk' }),
  Risk: {
    Type: 'Choice',
    Choices: [
      { Expression: '[risk] < 5', Next: 'Screen' },
      { Expression: '[risk] == 5', Next: 'Look' },
    ],
  },
  Screen: { Type: 'SubStateMachine', StateMachineName: 'screen', Catch, Next: 'Pay' },
  Pay: task('ok', {
    Loop: { Collection: '$.[staff]' },
    Extensions: { Money: 'credit' },
    CompensateState: 'Recall',
    Catch,
    Next: 'Debit',
  }),
  Debit: task('fail', {
    Extensions: { Money: 'debit' },
    CompensateState: 'Refund',
    Catch,
    Next: 'Done',
  }),
  Recall: task('ok'),
  Refund: task('fail', {
    Retry: [{ Exceptions, IntervalSeconds: 600, MaxAttempts: 1, BackoffRate: 1 }],
  }),
  Undo: { Type: 'CompensationTrigger', Next: 'Failed' },
  Failed: { Type: 'Fail' },
  Done: { Type: 'Succeed' },
}
const payroll = stateMachine(
  { Name: 'payroll', StartState: 'Look', States },
  {
    machines: [{ Name: 'screen', StartState: 'Sanctions', States: { Sanctions: task('ok') } }],
    services: () => ({ bank: { ok: () => 1, fail: () => assert.fail('the account is frozen') } }),
  },
)

const stack = new AsyncDisposableStack()
let url: string
let browser: TestBrowser
let client: Sagas

before(async () => {
  const plane = await startControlPlane(stack, createControlPlane())
  url = plane.url
  const app = await createApp({ name: 'shipping' })
    .use(orchestrate(deliver))
    .use(orchestrate(payroll))
    .use(orchestrate(collect))
    .use(orchestrate(expire))
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  client = sagas(app.context)
  browser = await openTestBrowser()
  stack.defer(() => browser.close())
})
after(() => stack.disposeAsync())

async function see(page: Page, text: string | RegExp, state?: string): Promise<void> {
  const place = state === undefined ? page : page.getByRole('group', { name: state, exact: true })
  await place.getByText(text).filter({ visible: true }).first().waitFor()
  await assertNoHorizontalScrolling(page, page.url())
}

async function act(page: Page, name: string, meanwhile?: () => Promise<void>): Promise<void> {
  await page.getByRole('button', { name, exact: true }).click()
  await page.fill('dialog [autocomplete=name]', 'Ada')
  await page.fill('dialog textarea', 'the bank has called')
  await meanwhile?.()
  await page.click('dialog [type=submit]')
}

test('an action that comes too late is refused; from its incident a saga is replayed and its step skipped', async () => {
  const page = await browser.openPage()
  await client.start(deliver, { cents: 4200n }, { id: 'order-42' })
  await page.goto(`${url}/#/sagas/deliver/order-42`)
  await see(page, 'is waiting for event "pickedUp"')
  browser.expectFailures = true
  await act(page, 'Compensate', async () => {
    await client.signal(deliver, 'order-42', pickedUp, 'Bob')
    await see(page, 'invoice needs an operator')
  })
  await see(page, /changed since you looked at it/)
  await page.locator('dialog form > button').click()
  await page.click('dialog [type=submit]')
  await see(page, /refused: .*paySeller" has taken effect/)
  await page.goto(`${url}/#/incidents`)
  await page.locator('.incidents li', { hasText: 'order-42' }).getByRole('link').click()
  await see(page, '✕ Failed', 'invoice')
  assert.deepEqual(await page.locator('.durable-actions button').allTextContents(), [
    'Retry invoice',
    'Skip invoice',
  ])
  await keepScreenshot(page, 'saga-stuck')
  await page.getByRole('button', { name: 'charge started' }).click()
  await see(page, '▸ Running', 'charge')
  await page.getByLabel('Replay').press('ArrowRight')
  await see(page, '✓ Succeeded', 'charge')
  assert.equal(await page.getByText('✕ Failed').count(), 0)
  await page.getByRole('button', { name: 'Now' }).click()
  await page.setViewportSize(narrow)
  await act(page, 'Retry invoice')
  await see(page, '✕ Failed, 2 attempts', 'invoice')
  await act(page, 'Skip invoice', async () => {
    await page.getByLabel('Result').fill('"no. 9"')
    await keepScreenshot(page, 'saga-skip-narrow')
  })
  await see(page, 'Action by Ada applied: Skip invoice')
  assert.equal((await client.result(deliver, 'order-42')).mail, 'sent no. 9')
  assert.deepEqual(browser.complaints, [])
})

test('a state machine shows its findings and its failed compensation; in Chinese, and on a phone', async () => {
  const page = await browser.openPage({ locale: 'zh-CN', colorScheme: 'dark' })
  await client.start(payroll, { staff: ['a', 'b', 'c'] }, { id: 'december' })
  await client.start(deliver, { cents: 1n }, { id: hostile })
  await page.goto(`${url}/#/sagas`)
  await see(page, 'Debit 的补偿 等待下一次尝试')
  await keepScreenshot(page, 'saga-list-zh')
  await page.getByRole('link', { name: 'december' }).click()
  await see(page, '在“Debit”扣款之前入账')
  await see(page, '▲', 'Risk')
  await see(page, '✓ 成功 ×3', 'Pay')
  await keepScreenshot(page, 'saga-machine-zh')
  await page.setViewportSize(narrow)
  await act(page, '跳过 Debit 的补偿')
  await see(page, '补偿完毕')
  await page.getByRole('link', { name: 'payroll@1' }).click()
  await see(page, '执行器')
  await see(page, '子状态机', 'Screen')
  await keepScreenshot(page, 'saga-definition-narrow-zh')
  await page.emulateMedia({ colorScheme: 'light' })
  await page.goto(`${url}/#/sagas?only=open`)
  await see(page, hostile)
  await page.getByRole('link', { name: hostile }).click()
  await see(page, '等待中', 'courier')
  await keepScreenshot(page, 'saga-narrow-zh')
  await act(page, '补偿')
  await see(page, '已中止', 'courier')
  assert.deepEqual(browser.complaints, [])
})

test('a waiting saga is sent its event once, after invalid data was refused', async () => {
  const page = await browser.openPage()
  browser.expectFailures = true
  const traceId = '0ad1348f1403169275002100356696ab'
  const trace = readTrace({ traceparent: `00-${traceId}-00f067aa0ba902b7-01` })
  await runWithContext(trace, () => client.start(collect, undefined, { id: 'bill-7' }))
  await page.goto(`${url}/#/sagas/collect/bill-7`)
  const data = page.getByLabel('Data of the event')
  await page.getByRole('button', { name: 'Send event "paid"' }).click()
  await page.fill('dialog [autocomplete=name]', 'Ada')
  await page.getByLabel('Reason').fill('paid at the counter')
  await data.fill('{"cents":"many"}')
  await page.click('dialog [type=submit]')
  await page.getByRole('alert').getByText('"paid" is invalid: value.cents').waitFor()
  await keepScreenshot(page, 'saga-send-event')
  await data.fill('{"cents":9007199254740993}')
  // Two submissions in one task both start before React can disable the button.
  await page.locator('dialog form').evaluate((form: HTMLFormElement) => {
    form.requestSubmit()
    form.requestSubmit()
  })
  await page.locator('dialog').waitFor({ state: 'detached' })
  assert.deepEqual(await client.result(collect, 'bill-7'), {
    payment: { cents: 9_007_199_254_740_993n },
  })
  await see(page, 'Ended successfully')
  assert.equal(await page.getByText('Event "paid" consumed').count(), 1)
  assert.equal(await page.locator('.saga-log').getByText('Event "paid" not used').count(), 1)
  assert.equal(await page.getByRole('status').getByText('not used').count(), 0)
  assert.equal(await page.locator('a[href^="#/traces/"]').innerText(), traceId)
  assert.deepEqual(browser.complaints, [])
})

test('a wait whose event did not come says so', async () => {
  const page = await browser.openPage()
  await client.start(expire, undefined, { id: 'late' })
  await page.goto(`${url}/#/sagas/expire/late`)
  await see(page, '✕ Timed out', 'courier')
  await see(page, 'no "arrived"', 'courier')
  await keepScreenshot(page, 'saga-timed-out')
  assert.match(
    (await page.locator('.durable-actions button').allInnerTexts()).join(),
    /^Erase[^,]*$/,
  )
})
