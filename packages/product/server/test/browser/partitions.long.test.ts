/** Tests in a real Chromium the pages of a cluster in PostgreSQL: its partitions, and its archive. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { orchestrate, sagas } from '@settee/saga'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { workflows } from '@settee/workflow'
import { createControlPlane } from '../../src/index.ts'
import { purchase, refund } from '../support/archive.ts'
import { openTestBrowser } from '../support/browser.ts'
import { assertFits, confirm, definePayment, openDialog, see } from '../support/durable-console.ts'
import { call, listenerAddressOf } from '../support/nodes.ts'
import {
  addressOf,
  listPartitions,
  startApp,
  startNodes,
  untilLeading,
} from '../support/partitions.ts'

const database = await sharePostgres()
const browser = await openTestBrowser()
after(() => browser.close().then(() => database.stop()))

const idsOf = (prefix: string, length: number) =>
  Array.from({ length }, (_, i) => `${prefix}-${String(i).padStart(2, '0')}`)

test('the failures of all partitions are one incident, one list and one bulk retry', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 2, { partitions: '2' })
  await untilLeading(nodes, [1, 1])
  const { bank, payment } = definePayment('pay')
  const app = await startApp(t, nodes, [orchestrate(payment)])
  const client = workflows(app.context)
  await until(async () => (await listPartitions(nodes[0]!)).spread.length === 1)
  const ids = idsOf('p', 60)
  await Promise.all(ids.map((id) => client.start(payment, undefined, { id })))
  await Promise.allSettled(ids.map((id) => client.result(payment, id)))
  const { items } = await call<{ items: { id: string; run: number }[] }>(
    nodes[0]!,
    'GET /workflow/workflows?limit=60',
  )
  const byHand = items.find(({ run }) => run > 1e12)!.id

  const url = listenerAddressOf(nodes[1]!)
  const page = await browser.openPage()
  await page.goto(`${url}/#/workflows/pay/${byHand}`)
  await openDialog(page, 'Dismiss the report')
  await confirm(page)
  await see(page, 'has dismissed its report')
  await page.goto(`${url}/#/incidents`)
  await page.locator('.incidents li', { hasText: '(+58)' }).getByRole('link').click()
  await see(page, '59 reports')
  const boxes = page.getByLabel(/^Select p-/)
  await until(async () => (await boxes.count()) === 50)
  await page.getByRole('link', { name: 'Next page' }).click()
  await until(async () => (await boxes.count()) === 9)
  await assertFits(page, 'partitions-reported')
  await page.getByRole('link', { name: /^Failed/ }).click()
  await see(page, 'Next page')
  await page.getByLabel('All that match the filter').check()
  await see(await openDialog(page, 'Retry'), 'Retry 59 workflows')
  bank.isOpen = true
  await confirm(page)
  await until(async () => (await boxes.count()) === 1 && bank.paid.length === 59)
  assert.deepEqual(
    bank.paid.toSorted(),
    ids.filter((id) => id !== byHand),
  )
  await see(page, 'Failed, dismissed')

  await page.goto(`${url}/#/nodes`)
  const row = page
    .getByRole('table', { name: 'Partitions by node' })
    .getByRole('row', { name: addressOf(nodes[1]!) })
  await row.getByRole('button', { name: 'Drain' }).click()
  await confirm(page)
  await untilLeading(nodes, [2, 0])
  await page.goto(`${url}/#/changes`)
  await see(page, /Requested retry for 25 workflows/)
  await see(page, /Drained the node at/)
  await page
    .locator('ins')
    .getByText(/^p-\d+, /)
    .first()
    .waitFor()
  await assertFits(page, 'partitions-changes')
  await openDialog(page, 'Revert')
  await confirm(page)
  await untilLeading(nodes, [1, 1])
  await page.goto(`${url}/#/workflows/pay/${byHand}`)
  await see(page, 'has dismissed its report')
  assert.deepEqual(browser.complaints, [])
  await page.close()
  await app.stop()
})

test('records that only the SQL archive has are listed, shown, retried and erased', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 1, { 'tx.history': '1' })
  const [node] = nodes
  const { bank, payment } = definePayment('pay')
  const app = await startApp(t, nodes, [orchestrate(payment), orchestrate(refund)])
  const client = workflows(app.context)
  await purchase(node!, ['order-1', 'order-2', 'order-3'])
  const ids = idsOf('p', 4)
  for (const id of ids) {
    await client.start(payment, undefined, { id })
    await assert.rejects(client.result(payment, id))
    await sagas(app.context).start(refund, { cents: -1n, note: 'Lovelace' }, { id })
    await assert.rejects(sagas(app.context).result(refund, id))
  }
  // Large runs that succeed displace the failed ones from memory.
  bank.isOpen = true
  await Promise.all(
    idsOf('large', 320).map(async (id) => {
      const note = randomBytes(14_000).toString('hex')
      await client.start(payment, note, { id })
      await sagas(app.context).start(refund, { cents: 1n, note }, { id })
      await Promise.all([client.result(payment, id), sagas(app.context).result(refund, id)])
    }),
  )
  bank.paid.length = 0

  const url = listenerAddressOf(node!)
  const page = await browser.openPage()
  const boxes = page.getByLabel(/^Select p-/)
  await page.goto(`${url}/#/workflows/pay?only=reported`)
  await until(async () => (await boxes.count()) === 4)
  await page.getByRole('link', { name: 'p-00' }).click()
  await see(page, 'Archived')
  await see(page, 'no answer for p-00')
  await openDialog(page, 'Dismiss the report')
  await confirm(page)
  await see(page, 'has dismissed its report')
  await page.goto(`${url}/#/workflows/pay?only=failed`)
  await see(page, 'Failed, dismissed')
  await see(page, 'The archive reaches back to')
  await assertFits(page, 'sql-archive-list')
  await page.getByLabel('All that match the filter').check()
  await see(await openDialog(page, 'Retry'), 'Retry 3 workflows')
  await confirm(page)
  await until(async () => (await boxes.count()) === 1 && bank.paid.length === 3)
  assert.deepEqual(bank.paid.toSorted(), ids.slice(1))

  await page.goto(`${url}/#/sagas/refund?only=compensated`)
  await page.getByRole('link', { name: 'p-00' }).click()
  await see(page, 'Archived')
  await see(page, 'Lovelace')
  await openDialog(page, 'Erase data')
  await confirm(page)
  await page
    .getByText(/Lovelace|no such amount/)
    .first()
    .waitFor({ state: 'detached' })
  await assertFits(page, 'sql-archive-erased')

  await page.goto(`${url}/#/transactions`)
  await page
    .getByRole('row', { name: /order-2/ })
    .getByRole('link')
    .first()
    .click()
  await see(page, 'Archived')
  await see(page, 'sold out')
  assert.deepEqual(browser.complaints, [])
  await page.close()
  await app.stop()
})
