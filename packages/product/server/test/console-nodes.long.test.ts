/**
 * Checks the page of nodes on real clusters, and the pages for logging in, in a real Chromium.
 * `--keep-screenshots` saves a picture of each.
 */
import { after, before, test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import type { Page } from 'playwright-core'
import { createControlPlane } from '../src/index.ts'
import { openConsole } from './support/accessibility.ts'
import { openTestBrowser, tabTo, type TestBrowser } from './support/browser.ts'
import { assertDialogUsable, assertUsable } from './support/keyboard.ts'
import { adminPassword, startWithProvider, Visitor } from './support/login.ts'
import { call, listenerAddressOf, quiet } from './support/nodes.ts'
import { longName, oddText } from './support/odd-names.ts'
import { addressOf, startNodes, untilLeading } from './support/partitions.ts'

let browser: TestBrowser

before(async () => void (browser = await openTestBrowser()))
after(() => browser.close())

async function openPage(stack: AsyncDisposableStack): Promise<Page> {
  return stack.adopt(await browser.openPage(), (page) => page.close())
}

const buttonOf = (page: Page, name: string) =>
  page.getByRole('button', { name, exact: true, disabled: false }).first()

test('Nodes on a database, with partitions and a drained node', async () => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const cluster = stack.use(new TestCluster(database.url, createControlPlane()))
  const nodes = await startNodes(cluster, 3, { partitions: '3' })
  await untilLeading(nodes, [1, 1, 1])
  const page = await openPage(stack)
  await openConsole(page, listenerAddressOf(nodes[0]!), '/nodes')
  const placement = page.getByRole('table', { name: 'Partitions by node' })
  const row = placement.getByRole('row').filter({ hasText: addressOf(nodes[2]!) })
  const drain = row.getByRole('button', { name: 'Drain' })
  await assertDialogUsable(page, buttonOf(page, 'Step down'), 'nodes-step-down')
  await assertDialogUsable(page, drain, 'nodes-drain')
  await page.keyboard.press('Enter')
  await page.locator('dialog[open]').getByLabel('Your name').fill('Ada')
  await page.locator('dialog[open] textarea').fill(oddText)
  await tabTo(page, 'Drain')
  await page.keyboard.press('Enter')
  await row.getByText('Drained', { exact: true }).waitFor()
  await assertUsable(page, 'nodes-partitions')
})

test('Nodes on Raft, with a member that has stopped', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['a', 'b', longName]
  const members: string[] = []
  for (const name of names) members.push(`${name}=127.0.0.1:${await freePort()}`)
  const start = (name: string) =>
    startControlPlane(stack, createControlPlane(), {
      settings: {
        ...quiet,
        journal: `raft://${members.join(',')}`,
        data: createTemporaryFolder(stack),
        'cluster.name': name,
        'mq.min-free': '0',
      },
    })
  const nodes = await Promise.all(names.map(start))
  await until(async () => {
    const view = await call<{ nodes: { problem: string }[] }>(nodes[0]!, 'GET /cluster/nodes')
    return view.nodes.filter(({ problem }) => problem === '').length === nodes.length
  })
  await nodes[2]!.stop()
  const page = await openPage(stack)
  await openConsole(page, listenerAddressOf(nodes[0]!), '/nodes')
  const table = page.getByRole('table', { name: 'Raft members' })
  await table.getByRole('row').filter({ hasText: longName }).getByText('Unreachable').waitFor()
  await assertUsable(page, 'nodes-raft')
})

test('the login page, its refusals, and the accounts of an admin and a viewer', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startWithProvider(stack)
  const viewer = await (await new Visitor(url).logIn()).add(longName, 'viewer')
  const page = await openPage(stack)
  await page.goto(`${url}/?login=noRole#/account`)
  await page.getByText('gives you no role').waitFor()
  await buttonOf(page, 'Log in with single sign-on').waitFor()
  await assertUsable(page, 'login-no-role')
  await page.goto(`${url}/#/account`)
  await buttonOf(page, 'Log in with single sign-on').waitFor()
  await assertUsable(page, 'login')
  async function logIn(name: string, password: string): Promise<void> {
    await page.getByLabel('Name').fill(name)
    await tabTo(page, 'Password')
    await page.keyboard.insertText(password)
    await page.keyboard.press('Enter')
  }
  await logIn(oddText, 'wrong')
  await page.getByRole('alert').getByText('the name or the password is wrong').waitFor()
  await assertUsable(page, 'login-refused')
  await logIn('admin', adminPassword)
  await buttonOf(page, 'Create a personal token').press('Enter')
  await page.getByText('SETTEE_TOKEN').waitFor()
  await page.getByRole('cell', { name: longName, exact: true }).waitFor()
  await assertUsable(page, 'account')
  await assertDialogUsable(page, buttonOf(page, 'Add user'), 'account-add-user')
  await assertDialogUsable(page, buttonOf(page, 'Change role'), 'account-change-role')
  await buttonOf(page, 'Log out').press('Enter')
  await buttonOf(page, 'Log in with single sign-on').waitFor()
  await logIn(longName, viewer.password)
  await buttonOf(page, 'Change password').waitFor()
  await assertUsable(page, 'account-viewer')
})

test('the form for the token, and its refusal', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(stack, createControlPlane(), {
    settings: { token: 'of-services', 'log.level': 'off' },
  })
  const page = await openPage(stack)
  await page.goto(listenerAddressOf(plane))
  await page.locator('input:focus').fill(oddText)
  await page.keyboard.press('Enter')
  await page.getByRole('alert').waitFor()
  await assertUsable(page, 'token-refused')
  await page.locator('input').fill('of-services')
  await page.keyboard.press('Enter')
  await page.getByRole('navigation').waitFor()
})
