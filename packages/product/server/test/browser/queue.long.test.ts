/**
 * Tests in a real Chromium that dead letters, pauses and limits are found and resolved.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { consume, producer, queueSettings, topic } from '@settee/mq'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { assertNoHorizontalScrolling, narrow, openTestBrowser } from '../support/browser.ts'

const hostile = `<img src=x onerror=alert(1)>${'x'.repeat(200)}`

test('a dead letter raises an incident, is redriven after the fix, and can be replayed', async () => {
  await using stack = new AsyncDisposableStack()
  const orders = topic<string>('orders')
  const mailbox = new EventEmitter()
  function mail(body: string): void {
    if (!mailbox.emit('mail', body)) throw new Error(`no mailbox for ${body}`)
  }
  const plane = await startControlPlane(stack, createControlPlane())
  const url = plane.url
  const app = await createApp({ name: 'mail' })
    .use(queueSettings)
    .use(consume(orders, mail, { maxAttempts: 1 }))
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  await producer(app.context).send(orders, hostile, { keys: [hostile], tag: hostile })
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage({ viewport: narrow })
  async function mailAgainBy(name: string, promise: string): Promise<void> {
    await page.getByRole('button', { name }).click()
    await page.getByText(promise).waitFor()
    await page.getByLabel('Your name').fill('Ada')
    await page.locator('dialog textarea').fill('the mailbox is back')
    const [mailed] = await Promise.all([once(mailbox, 'mail'), page.click('dialog [type=submit]')])
    assert.deepEqual(mailed, [hostile])
    await page.locator('dialog').waitFor({ state: 'detached' })
  }

  await page.goto(`${url}/#/incidents`)
  await page.getByText(/1 dead letter of topic "orders" .*no mailbox/).waitFor()
  await page.getByRole('link', { name: 'Resolve' }).click()
  await page.getByRole('link', { name: '@0' }).click()
  assert.equal(await page.locator('pre').textContent(), JSON.stringify(hostile))
  await assertNoHorizontalScrolling(page, 'a message')
  await page.goBack()
  await page.getByRole('checkbox').waitFor()
  await assertNoHorizontalScrolling(page, 'a group')
  await mailAgainBy('Redrive all', '1 dead letter will be redelivered to mail')
  await page.locator('.counts li', { hasText: 'Acknowledged1' }).waitFor()
  await mailAgainBy('Replay', 'Up to 1 message will be delivered again')
  await page.goto(`${url}/#/incidents`)
  await page.getByText('No incidents').waitFor()
  assert.deepEqual(browser.complaints, [])
})

/** Sends one request of RocketMQ's remoting protocol, as `mqadmin` does. */
async function administer(
  address: string,
  code: number,
  extFields: object,
  body = {},
): Promise<void> {
  const header = JSON.stringify({
    code,
    extFields,
    flag: 0,
    opaque: 1,
    language: 'JAVA',
    version: 0,
  })
  const frame = Buffer.concat([Buffer.alloc(8), Buffer.from(header + JSON.stringify(body))])
  frame.writeUInt32BE(frame.length - 4)
  frame.writeUInt32BE(header.length, 4)
  const socket = connect(Number(address.split(':')[1]), '127.0.0.1')
  socket.write(frame)
  const [response] = await once(socket, 'data')
  socket.destroy()
  assert.match(String(response), /"code":0/)
}

test('another operator sees and ends what mqadmin has stopped, with advice in Chinese', async () => {
  await using stack = new AsyncDisposableStack()
  const argv = ['--remoting.enabled', '--mq.max-topics=1']
  const plane = await startControlPlane(stack, createControlPlane(), { argv })
  const [updateTopic, updateGroup, resetOffsets] = [17, 200, 222]
  const address = plane.addressOf('remoting')
  await administer(address, updateTopic, { topic: 'orders', perm: '2' })
  await administer(address, updateGroup, {}, { groupName: 'mail', consumeEnable: false })
  await administer(address, resetOffsets, { topic: 'orders', group: 'mail', timestamp: '1' })
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage({ viewport: narrow, locale: 'zh-CN' })
  await page.goto(`${plane.url}/#/topics`)
  await page.getByText(/1 个主题.*请执行 settee mq prune 'orders'/).waitFor()
  await page.getByText('禁止消费').waitFor()
  await page.getByRole('link', { name: 'mail' }).click()
  for (const name of ['恢复消费', '开放主题']) {
    await page.getByText('已暂停', { exact: true }).waitFor()
    await assertNoHorizontalScrolling(page, 'a paused group')
    await page.getByRole('button', { name }).click()
    await page.locator('dialog input').fill('Ada')
    await page.locator('dialog textarea').fill('the maintenance is over')
    await page.click('dialog [type=submit]')
    await page.locator('dialog').waitFor({ state: 'detached' })
  }
  await page.getByText('无消费者').waitFor()
  assert.deepEqual(browser.complaints, [])
})

test('the report of an expired dead letter is on the page of its link, and is dismissed there', async () => {
  await using stack = new AsyncDisposableStack()
  const orders = topic<string>('orders')
  const argv = ['--mq.expire-dead-letters=1s']
  const { url } = await startControlPlane(stack, createControlPlane(), { argv })
  const app = await createApp({ name: 'mail' })
    .use(queueSettings)
    .use(consume(orders, () => Promise.reject(new Error('no mailbox')), { maxAttempts: 1 }))
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  await producer(app.context).send(orders, 'order-42')
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage()
  await page.goto(`${url}/#/incidents`)
  const hasText = '--mq.expire-dead-letters'
  await page.locator('.incidents li', { hasText }).getByRole('link').click()
  const notice = page.locator('.toned-notice', { hasText })
  await notice.waitFor()
  await page.getByRole('button', { name: 'Dismiss 1 report' }).click()
  await page.getByLabel('Your name').fill('Ada')
  await page.locator('dialog textarea').fill('it was a test order')
  await page.click('dialog [type=submit]')
  await notice.waitFor({ state: 'detached' })
  assert.deepEqual(browser.complaints, [])
})
