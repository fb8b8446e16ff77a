/** Tests the nodes page in a real Chromium. `--keep-screenshots` saves screenshots. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { createControlPlane } from '../../src/index.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
  wide,
} from '../support/browser.ts'
import { listenerAddressOf, quiet } from '../support/nodes.ts'
import { addressOf, startNodes, untilLeading } from '../support/partitions.ts'

test('the console of a follower shows the nodes, and stays live when the leader steps down', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  const browser = await openTestBrowser()
  t.after(() => browser.close())
  await using nodes = new TestCluster(database.url, createControlPlane())
  await nodes.start(0, quiet)
  const second = await nodes.start(1, quiet)
  const astray = await nodes.start(2, { ...quiet, 'cluster.advertise': '127.0.0.1:1' })
  const lone = await nodes.start(3, { ...quiet, journal: '' })
  const page = await browser.openPage()
  const chinese = await browser.openPage({ locale: 'zh-CN', colorScheme: 'dark' })
  const views = [
    ['lone', page, lone, 'runs alone'],
    ['zh', chinese, second, '无法连接'],
    ['en', page, second, 'Unreachable'],
  ] as const
  for (const [name, one, node, text] of views) {
    await one.goto(`${listenerAddressOf(node)}/#/nodes`)
    await one.getByText(text).first().waitFor()
    if (node === lone) await one.getByText(/^settee server .*--data DIR/).waitFor()
    for (const viewport of [narrow, wide]) {
      await one.setViewportSize(viewport)
      await assertNoHorizontalScrolling(one, name)
      await keepScreenshot(one, `${viewport.width}-nodes-${name}`)
    }
  }
  assert.deepEqual(browser.complaints, [])

  await astray.stop()
  await page.getByRole('button', { name: 'Step down' }).click()
  await page.getByLabel('Your name').fill('Ada')
  await page.locator('dialog textarea').fill('its machine is replaced')
  await page.click('dialog [type=submit]')
  const row = page.getByRole('row').filter({ hasText: second.context.cluster!.self.address })
  await row.getByText('Leader', { exact: true }).waitFor()
})

test('the console shows the partitions, and drains and resumes a node', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  const browser = await openTestBrowser()
  t.after(() => browser.close())
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 2, { partitions: '2' })
  await untilLeading(nodes, [1, 1])
  const page = await browser.openPage()
  const chinese = await browser.openPage({ locale: 'zh-CN', colorScheme: 'dark' })
  for (const one of [page, chinese]) await one.goto(`${listenerAddressOf(nodes[0]!)}/#/nodes`)
  await page
    .getByRole('table', { name: 'Partitions', exact: true })
    .getByText('Partition 1')
    .waitFor()
  const placement = page.getByRole('table', { name: 'Partitions by node' })
  const row = placement.getByRole('row').filter({ hasText: addressOf(nodes[1]!) })
  for (const [action, state] of [
    ['Drain', 'Drained'],
    ['Resume', 'Active'],
  ] as const) {
    await row.getByRole('button', { name: action }).click()
    await page.locator('dialog[open]').getByLabel('Your name').fill('Ada')
    await page.locator('dialog[open] textarea').fill('its disk is replaced')
    await page.click('dialog[open] [type=submit]')
    await row.getByText(state, { exact: true }).waitFor()
  }
  await chinese.getByRole('table', { name: '分区', exact: true }).getByText('分区 1').waitFor()
  for (const [name, one] of Object.entries({ en: page, zh: chinese })) {
    for (const viewport of [narrow, wide]) {
      await one.setViewportSize(viewport)
      await assertNoHorizontalScrolling(one, name)
      await keepScreenshot(one, `${viewport.width}-partitions-${name}`)
    }
  }
})
