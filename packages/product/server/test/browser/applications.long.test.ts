/// <reference lib="dom" />
/** Tests the application pages in a real Chromium. `--keep-screenshots` saves screenshots. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { Locator, Page } from 'playwright-core'
import { ApplicationFixture, foreignName } from '../support/applications.ts'
import { assertNoHorizontalScrolling, keepScreenshot, narrow } from '../support/browser.ts'
import { openTestBrowser, type TestBrowser } from '../support/browser.ts'
import { call } from '../support/nodes.ts'

const fixture = new ApplicationFixture()
const warmUp = Promise.withResolvers<void>()
let browser: TestBrowser
let page: Page
let newInstance: ReturnType<typeof fixture.startStock>
let stock: Awaited<ReturnType<typeof fixture.startOrder>>

before(async () => {
  await fixture.startPlane()
  browser = await openTestBrowser()
  await fixture.startStock('1.4.0', undefined, ['--zone=east'])
  newInstance = fixture.startStock('1.5.0', () => warmUp.promise, ['--labels=canary=yes'])
  ;[stock] = await Promise.all([
    fixture.startOrder(),
    fixture.startMailer(),
    fixture.registerForeignProvider(),
  ])
  await Promise.allSettled([1, 1, 1, 0].map((count) => stock.deduct(count)))
  page = await browser.openPage()
})

after(async () => {
  await browser.close()
  warmUp.resolve()
  await newInstance
  await fixture[Symbol.asyncDispose]()
})

const panel = (name: string, on: Page = page): Locator =>
  on.getByRole('region', { name, exact: true })
const sees = (within: Locator, text: string | RegExp) => within.getByText(text).first().waitFor()
const open = (path: string, on: Page = page) => on.goto(`${fixture.urls}/#${path}`)

async function confirm(): Promise<void> {
  await page.getByLabel('Your name').fill('ada')
  await page.getByLabel('Reason').fill('disk swap')
  await page.locator('dialog [type=submit]').click()
}

/** The number of expected complaints, which the first test causes. */
let complaintCount = 0

test('a panel whose module cannot be read says so, and the other panels still work', async () => {
  // A new leader is in this state until it has read the queue's log.
  const queue = fixture.plane.context.modules.find(({ module }) => module.name === 'mq')!
  const other = await browser.openPage()
  queue.leaderProxy = { start: async () => {}, stop: async () => {}, listeners: [] }
  try {
    await open('/applications/stock', other)
    await sees(panel('Consumers', other), 'This could not be loaded')
    await sees(panel('Jobs', other), 'recount')
    await keepScreenshot(other, 'application-unreadable')
  } finally {
    queue.leaderProxy = undefined
  }
  await sees(panel('Consumers', other), 'orders → reservations')

  // A panel that has loaded keeps its data, below a notice.
  const notice = panel('Consumers', other).getByRole('alert')
  queue.leaderProxy = { start: async () => {}, stop: async () => {}, listeners: [] }
  try {
    await sees(notice, 'This may be out of date')
    await sees(panel('Consumers', other), 'orders → reservations')
  } finally {
    queue.leaderProxy = undefined
  }
  await notice.waitFor({ state: 'detached' })
  await other.close()
  assert.deepEqual(
    browser.complaints.filter((one) => !one.includes('status of 503')),
    [],
  )
  complaintCount = browser.complaints.length
})

