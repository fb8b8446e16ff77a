/**
 * Fills the sections Runtimes, Gateways, Shards and Key-value store from real services with long and
 * odd names, and checks them in a real Chromium. `--keep-screenshots` saves a picture of each.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { createApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { defineRules, monitorSharding } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/postgres'
import { startLinkedSites } from '@settee/test-support/gateway'
import { connectKv, startKvServer } from '@settee/kv'
import { observe } from '@settee/observe/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startNode } from '@settee/test-support/process'
import { functionModule } from '@settee/test-support/wasm-function'
import pg from 'pg'
import type { Page } from 'playwright-core'
import { createControlPlane } from '../src/index.ts'
import { openConsole } from './support/accessibility.ts'
import { openTestBrowser, tabTo, type TestBrowser } from './support/browser.ts'
import { assertUsable } from './support/keyboard.ts'
import { longName, oddText } from './support/odd-names.ts'
import { silent } from './support/sites.ts'

const suite = new AsyncDisposableStack()
let browser: TestBrowser
let page: Page

before(async () => {
  browser = suite.adopt(await openTestBrowser(), (one) => one.close())
  page = await browser.openPage()
})
after(() => suite.disposeAsync())

async function see(...texts: readonly string[]): Promise<void> {
  for (const text of texts) await page.locator('main').getByText(text).first().waitFor()
}

/** Leaves the console before its control plane stops, so that the browser logs no failure. */
async function open(stack: AsyncDisposableStack, url: string, address: string): Promise<void> {
  await openConsole(page, url, address)
  stack.defer(async () => {
    await page.goto('about:blank')
  })
}

function writeComponents(dir: string, functionFile: string): string {
  const component = (name: string, type: string, metadata: object[] = []) => ({
    apiVersion: 'dapr.io/v1alpha1',
    kind: 'Component',
    metadata: { name },
    spec: { type, version: 'v1', metadata },
  })
  const documents = [
    component('price', 'function.wasm', [{ name: 'path', value: functionFile }]),
    component('statestore', 'state.settee'),
    component(longName, 'pubsub.settee'),
  ]
  const folder = join(dir, 'components')
  mkdirSync(folder)
  writeFileSync(
    join(folder, 'all.yaml'),
    documents.map((one) => JSON.stringify(one)).join('\n---\n'),
  )
  return folder
}

test('Runtimes, with a subscription and a function whose new file was refused', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startControlPlane(stack, createControlPlane(), { settings: silent })
  const dir = createTemporaryFolder(stack)
  const functionFile = join(dir, `${oddText}.wasm`)
  writeFileSync(functionFile, functionModule({ id: 'price' }))
  const subscription = { pubsubname: longName, topic: longName, route: `/${longName}` }
  const application = createServer((request, response) => {
    if (request.url !== '/dapr/subscribe') response.writeHead(404).end()
    else response.end(JSON.stringify([{ ...subscription, deadLetterTopic: 'failed-orders' }]))
  }).listen(0, '127.0.0.1')
  stack.defer(() => application.close().closeAllConnections())
  await once(application, 'listening')
  const flags = [
    `--url=${url}`,
    `--app-id=${longName}`,
    `--app-port=${(application.address() as AddressInfo).port}`,
    '--http-port=0',
    '--grpc-port=0',
    `--resources-path=${writeComponents(dir, functionFile)}`,
  ]
  const env = { ...process.env, XDG_STATE_HOME: dir }
  const runtime = startNode(stack, [commandFile, 'runtime', 'run', ...flags], { cwd: dir, env })
  await runtime.waitFor(/serves HTTP/, 'output')
  writeFileSync(functionFile, 'not a module')
  await open(stack, url, '/runtime')
  await see('failed-orders', 'New file refused', 'gnp')
  await assertUsable(page, 'runtimes')
})

