/** Bulk actions and long lists of messages and firings in the console. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { producer, queueSettings, topic } from '@settee/mq'
import type { TopicDetail } from '@settee/mq/internal/api'
import { log } from '@settee/observe/log'
import { observe } from '@settee/observe/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { createControlPlane } from '../../src/index.ts'
import { Site } from '../actions/row.ts'
import { keepScreenshot, narrow, openTestBrowser } from '../support/browser.ts'
import { act, checkOnChinesePhone } from '../support/operator.ts'
import { confirm, openDialog } from '../support/reason-dialog.ts'
import { startApplication, startMail, startPayouts, storeMessage } from '../support/work.ts'

async function openConsole(stack: AsyncDisposableStack) {
  const plane = await startControlPlane(stack, createControlPlane())
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  const urlOf = (path: string): string => `${plane.url}/#${path}`
  return {
    plane,
    site: new Site(plane),
    browser,
    page,
    urlOf,
    show: (path: string) => page.goto(urlOf(path)),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    tick: (name: string) => page.getByRole('checkbox', { name, exact: true }).check(),
  }
}

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `order-${i}`)
const group = { topic: 'order.paid', group: 'mail' }
const groupPath = '/topics/order.paid/groups/mail'

test('a bulk action on dead letters affects only those that its dialog shows', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, site, browser, page, urlOf, show, see, tick } = await openConsole(stack)
  const mail = await startMail(stack, plane, group.topic)
  mail.error = `no mailbox ${'for this customer '.repeat(30)}`
  await mail.send(...keysOf(9))
  await show('/incidents')
  await see(/9 dead letters of topic "order.paid" .*…\).* use "Redrive all"/)
  await page.getByRole('link', { name: 'Resolve' }).click()
  for (const name of ['@0', '@1']) await tick(name)
  await page.getByRole('button', { name: 'Discard 2' }).waitFor()
  mail.error = ''
  await site.call('mq.revive', { ...group, offsets: [0] })
  await until(() => mail.handled.length === 1)
  mail.error = 'no mailbox'
  const single = await openDialog(page, 'Discard 1')
  await single.getByText('order-1').waitFor()
  await site.call('mq.discard', { ...group, offsets: [1] })
  await single.getByText('no longer dead letters').waitFor()
  assert.equal(await single.locator('[type=submit]').isDisabled(), true)
  await page.keyboard.press('Escape')

  await page.getByRole('checkbox', { name: '@1' }).waitFor({ state: 'detached' })
  const all = await openDialog(page, 'Redrive all')
  await all.getByText('7 dead letters will be redelivered').waitFor()
  await keepScreenshot(page, 'dead-all')
  await mail.send('late')
  await page.getByRole('checkbox', { name: '@9' }).waitFor()
  mail.error = ''
  await confirm(all)
  await until(() => mail.handled.length === 8)
  assert.deepEqual(mail.listDead(), [9])
  await checkOnChinesePhone(browser, urlOf(groupPath), '全部重新投递', 'dead')
  await checkOnChinesePhone(browser, urlOf('/changes'), 'order.paid 的 7 条死信', 'dead-changes')
  assert.deepEqual(browser.complaints, [])
})

test('all of 525 dead letters can be reached', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, page, show } = await openConsole(stack)
  const mail = await startMail(stack, plane, group.topic)
  await mail.send(...keysOf(525))
  await show(groupPath)
  for (let first = 0; first < 500; first += 50) {
    await page.getByRole('checkbox', { name: `@${first}`, exact: true }).waitFor()
    await page.getByRole('button', { name: 'Next page' }).click()
  }
  await page.getByRole('checkbox', { name: '@524' }).waitFor()
  assert.equal(await page.getByRole('checkbox').count(), 25)
  assert.equal(await page.getByRole('button', { name: 'Next page' }).count(), 0)
})

test('a double click sends one message, and a topic has its written name everywhere', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, site, page, show, see } = await openConsole(stack)
  await startMail(stack, plane, group.topic)
  const { context } = await startApplication(stack, plane, 'shop', [log, observe, queueSettings])
  const { send } = producer(context)
  await transactions(context).run({ name: 'purchase', key: 'order-1' }, () =>
    send(topic<string>(group.topic), 'order-1', { keys: ['order-1'] }),
  )
  await show('/topics/order.paid')
  const dialog = await openDialog(page, 'Send a message', { Body: '"by hand"' })
  await dialog.locator('[type=submit]').dblclick()
  await dialog.waitFor({ state: 'detached' })
  assert.equal((await site.call<TopicDetail>('mq.topic', group)).messageTotal, 2)

  const check = async (text: RegExp): Promise<void> => {
    await see(text)
    assert.doesNotMatch(await page.locator('main').innerText(), /%2E/)
  }
  for (const [path, text] of [
    ['/changes', /Sent a message to topic "order.paid"/],
    ['/incidents', /dead letters? of topic "order.paid"/],
    ['/find?key=order-1', /order.paid @0/],
  ] as const) {
    await show(path)
    await check(text)
  }
  await show('/transactions')
  await page.getByRole('link', { name: 'purchase' }).click()
  await check(/send \w+ to order.paid/)
  await page.getByRole('link', { name: 'Show traces' }).click()
  await page.locator('a[href^="#/traces/"]').first().click()
  await check(/send order.paid/)
})

test('half messages have pages, and the ticked ones are decided together', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, site, browser, page, show, tick } = await openConsole(stack)
  await Promise.all(keysOf(105).map((key) => storeMessage(plane, group.topic, key, true)))
  await show('/topics/order.paid')
  for (const name of ['order-0', 'order-50']) {
    await page.getByRole('checkbox', { name, exact: true }).waitFor()
    await page.getByRole('button', { name: 'Next page' }).click()
  }
  for (const name of ['order-102', 'order-103', 'order-104']) await tick(name)
  const dialog = await openDialog(page, 'Commit 3')
  await site.call('mq.endHalf', { ...group, id: 'order-103', outcome: 'rollback' })
  await dialog.getByText('2 messages will be delivered').waitFor()
  await keepScreenshot(page, 'halves')
  await confirm(dialog)
  assert.partialDeepStrictEqual(await site.call('mq.topic', group), {
    messageTotal: 2,
    halfCount: 102,
  })
  await checkOnChinesePhone(browser, page.url(), 'order-49', 'halves')
  assert.deepEqual(browser.complaints, [])
})

test('a bulk retry leaves out the firings that were handled by hand or died later', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, site, browser, page, urlOf, show, see } = await openConsole(stack)
  const payouts = await startPayouts(stack, plane, 'payout')
  const [first, second] = await payouts.fail(...keysOf(23))
  await show('/incidents')
  await see('use "Retry" on the page of the job')
  await page.getByRole('link', { name: 'Resolve' }).click()
  await page.getByRole('button', { name: 'Next page' }).click()
  await see('order-22')
  const dialog = await openDialog(page, 'Retry 23 dead firings')
  await dialog.getByText('… +18').waitFor()
  await keepScreenshot(page, 'firings-retry')
  await site.call('job.cancel', { job: 'payout', firing: first })
  await site.call('job.retry', { job: 'payout', firing: second })
  await payouts.fail('late')
  payouts.error = ''
  await confirm(dialog)
  await until(() => payouts.paid.length === 21)
  assert.deepEqual(payouts.paid.toSorted(), keysOf(23).slice(2).toSorted())
  assert.partialDeepStrictEqual(await site.call('job.show', { job: 'payout' }), { deadCount: 2 })
  await checkOnChinesePhone(browser, urlOf('/changes'), 'payout 的 21 次触发', 'firings-changes')
  assert.deepEqual(browser.complaints, [])
})

test('the times that Resume drops are listed, and the next runs fit a phone', async () => {
  await using stack = new AsyncDisposableStack()
  const { site, browser, page, urlOf, show, see } = await openConsole(stack)
  for (const job of ['settle', 'report', 'invoice', 'archive', 'interest'])
    await site.call('job.add', { job, app: 'billing', cron: '0 0 1 1 *' })
  await site.call('job.add', { job: 'poll', app: 'billing', fixedRateMs: '1s', paused: true })
  await show('/jobs/poll')
  await until(async () => (await site.call<{ owed: unknown }>('job.show', { job: 'poll' })).owed)
  const dialog = await openDialog(page, 'Resume')
  // Catching up fires only the newest time.
  await dialog.getByText(/^Times that will be dropped/).waitFor()
  await dialog.getByRole('combobox').selectOption('dropTimes')
  await confirm(dialog)
  await see('an operator dropped it when resuming the job')
  await keepScreenshot(page, 'dropped')
  await checkOnChinesePhone(browser, page.url(), '选择了不再触发', 'dropped')
  await act(page, 'Pause')

  await page.setViewportSize(narrow)
  await show('/jobs')
  const upcoming = page.locator('.job-upcoming')
  await upcoming.getByText('interest').waitFor()
  assert.equal(await upcoming.evaluate((list) => list.scrollWidth - list.clientWidth), 0)
  await checkOnChinesePhone(browser, urlOf('/jobs'), '即将运行', 'jobs')
  assert.deepEqual(browser.complaints, [])
})

test('a group with a consumer cannot be removed, and one without a backlog cannot skip', async () => {
  await using stack = new AsyncDisposableStack()
  const { plane, browser, page, show } = await openConsole(stack)
  const mail = await startMail(stack, plane, group.topic)
  mail.error = ''
  await mail.send('order-1')
  await until(() => mail.handled.length === 1)
  await show(groupPath)
  for (const [action, text] of [
    ['Unsubscribe', 'The group has running consumers'],
    ['Skip', 'No unfinished message is older'],
  ] as const) {
    const dialog = await openDialog(page, action)
    await dialog.getByText(text).waitFor()
    await dialog.getByLabel('Your name').fill('Ada')
    await dialog.getByLabel('Reason').fill('a test')
    assert.ok(await dialog.locator('[type=submit]').isDisabled(), action)
    await page.keyboard.press('Escape')
  }
  assert.deepEqual(browser.complaints, [])
})
