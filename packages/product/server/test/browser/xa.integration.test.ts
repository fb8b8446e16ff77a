/** Tests how the console shows XA branches, and how an operator resumes a stopped commit. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { currentContext } from '@settee/kit'
import { createTx, postgresBarrierDdl } from '@settee/tx'
import { xa } from '@settee/xa/postgres'
import { Pool } from 'pg'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { keepScreenshot, openTestBrowser } from '../support/browser.ts'

test('the second of three branches was rolled back manually', async () => {
  await using stack = new AsyncDisposableStack()
  const { host, port, user, password } = stack.adopt(await startPostgres(), (one) => one.stop())
  const open = (): Pool =>
    stack.adopt(new Pool({ host, port, user, password, database: 'postgres' }), (one) => one.end())
  const plane = await startControlPlane(stack, createControlPlane(), { onFailed: assert.ifError })
  const { addressOf } = plane
  const tx = stack.adopt(createTx({ applicationId: 'bank', address: addressOf('tx') }), (one) =>
    one.close(),
  )
  const [pool, admin] = [xa(tx, open()), open()]
  await admin.query(`CREATE TABLE entry (n int); ${postgresBarrierDdl()}`)
  let xid = ''
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  async function show(locale: string, ...words: readonly string[]) {
    const page = await browser.openPage({ locale })
    await page.goto(`${addressOf('http')}/#/transactions/${encodeURIComponent(xid)}`)
    for (const word of words) await page.getByText(word).first().waitFor()
    await keepScreenshot(page, `xa-${locale}`)
    return page
  }
  const run = tx.run({ name: 'transfer', timeoutMs: 600_000 }, async () => {
    xid = currentContext().xid!
    for (const n of [1, 2, 3]) await pool.query('INSERT INTO entry VALUES ($1)', [n])
    await tx.outside(() => show('zh-CN', '起锁定').then(() => show('en-US', 'Locked since')))
    const { rows } = await admin.query<{ gid: string }>('TABLE pg_prepared_xacts ORDER BY prepared')
    await admin.query(`ROLLBACK PREPARED '${rows[1]!.gid}'`)
  })
  await assert.rejects(run, { code: 'SETTEE_TX_COMMIT_FAILED' })

  await show('zh-CN', '已提交（有凭证）', '已被回滚')
  const page = await show(
    'en-US',
    'Committed (proof)',
    'it was rolled back, or the database has lost it',
  )
  // The other branches have committed at the same time.
  await page.getByText('Committed (proof)').nth(1).waitFor()
  assert.equal(await page.getByText('Locked since').count(), 0)
  await page.getByRole('button', { name: 'Continue' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Your name').fill('Ann')
  await dialog.getByLabel('Reason').fill('booked by hand')
  await dialog.getByRole('button', { name: 'Continue' }).click()
  await page.getByText('Resolved manually').waitFor()
  assert.equal(await page.getByText('Committed (proof)').count(), 2)
  assert.deepEqual((await admin.query('TABLE entry')).rows, [{ n: 1 }, { n: 3 }])
  assert.deepEqual(browser.complaints, [])
})
