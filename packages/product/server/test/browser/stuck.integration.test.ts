/**
 * An operator finds a stuck commit among the incidents, retries it without success, and resolves
 * it.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTx, tcc } from '@settee/tx'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'

test('a confirm that can never succeed is retried and resolved from the console', async () => {
  await using stack = new AsyncDisposableStack()
  const argv = ['--tx.stuck-after=1ms']
  const plane = await startControlPlane(stack, createControlPlane(), {
    argv,
    onFailed: assert.ifError,
  })
  const { addressOf } = plane
  const tx = createTx({ applicationId: 'shop', address: addressOf('tx') })
  stack.defer(() => tx.close())
  const confirm = (): Promise<never> => Promise.reject(new Error('410: the hold has expired'))
  const pay = tcc(tx, { name: 'bank', try() {}, confirm, cancel() {} })
  await tx.run({ name: 'purchase' }, () => pay({ cents: 500 }))

  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  async function open(locale: string, incident: string, title: string) {
    const page = await browser.openPage({ locale })
    await page.goto(`${addressOf('http')}/#/incidents`)
    await page.getByText(incident).first().waitFor()
    const [reported] = plane.context.modules.flatMap(({ instance }) => instance.incidents?.() ?? [])
    await page.locator(`a[href="#${reported!.page}"]`).first().click()
    await page.getByRole('heading', { name: title }).waitFor()
    await page.getByText('"cents":500').waitFor()
    await keepScreenshot(page, `stuck-${locale}`)
    return page
  }
  const chinese = await open('zh-CN', '的提交卡在分支', '提交卡在 shop 的 bank')
  await chinese.getByRole('button', { name: '人工了结' }).click()
  await chinese.getByText('请手工完成 confirm 的工作').waitFor()
  await keepScreenshot(chinese, 'stuck-dialog-zh-CN')
  await chinese.close()

  const page = await open('en-US', 'the hold has expired', 'The commit is stuck at bank of shop')
  for (const name of ['Retry now', 'Resolve']) {
    await page.getByRole('button', { name }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Your name').fill('Ann')
    await dialog.getByLabel('Reason').fill('ticket 7')
    await dialog.getByRole('button', { name }).click()
    await dialog.waitFor({ state: 'hidden' })
  }
  await page.getByText('An operator resolved a branch manually.').waitFor()
  await keepScreenshot(page, 'resolved-en-US')
  const changes = plane.context.changes.list(2)
  assert.deepEqual(
    changes.map(({ method, by, why }) => `${method} ${by} ${why}`),
    ['resolve Ann ticket 7', 'retry Ann ticket 7'],
  )
  assert.match(changes[0]!.before, /"cents":500/)
  assert.deepEqual(browser.complaints, [])
})
