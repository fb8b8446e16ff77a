/** An operator ends stopped rollbacks of AT, and stuck branches of TCC and XA, in the console. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { currentContext } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createTx, postgresBarrierDdl, tcc } from '@settee/tx'
import { xa } from '@settee/xa/postgres'
import { Pool } from 'pg'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'
import { act, checkOnChinesePhone } from '../support/operator.ts'
import { confirm, openDialog } from '../support/reason-dialog.ts'
import { Wallet } from '../support/wallet.ts'

async function openConsole(stack: AsyncDisposableStack, argv: string[] = []) {
  const plane = await startControlPlane(stack, createControlPlane(), { argv })
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  return {
    page,
    browser,
    address: plane.addressOf('tx'),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    show: (path: string) => page.goto(`${plane.addressOf('http')}/#${path}`),
    incidents: () => plane.context.modules.flatMap(({ instance }) => instance.incidents?.() ?? []),
    waitForChange: async (outcome: string) => {
      await until(() => plane.context.changes.list(1)[0]?.outcome === outcome)
      return plane.context.changes.list(1)[0]!
    },
    choose: async (choice: string) => {
      await page.getByRole('radio', { name: new RegExp(`^${choice}`) }).check()
      await act(page, 'Apply')
    },
  }
}

const pathOf = (xid: string): string => `/transactions/${encodeURIComponent(xid)}`

test('a repair writes nothing over values that the operator has not seen', async () => {
  await using stack = new AsyncDisposableStack()
  const { page, browser, address, see, show, incidents, waitForChange, choose } =
    await openConsole(stack)
  const wallet = new Wallet(stack, 'account').start(address)
  await show(pathOf(await wallet.blockRollback()))
  const shownNow = (value: string) => page.locator('[data-foreign]', { hasText: value }).waitFor()
  await shownNow('955')
  assert.equal(await page.getByRole('button', { name: 'Erase data' }).count(), 0)
  const { since } = incidents()[0]!

  wallet.outside.exec('UPDATE wallet SET money = 5955')
  await choose('Before')
  await see('The rows have changed again')
  await shownNow('5955')
  assert.equal(await page.getByRole('button', { name: 'Apply' }).isDisabled(), true)
  assert.equal(wallet.money, 5955)
  assert.match((await waitForChange('failed')).refusal, /changed again/)
  assert.equal(incidents()[0]!.since, since)
  await keepScreenshot(page, 'repair-changed-again')
  await checkOnChinesePhone(browser, page.url(), '再次被修改', 'repair-changed-again')

  await wallet.stop()
  await choose('Before')
  await see('The rollback is stuck at')
  assert.partialDeepStrictEqual(await waitForChange('pending'), { before: '', after: '' })
  assert.partialDeepStrictEqual(incidents(), [{ since }])
  wallet.start(address)
  const { before, after } = await waitForChange('done')
  assert.match(`${before} → ${after}`, /money=5955.* → .*money=1000/)
  assert.equal(wallet.money, 1000)

  const dialog = await openDialog(page, 'Erase data')
  await dialog.getByText(/remain in logs, in traces, under Changes and in backups/).waitFor()
  await confirm(dialog)
  await page.getByText('ann@example.com').first().waitFor({ state: 'hidden' })
  assert.deepEqual(browser.complaints, [])
})

test('a repair that a constraint refuses is a failed change, and keeps the table of versions', async () => {
  await using stack = new AsyncDisposableStack()
  const { page, address, see, show, waitForChange, choose } = await openConsole(stack)
  const wallet = new Wallet(stack, 'account').start(address)
  await show(pathOf(await wallet.blockRollback('UPDATE wallet SET money = 955, ceiling = 995')))
  await choose('Before')
  await see('CHECK constraint failed')
  await page.getByRole('table', { name: 'UPDATE wallet' }).waitFor()
  assert.partialDeepStrictEqual(await waitForChange('failed'), { before: '', after: '' })
  await show('/changes')
  await see('CHECK constraint failed')
  await keepScreenshot(page, 'repair-refused-changes')
  assert.equal(wallet.money, 955)
})

test('a row that the undo log cannot restore has only the choice that works', async () => {
  await using stack = new AsyncDisposableStack()
  const { page, browser, address, see, show, waitForChange, choose } = await openConsole(stack)
  const wallet = new Wallet(stack, 'account').start(address)
  await show(pathOf(await wallet.blockRollback('DELETE FROM wallet')))
  await see('Settee cannot restore it')
  assert.equal(await page.getByRole('radio').count(), 1)
  await keepScreenshot(page, 'repair-deleted')
  await checkOnChinesePhone(browser, page.url(), '有一行已被删除', 'repair-deleted')
  await choose('Now')
  await waitForChange('done')
  await page.locator('.transaction-head').getByText('Rolled back', { exact: true }).waitFor()
})

test('stuck cancels of TCC are found through their incidents, and retried', async () => {
  await using stack = new AsyncDisposableStack()
  const { page, browser, address, see, show, waitForChange } = await openConsole(stack, [
    '--tx.stuck-after=1ms',
  ])
  const tx = createTx({ applicationId: 'shop', address, onWarning() {} })
  stack.defer(() => tx.close())
  let isDown = true
  const cancel = async (): Promise<void> => assert.ok(!isDown, 'the bank is down')
  const bank = tcc(tx, { name: 'bank', try() {}, confirm() {}, cancel })
  const hotel = tcc(tx, { name: 'hotel', try() {}, confirm() {}, cancel })
  for (const reserve of [hotel, ...Array.from({ length: 12 }, () => bank)]) {
    const run = tx.run({ name: reserve === bank ? 'purchase' : 'trip' }, async () => {
      await reserve({ cents: 500 })
      throw new Error('out of stock')
    })
    await assert.rejects(run)
  }
  await show('/incidents')
  await see('use "Retry now" or "Resolve"')
  assert.equal(await page.getByText('settee tx').count(), 0)
  await keepScreenshot(page, 'tcc-incidents')
  await page.locator('a[href*="failingAt=bank"]').click()
  await see('Only failing at "bank"')
  await page.getByRole('link', { name: 'purchase' }).nth(11).waitFor()
  assert.equal(await page.getByRole('link', { name: 'trip' }).count(), 0)
  await page.getByRole('link', { name: 'purchase' }).first().click()
  await see('The rollback is stuck at bank of shop')
  await keepScreenshot(page, 'tcc-stuck')
  await checkOnChinesePhone(browser, page.url(), '回滚卡在 shop 的 bank', 'tcc-stuck')

  await act(page, 'Retry now')
  assert.match((await waitForChange('failed')).refusal, /the bank is down/)
  // The branch succeeds by itself while the operator is about to give it up.
  await openDialog(page, 'Resolve')
  isDown = false
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  await page.locator('.transaction-head').getByText('Rolled back', { exact: true }).waitFor()
  assert.deepEqual(browser.complaints, [])
})

test('a prepared XA branch whose application is gone is resolved as its dialog says', async () => {
  await using stack = new AsyncDisposableStack()
  const { host, port, user, password } = stack.adopt(await startPostgres(), (one) => one.stop())
  const open = (): Pool =>
    stack.adopt(new Pool({ host, port, user, password, database: 'postgres' }), (one) => one.end())
  const { page, browser, address, see, show, waitForChange } = await openConsole(stack, [
    '--tx.stuck-after=1ms',
  ])
  const [shop, bank] = ['shop', 'bank'].map((applicationId) =>
    stack.adopt(createTx({ applicationId, address, onWarning() {} }), (one) => one.close()),
  )
  const [pool, admin] = [xa(bank!, open()), open()]
  await admin.query(`CREATE TABLE entry (n int); ${postgresBarrierDdl()}`)
  const xid = await shop!.run({ name: 'transfer' }, async () => {
    await pool.query('INSERT INTO entry VALUES (1)')
    await shop!.outside(() => bank!.close())
    return currentContext().xid!
  })
  await show('/incidents')
  await see(/The commit of transfer\s+is stuck at/)
  await show(pathOf(xid))
  await see(/The commit is stuck at postgresql:.* of bank/)
  await see('Locked since')
  await keepScreenshot(page, 'xa-stuck')
  await checkOnChinesePhone(browser, page.url(), '提交卡在 bank', 'xa-stuck')
  await act(page, 'Retry now')
  assert.match((await waitForChange('failed')).refusal, /not connected/)

  const dialog = await openDialog(page, 'Resolve')
  await dialog.getByText('COMMIT PREPARED').first().waitFor()
  await keepScreenshot(page, 'xa-resolve')
  const statement = await dialog.locator('code').innerText()
  await confirm(dialog)
  await see('Resolved manually')
  await admin.query(statement)
  assert.deepEqual((await admin.query('TABLE entry')).rows, [{ n: 1 }])
  assert.deepEqual(browser.complaints, [])
})
