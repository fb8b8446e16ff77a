/// <reference lib="dom" />
/**
 * The trace pages in a real Chromium, against a control plane that has received real OTLP: a trace
 * of 2,000 spans, a malicious one, and one that belongs to a transaction. With `--keep-screenshots`
 * the tests save screenshots, like `console.integration.test.ts`.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Page } from 'playwright-core'
import type { Trace, TraceSpan } from '@settee/observe/internal/api'
import { makeBigTrace, makeHostileTrace } from '@settee/test-support/traces'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner } from '@settee/test-support/owner'
import { createControlPlane } from '../../src/index.ts'
import {
  assertPagesFit,
  keepScreenshot,
  openTestBrowser,
  tabTo,
  wide,
  type TestBrowser,
} from '../support/browser.ts'

const owner = createFileOwner()
const bigId = 'b'.repeat(32)
const hostileId = 'c'.repeat(32)
const kinds = ['', 'internal', 'server', 'client', 'producer', 'consumer']

/** Encodes the spans as an OpenTelemetry SDK does, with one resource for each service. */
function toOtlp({ spans }: Pick<Trace, 'spans'>, traceId: string): object {
  const nanos = (ms: number): string => `${Math.round(ms * 1000)}000`
  const textOf = (key: string, value: unknown): object => ({
    key,
    value: { stringValue: String(value) },
  })
  const spanOf = (span: TraceSpan): object => ({
    traceId,
    spanId: Buffer.from(span.id.padStart(16, '0')).toString('hex').slice(-16),
    parentSpanId:
      span.parentId === ''
        ? ''
        : Buffer.from(span.parentId.padStart(16, '0')).toString('hex').slice(-16),
    name: span.name,
    kind: kinds.indexOf(span.kind),
    startTimeUnixNano: nanos(span.startedAt),
    endTimeUnixNano: nanos(span.startedAt + span.durationMs),
    attributes: Object.entries(span.attributes).map(([key, value]) => textOf(key, value)),
    ...(span.error !== '' && { status: { code: 2, message: span.error } }),
  })
  const byService = Map.groupBy(spans, ({ service }) => service)
  return {
    resourceSpans: Array.from(byService, ([service, some]) => ({
      resource: { attributes: [textOf('service.name', service)] },
      scopeSpans: [{ spans: some.map(spanOf) }],
    })),
  }
}