test('Gateways, with imports, exports, refusals and a refused file', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startControlPlane(stack, createControlPlane(), { settings: silent })
  const bankPlane = await startControlPlane(stack, createControlPlane(), { settings: silent })
  const imports = { bank: { topics: [{ name: 'paid', as: longName }, 'unknown'] } }
  const { shop } = await startLinkedSites(stack, {
    shop: { url, file: { imports, exports: { topics: { orders: 'bank' } } } },
    bank: { url: bankPlane.url, file: { exports: { topics: { paid: 'shop' } } } },
  })
  const second = await shop.site.startGateway(shop.file, { url })
  const call = { kind: 'call', direction: 'in', site: 'bank', method: 'get', traceId: '' } as const
  const odd = { caller: oddText, resource: oddText, detail: oddText, durationMs: 0 }
  for (const { gateway } of [shop, second])
    gateway.audit.record({ ...call, ...odd, code: 'SETTEE_GATEWAY_DENIED', outcome: 'refused' })
  await shop.update({ listen: 0 })
  await open(stack, url, '/gateways')
  await see('gnp', 'Not offered', 'Linked sites', 'refused')
  await assertUsable(page, 'gateways')
  const other = page.getByRole('table', { name: 'Gateways' }).getByRole('link').last()
  const name = await other.innerText()
  await other.press('Enter')
  await page.getByRole('heading', { name }).waitFor()
})

test('Shards, with a move, and cross-shard and refused statements', async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startControlPlane(stack, createControlPlane(), { settings: silent })
  const server = stack.adopt(await sharePostgres(), (one) => one.stop())
  const { host, port, user, password } = server
  const connect = (database: string) =>
    // The server may stop before the last connection has closed.
    new pg.Pool({ host, port, user, password, database }).on('error', () => {})
  const root = stack.adopt(connect('postgres'), (pool) => pool.end())
  const name = longName.slice(0, 48)
  const pools = { a: connect('console_odd_a'), [name]: connect(longName) }
  for (const pool of Object.values(pools)) {
    await root.query(`CREATE DATABASE ${pool.options.database}`)
    await pool.query(
      `CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE ${longName} (id int PRIMARY KEY)`,
    )
  }
  const shards = Object.keys(pools)
  const rules = defineRules({
    name,
    shards,
    tables: {
      orders: { key: 'id', type: 'integer', hash: shards },
      [longName]: { shard: name, from: { shard: 'a' } },
    },
  })
  const app = await createApp({ name: longName })
    .use([observe, dynamicSettings])
    .start({ argv: ['--url', url, `--config.copy-dir=${createTemporaryFolder(stack)}`] })
  stack.defer(() => app.stop())
  const monitor = monitorSharding(app.context)
  const pool = stack.adopt(sharded({ rules, pools, snapshot: 'per-shard', monitor }), (one) =>
    one.end(),
  )
  await pool.query(`SELECT id AS "${oddText.slice(0, 50)}" FROM orders WHERE id > 1`)
  await assert.rejects(
    pool.query(`UPDATE orders AS "${oddText.slice(0, 50)}" SET id = 7 * random()`),
    {
      code: 'SETTEE_DBPROXY_REFUSED',
    },
  )
  await open(stack, url, '/shards')
  await see('SELECT id', 'UPDATE orders', 'Not started')
  await assertUsable(page, 'shards')
})

test('Key-value store, with keys, a value and a lock, and while it is down', async () => {
  await using stack = new AsyncDisposableStack()
  const address = `127.0.0.1:${await freePort()}`
  const options = { name: longName, dir: createTemporaryFolder(stack) }
  const server = stack.use(await startKvServer({ ...options, members: { [longName]: address } }))
  await server.ready
  const store = stack.use(await connectKv(`raft://${address}`))
  for (const name of 'abcdefghijklmnopqrst') await store.put(`flags/${name}`, 'on')
  await store.put(oddText, `${oddText} ${longName}\nits second line`)
  await store.acquireLock(`lock ${oddText}`, oddText, 3_600_000)
  const { url } = await startControlPlane(stack, createControlPlane(), {
    settings: silent,
    argv: [`--kv.url=raft://${address}`],
  })
  await open(stack, url, '/kv')
  await see('flags/t', 'Fencing token')
  await tabTo(page, /^pay /)
  await page.keyboard.press('Enter')
  await page.locator('pre:focus').getByText('its second line').waitFor()
  await assertUsable(page, 'key-value-store')
  assert.deepEqual(browser.complaints, [])
  await server.close()
  await see('The store cannot be reached')
  await assertUsable(page, 'key-value-store-down')
})