test('the page of an application shows a deployment, and what each section knows', async () => {
  const incident = {
    id: 'a',
    kind: 'late',
    message: 'the price feed is late',
    values: {},
    page: '',
  }
  fixture.incidents.push({ ...incident, since: Date.now() })
  await call(fixture.plane, 'POST /config/applications/stock/set', { values: { 'shop.limit': 3 } })
  await open('/')
  await page.getByRole('link', { name: 'Applications' }).first().click()
  await sees(page.getByRole('table'), '1 not ready')
  await keepScreenshot(page, 'applications')
  await page.getByRole('link', { name: 'stock', exact: true }).click()
  for (const [name, text] of [
    ['Versions', '1.5.0'],
    ['Instances', /warm-cache/],
    ['Instances', 'canary=yes'],
    ['Traffic', '25 % failed'],
    ['Contracts', 'shop.Stock:1.0@DEFAULT'],
    ['Consumers', 'orders → reservations'],
    ['Jobs', 'recount'],
    ['Sagas', /restock/],
    ['Rate limits', /deduct/],
    ['Rate limits', 'Calls per second on all instances, over the last ten seconds.'],
    ['Settings', 'shop.limit'],
    ['Recent changes', 'shop.limit=3'],
  ] as const)
    await sees(panel(name), text)
  // Four calls in 15 minutes would be 0.3/min, but the control plane has counted for less time.
  assert.doesNotMatch(await panel('Traffic').innerText(), /\(last 15 min\)|\b0\.3\/min/)
  await sees(panel('Traffic'), /^Calls \(last \d/)
  await sees(page.locator('main'), /reports on 2 instances: the price feed is late/)
  await keepScreenshot(page, 'application-deploying')
  await panel('Traffic').getByRole('link', { name: '25 % failed' }).click()
  await page.locator('a[aria-current]', { hasText: 'Failed' }).waitFor()
  await open('/incidents')
  await page.getByRole('listitem').filter({ hasText: 'price feed' }).getByRole('link').click()
  await page.getByRole('heading', { name: 'stock', level: 1 }).waitFor()
})

test('draining the last provider needs a confirmation, and can be undone on the page of the service', async () => {
  await open('/applications/stock')
  await panel('Contracts').getByRole('button', { name: 'Drain' }).click()
  await sees(page.getByRole('dialog'), /last provider of shop.Stock/)
  await keepScreenshot(page, 'application-drain')
  await page.getByLabel('Your name').fill('Ada')
  await page.getByLabel('Reason').fill('disk swap')
  assert.ok(await page.locator('dialog [type=submit]').isDisabled())
  await page.getByLabel('Drain it anyway').check()
  await confirm()
  await sees(panel('Instances'), 'Drained')
  await sees(panel('Recent changes'), 'disk swap')
  await panel('Contracts')
    .getByRole('link', { name: /shop.Stock/ })
    .click()
  await sees(page.locator('main'), /providers of the service .* are drained/)
  await sees(panel('Traffic'), 'deduct')
  await sees(panel('Endpoints'), 'Bolt')
  assert.equal(await page.getByText('p=1', { exact: true }).isVisible(), false)
  await keepScreenshot(page, 'service-drained')
  await page.getByRole('button', { name: 'Undrain' }).click()
  await confirm()
  await page.getByRole('button', { name: 'Drain', exact: true }).waitFor()
  assert.equal(await stock.deduct(1), '1.4.0')
  await panel('Endpoints').getByRole('link', { name: 'stock' }).click()
  await page.getByRole('heading', { name: 'stock', level: 1 }).waitFor()
})

test('an operator adds a static instance, sets its weight and pauses the pushes', async () => {
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click()
  await open('/services')
  await press('Add a static instance')
  await page.getByLabel('Service', { exact: true }).fill('shop.Stock:1.0@DEFAULT')
  await page.getByLabel('Address', { exact: true }).fill(new URL(fixture.urls).host)
  await page.getByText('More fields').click()
  await page.getByRole('dialog').getByLabel('Namespace').fill('test')
  await confirm()
  await sees(panel('Static instances'), /^healthy/)
  await press('Pause pushes')
  await confirm()
  await sees(page.locator('main'), /has paused the registry's pushes/)
  await press('Resume pushes')
  await confirm()
  await panel('Static instances')
    .getByRole('link', { name: /test\/DEFAULT_GROUP/ })
    .click()
  await press('Set weight')
  await page.getByLabel('Weight', { exact: true }).fill('30')
  await confirm()
  await sees(panel('Endpoints'), 'weight set to 30')
  await page.getByRole('link', { name: 'shop.Stock:1.0@DEFAULT', exact: true }).click()
  await sees(panel('Subscribers'), 'Settee')
})

test('the waterfall marks the slowest step of the chosen instance', async () => {
  warmUp.resolve()
  await open('/applications/stock')
  const startup = panel('Start-up')
  await sees(startup.locator('[data-slowest]'), /warm-cache/)
  await keepScreenshot(page, 'application')
  await startup.getByRole('combobox').selectOption({ index: 1 })
  await startup.locator('[data-slowest]', { hasText: 'warm-cache' }).waitFor({ state: 'detached' })
  await startup.getByLabel('Show all steps').check()
  await sees(startup, 'feed')
  await keepScreenshot(page, 'application-all-steps')
})

test('an application with only a foreign provider, only consumers or nothing has a page', async () => {
  await open('/applications')
  await page.getByRole('link', { name: /账户/ }).click()
  await page.getByRole('heading', { name: foreignName, level: 1 }).waitFor()
  await sees(panel('Instances'), 'Registered')
  await sees(panel('Contracts'), 'shop.Account:1.0@DEFAULT')
  await sees(panel('Settings'), /has ever asked/)
  await keepScreenshot(page, 'application-foreign')
  await open('/applications/mailer')
  await sees(panel('Consumers'), 'orders → mailer')
  await open('/applications/retired')
  await sees(panel('Instances'), /No instance receives settings/)
  await sees(panel('Jobs'), 'no jobs')
})

test('the pages fit a phone, in Chinese', async () => {
  const phone = await browser.openPage({ viewport: narrow, locale: 'zh-CN' })
  for (const [name, path, text] of [
    ['application', '/applications/stock', '最慢'],
    ['applications', '/applications', '个就绪'],
    ['service', '/services/shop.Stock:1.0@DEFAULT', '序列化'],
  ] as const) {
    await open(path, phone)
    await sees(phone.locator('main'), text)
    await phone.locator('[aria-busy]').first().waitFor({ state: 'detached' })
    await assertNoHorizontalScrolling(phone, path)
    await keepScreenshot(phone, `${name}-narrow`)
  }
  await phone.close()
  assert.deepEqual(browser.complaints.slice(complaintCount), [])
})