describe('the trace pages in Chromium', () => {
  let browser: TestBrowser
  let page: Page
  let controlPlane: RunningApp

  const addressOf = (part: string): string =>
    controlPlane.listeners.find(({ name }) => name === part)!.address

  async function open(address: string): Promise<void> {
    await page.goto(`${addressOf('http')}/#${address}`)
    await page.locator('.live[data-phase=live]').waitFor()
    await page.waitForFunction(() => document.querySelector('main [aria-busy]') === null)
  }

  async function send(trace: Pick<Trace, 'spans'>, traceId: string): Promise<void> {
    const answer = await fetch(`${addressOf('observe')}/v1/traces`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(toOtlp(trace, traceId)),
    })
    assert.equal(answer.status, 200, await answer.text())
  }

  before(async () => {
    controlPlane = await startControlPlane(owner, createControlPlane())
    browser = await openTestBrowser()
    page = await browser.openPage()
  })

  after(async () => {
    await browser?.close()
  })

  test('without any trace the page explains how to send traces', async () => {
    await open('/traces')
    await page.getByText('No traces yet').waitFor()
    await page.getByText(`OTEL_EXPORTER_OTLP_ENDPOINT=${addressOf('observe')}`).waitFor()
    await keepScreenshot(page, 'empty-traces')
  })

  test('traces appear live, and are found by xid, key or attribute', async () => {
    const now = Date.now()
    await send(makeBigTrace(2000, now - 5000), bigId)
    await send(makeHostileTrace(now - 9000), hostileId)
    const rows = page.locator('tbody tr')
    await rows.filter({ hasText: 'settle orders' }).waitFor()
    await page.getByPlaceholder('Trace id, xid, key or name=value').fill('order-8')
    await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 1)
    await page.getByPlaceholder('Trace id, xid, key or name=value').fill('no such key')
    await page.getByText('No matching traces').waitFor()
    await page.getByRole('link', { name: 'Show all' }).click()
    await rows.nth(1).waitFor()
  })

  test("the list shows the error, and a custom time range is in the user's time zone", async () => {
    const shanghai = await browser.openPage({ timezoneId: 'Asia/Shanghai' })
    const startedAt = Math.floor(Date.now() / 1000) * 1000 - 7_200_000
    const span = {
      id: 'o',
      parentId: '',
      service: 'account',
      name: 'refund',
      durationMs: 1,
      startedAt,
    }
    const attributes = { 'business.key': 'order-99' }
    await send(
      { spans: [{ ...span, kind: 'internal', error: 'card expired', attributes }] },
      'a'.repeat(32),
    )
    await shanghai.goto(`${addressOf('http')}/#/traces`)
    const row = shanghai.locator('tbody tr', { hasText: /refund.*card expired.*order-99/ })
    await row.waitFor()
    await shanghai.getByRole('link', { name: '1 h', exact: true }).click()
    await row.waitFor({ state: 'detached' })
    await shanghai.getByRole('button', { name: 'Custom' }).click()
    const local = (at: number) => new Date(at + 8 * 3_600_000).toISOString().slice(0, 16)
    await shanghai.getByLabel('From').fill(local(startedAt))
    await shanghai.getByLabel('To', { exact: true }).fill(local(startedAt + 60_000))
    await shanghai.getByRole('button', { name: 'Apply' }).click()
    await shanghai.reload()
    await row.waitFor()
    assert.equal(await shanghai.locator('tbody tr').count(), 1)
    await shanghai.context().close()
  })

  test('2,000 spans are folded into a few rows, and each failure can be reached by keyboard', async () => {
    await open(`/traces/${bigId}`)
    await page.getByRole('treeitem', { name: /^399 × settle order/ }).waitFor()
    assert.ok((await page.getByRole('treeitem').count()) < 12)
    await keepScreenshot(page, 'trace-big')
    await tabTo(page, 'Next failure')
    await page.keyboard.press('Enter')
    const details = page.getByRole('complementary')
    await details.getByText('account refused: not enough money').waitFor()
    await page.waitForFunction(() => location.hash.includes('span='))
    await page.reload()
    // The URL opens the selected span.
    await details.getByText('account refused: not enough money').waitFor()
    await tabTo(page, 'Waterfall')
    // The left arrow collapses an open row, and then moves to its parent; this is done twice.
    for (let i = 0; i < 4; i++) await page.keyboard.press('ArrowLeft')
    await details.getByRole('link', { name: 'View transaction' }).waitFor()
    await page.keyboard.press('End')
    await details.getByRole('heading', { name: 'send summary' }).waitFor()
  })

  test('any content of an attribute is shown as text', async () => {
    await open(`/traces/${hostileId}`)
    await page.getByRole('treeitem', { name: /^<img/ }).click()
    const attributes = page.locator('.attributes')
    await attributes.getByText('<script>alert(1)</script>').waitFor()
    await attributes.getByText(String.raw`invoice\u{202e}fdp.exe`).waitFor()
    await attributes.getByText('polluted').waitFor()
    assert.ok(!(await page.title()).startsWith('taken'))
    await keepScreenshot(page, 'trace-hostile')
  })

  test('spans inside a collapsed row appear on the critical path, in the search and in the download', async () => {
    await open(`/traces/${bigId}`)
    await page
      .getByRole('treeitem', { name: /^399 ×/ })
      .locator('.span-path')
      .first()
      .waitFor()
    await page.getByLabel('Find in this trace').fill('=Order-333')
    await page.keyboard.press('Enter')
    await page.getByRole('complementary').getByText('order-333').waitFor()
    await page.waitForFunction(() => location.hash.includes('span='))
    const downloaded = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download JSON' }).click()
    assert.equal((await downloaded).suggestedFilename(), `${bigId}.json`)
  })

  test('the map links to a service, and the service to an example trace', async () => {
    await open('/map')
    await keepScreenshot(page, 'map')
    await page.locator('.map-node', { hasText: 'account' }).click()
    await page.getByRole('heading', { name: 'Methods' }).waitFor()
    await keepScreenshot(page, 'map-service')
    await page.getByTitle('Show one of the slowest').first().click()
    await page.getByRole('heading', { name: 'settle orders' }).waitFor()
  })

  test('the statements of all services link to an example trace, with the changes made just before it', async () => {
    const change = { by: 'Ada', why: 'too loud', module: 'config', method: 'set', request: {} }
    const end = { message: 'set log.level', before: 'info', after: 'warn', undo: null }
    await controlPlane.context.changes.record({ ...change, message: end.message }, async () => ({
      result: null,
      end,
    }))
    const attributes = { 'tx.lock': 'stock:7', 'tx.lock.holder': 'x:1:2' }
    const wait = { id: 'w', parentId: '', service: 'stock', name: 'lock wait stock', attributes }
    const time = { startedAt: Date.now(), durationMs: 1000 }
    await send({ spans: [{ ...wait, ...time, kind: 'internal', error: '' }] }, 'd'.repeat(32))
    await open('/statements')
    await page.getByRole('heading', { name: 'Statements', exact: true }).waitFor()
    await page
      .locator('.panel', { hasText: wait.name })
      .getByTitle('Show one of the slowest')
      .click()
    await page.getByText('too loud').waitFor()
    await open('/find?key=stock:7')
    await page.getByText('Waited 1000 ms for the lock on row stock:7').waitFor()
    await page.locator('.search-timeline').getByRole('link', { name: 'stock', exact: true }).click()
    await page.getByRole('link', { name: 'View lock holder' }).waitFor()
    const ofHolder = await fetch(`${addressOf('http')}/api/v1/observe/traces?key=x:1:2`)
    assert.deepEqual(await ofHolder.json(), [])
  })

  test('a wide map fits the page, and only frequent failures are red, there and in the headline', async () => {
    const names = ['gate', 'cart', 'price', 'tax', 'ledger', 'audit']
    const call = { name: 'call', startedAt: Date.now(), durationMs: 5, error: '', attributes: {} }
    const spans = names.flatMap((service, i): TraceSpan[] => [
      { ...call, id: `s${i}`, parentId: i === 0 ? '' : `c${i - 1}`, service, kind: 'server' },
      { ...call, id: `c${i}`, parentId: `s${i}`, service, kind: 'client' },
    ])
    const served = (service: string, count: number): TraceSpan[] =>
      Array.from({ length: count }, (_, i) => ({
        ...call,
        id: `${service}${i}`,
        parentId: 's0',
        service,
        kind: 'server',
        error: i === 0 ? 'down' : '',
      }))
    await send({ spans: [...spans, ...served('tax', 1100), ...served('cart', 2)] }, 'e'.repeat(32))
    await open('/map')
    await page.locator('.map-node[data-tone=calm]', { hasText: '< 0.1 % failed' }).waitFor()
    await page.locator('.map-node[data-tone=bad]', { hasText: '33 % failed' }).waitFor()
    await keepScreenshot(page, 'map-wide')
    assert.ok(
      await page.locator('.map-frame').evaluate((one) => one.scrollWidth <= one.clientWidth),
    )
    await open('/')
    await page.locator('.health[data-level=failed]', { hasText: 'cart (33 % failed)' }).waitFor()
    assert.doesNotMatch(await page.locator('.health').innerText(), /tax/)
  })

  test('nothing scrolls sideways, at any width, in either language, light and dark', async () => {
    const pages = {
      traces: '/traces',
      trace: `/traces/${bigId}`,
      hostile: `/traces/${hostileId}`,
      map: '/map',
      statements: '/statements',
      service: '/map/account',
      unknown: '/map/nobody',
    }
    await assertPagesFit(page, pages, open)
    await page.setViewportSize(wide)
  })

  test('no policy was violated, no error was logged, and no request left this machine', () => {
    assert.deepEqual(browser.complaints, [])
  })
})
