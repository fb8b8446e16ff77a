/// <reference lib="dom" />
/**
 * Opens every page of the console in a real Chromium, with long and odd names, on a laptop and on a
 * phone, and in both colour schemes. `--keep-screenshots` saves a picture of each. The sections that
 * are empty here get their data in `console-services.long.test.ts` and `console-nodes.long.test.ts`.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { guard } from '@settee/guard/internal/module'
import { sidecarModule } from '@settee/mesh/internal/module'
import { createRegistryClient } from '@settee/registry'
import { startControlPlane, type TestControlPlane } from '@settee/test-support/control-plane'
import type { Page } from 'playwright-core'
import { createControlPlane } from '../src/index.ts'
import { findProblems, openConsole } from './support/accessibility.ts'
import { openTestBrowser, type TestBrowser } from './support/browser.ts'
import { addOddWork, longName, oddText } from './support/odd-names.ts'

const traceId = '0ad1348f1403169275002100356696ab'
const odd = encodeURIComponent(oddText)

/** Each page's address, and a text that it shows once its data is complete. */
const pages: Record<string, readonly [address: string, text: string]> = {
  jobs: ['/jobs', 'gnp'],
  job: [`/jobs/${longName}`, 'gnp'],
  group: [`/topics/${longName}/groups/${longName}`, 'the bank has refused'],
  topics: ['/topics', longName],
  topic: [`/topics/${longName}`, 'gnp'],
  message: [`/topics/${longName}/messages/@0`, 'gnp'],
  overview: ['/', 'gnp'],
  incidents: ['/incidents', 'gnp'],
  applications: ['/applications', longName],
  application: [`/applications/${longName}`, longName],
  transactions: ['/transactions', 'gnp'],
  transaction: ['/transactions/XID', 'gnp'],
  orphans: ['/orphans', 'No changes'],
  sagas: ['/sagas', 'gnp'],
  definition: [`/sagas/${longName}`, 'gnp'],
  saga: [`/sagas/${longName}/${odd}`, 'is waiting'],
  workflows: ['/workflows', 'gnp'],
  workflow: [`/workflows/${longName}/${odd}`, 'is waiting'],
  services: ['/services', longName],
  service: [`/services/${longName}${longName}`, '127.0.0.1:12200'],
  traces: ['/traces', 'gnp'],
  trace: [`/traces/${traceId}`, 'gnp'],
  statements: ['/statements', 'Service map'],
  map: ['/map', 'longm'],
  calls: [`/map/${longName}`, 'longm'],
  limits: ['/guard', longName],
  limit: [`/guard/${longName}/${longName}`, longName],
  sidecars: ['/mesh', longName],
  sidecar: [`/mesh/${longName}`, longName],
  runtimes: ['/runtime', 'No runtime'],
  gateways: ['/gateways', 'No gateway'],
  state: ['/state', 'gnp'],
  shards: ['/shards', 'Shards'],
  kv: ['/kv', 'No key-value store'],
  settings: ['/config', longName],
  'own-settings': [`/config/${longName}?namespace=staging`, 'gnp'],
  alerts: ['/alerts', 'open-incident'],
  access: ['/access', 'Access'],
  nodes: ['/nodes', 'Nodes'],
  changes: ['/changes', 'gnp'],
  find: [`/find?key=${odd}`, 'Saga: Waiting'],
  missing: [`/${odd}`, 'There is no page'],
}

async function post(url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  assert.ok(response.ok, await response.text())
}

async function addTraffic(stack: AsyncDisposableStack, plane: TestControlPlane): Promise<void> {
  const registry = createRegistryClient({
    application: longName,
    address: plane.addressOf('registry'),
  })
  stack.defer(() => registry.close())
  registry.publish(longName + longName, `127.0.0.1:12200?app_name=${longName}`)
  const document = 'listeners: {web: {address: 0, routes: [{path: /a, to: a}]}}\nupstreams: {a: 1}'
  const sidecar = await createApp({ name: longName })
    .use([sidecarModule({ hasControlPlane: true }), guard, dynamicSettings])
    .start({ argv: ['--url', plane.url, '--mesh.document', document] })
  stack.defer(() => sidecar.stop())
  stack.use(setInterval(() => void sidecar.context.guard(longName, () => {}).catch(() => {}), 1000))
  const endsAt = BigInt(Date.now()) * 1_000_000n
  const span = {
    traceId,
    spanId: '00f067aa0ba902b7',
    name: oddText,
    kind: 2,
    startTimeUnixNano: String(endsAt - 50_000_000n),
    endTimeUnixNano: String(endsAt),
    status: { code: 2, message: oddText },
  }
  const resource = { attributes: [{ key: 'service.name', value: { stringValue: longName } }] }
  const collector = plane.addressOf('observe').replace(/^(http:\/\/)?/, 'http://')
  await post(`${collector}/v1/traces`, {
    resourceSpans: [{ resource, scopeSpans: [{ spans: [span] }] }],
  })
  await post(`${plane.url}/api/v1/alerts/quiets`, {
    match: 'calls-slow',
    until: '1h',
    by: oddText,
    why: oddText,
  })
}

const stack = new AsyncDisposableStack()
let url: string
let xid: string
let browser: TestBrowser
let page: Page

before(async () => {
  const plane = await startControlPlane(stack, createControlPlane())
  url = plane.url
  xid = await addOddWork(stack, plane)
  await addTraffic(stack, plane)
  browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  page = await browser.openPage()
})
after(() => stack.disposeAsync())

for (const [name, [address, text]] of Object.entries(pages)) {
  test(`the page "${name}" is accessible, fits, and draws no direction mark`, async () => {
    await openConsole(page, url, address.replace('XID', xid))
    await page.locator('main').getByText(text).filter({ visible: true }).first().waitFor()
    assert.deepEqual(await findProblems(page, name), [])
  })
}

test('so do the page "firing" and its dialog', async () => {
  await openConsole(page, url, `/jobs/${longName}`)
  await page.getByRole('link', { name: /^#/ }).click()
  const retry = page.getByRole('button', { name: 'Retry', exact: true })
  await retry.waitFor()
  const problems = await findProblems(page, 'firing')
  await retry.click()
  assert.deepEqual([...problems, ...(await findProblems(page, 'dialog'))], [])
})

test('the change log names the status of a saga and of a workflow by its label', async () => {
  const action = { by: 'ada', why: 'labels' }
  await post(`${url}/api/v1/saga/sagas/${longName}/${odd}/compensate`, action)
  await post(`${url}/api/v1/workflow/workflows/${longName}/${odd}/cancel`, action)
  await openConsole(page, url, '/changes')
  await page.locator('del').getByText('Waiting', { exact: true }).nth(1).waitFor()
})

test('no error was logged', () => {
  assert.deepEqual(browser.complaints, [])
})
