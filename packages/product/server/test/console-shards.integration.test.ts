/// <reference lib="dom" />
/**
 * Tests how a sharded pool of an application appears in spans, in metrics, and in the console in a
 * real Chromium.
 */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, defineModule, http, type AppContext } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { dynamicSettings } from '@settee/config'
import { sharePostgres } from '@settee/databases/shared'
import { defineRules, monitorSharding } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/postgres'
import { runWithContext, Span, type Tracer } from '@settee/kit'
import { observe } from '@settee/observe/module'
import pg from 'pg'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createControlPlane } from '../src/index.ts'
import {
  assertNoHorizontalScrolling,
  keepScreenshot,
  narrow,
  openTestBrowser,
} from './support/browser.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const server = stack.adopt(await sharePostgres(), (one) => one.stop())
const connect = (database: string) => {
  const { host, port, user, password } = server
  return new pg.Pool({ host, port, user, password, database })
}
const root = stack.adopt(connect('postgres'), (pool) => pool.end())
const pools = { a: connect('console_shards_a'), b: connect('console_shards_b') }
for (const [name, pool] of Object.entries(pools)) {
  await root.query(`CREATE DATABASE console_shards_${name}`)
  await pool.query(
    'CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE notes (id int PRIMARY KEY)',
  )
}
// A move that has copied a quarter of its rows.
for (const [pool, count] of [
  [pools.a, 400],
  [pools.b, 100],
] as const) {
  await pool.query(
    `INSERT INTO notes SELECT generate_series(1, ${count}); SELECT pg_stat_force_next_flush()`,
  )
}
const rules = defineRules({
  name: 'shop',
  shards: ['a', 'b'],
  tables: {
    orders: { key: 'id', type: 'integer', hash: ['a', 'b'] },
    notes: { shard: 'b', from: { shard: 'a' } },
  },
})

const plane = await startControlPlane(stack, createControlPlane())
const folder = createTemporaryFolder(stack)

const spans: string[] = []
const tracer: Tracer = {
  open(kind, name) {
    const attributes = new Map<string, unknown>()
    return Object.assign(new Span('trace', '0.1', {}, kind), {
      set: (key: string, value: unknown) => void attributes.set(key, value),
      end: (error?: unknown) =>
        void spans.push(
          [
            name,
            attributes.get('sharding.route'),
            attributes.get('sharding.shards'),
            error && 'failed',
          ]
            .filter(Boolean)
            .join(' | '),
        ),
    })
  },
}
let ctx!: AppContext
const app = await createApp({ name: 'order' })
  .use(observe)
  .use(dynamicSettings)
  .use(
    defineModule({
      name: 'orders',
      summary: 'Has the pool.',
      create: (own) => ((ctx = own), {}),
    }),
  )
  .use(http({ port: 0 }))
  .start({ argv: ['--url', plane.url, `--config.copy-dir=${folder}`] })
stack.defer(() => app.stop())
const pool = stack.adopt(
  sharded({ rules, pools, snapshot: 'per-shard', monitor: { ...monitorSharding(ctx), tracer } }),
  (one) => one.end(),
)

test('statements are traced and counted by their route, without their values', async () => {
  await runWithContext({ span: new Span('trace', '0') }, async () => {
    // The second statement takes the fast path for a cached route.
    for (const id of [7, 7]) await pool.query('SELECT * FROM orders WHERE id = $1', [id])
    await pool.query('SELECT * FROM orders WHERE id > 4711')
    await assert.rejects(pool.query('UPDATE orders SET id = 4711 * random()'), {
      code: 'SETTEE_DBPROXY_REFUSED',
    })
  })
  await pool.query('SELECT * FROM orders WHERE id = $1', [7])
  assert.deepEqual(
    spans.map((line) => line.replace(/\| [ab]$/, '| one of them')),
    [
      'SELECT * FROM orders WHERE id = ? | one | one of them',
      'SELECT * FROM orders WHERE id = ? | one | one of them',
      'SELECT * FROM orders WHERE id > ? | scatter | a,b',
      'UPDATE orders SET id = ? * random() | refused | failed',
    ],
  )
  const { text } = await ask(listenerAddressOf(app), '/metrics')
  const counts = text.matchAll(/^settee_dbproxy_statements_total\S*route="(\w+)"\S* (\d+)$/gm)
  assert.deepEqual(Object.fromEntries(counts.map(([, route, count]) => [route, Number(count)])), {
    one: 3,
    scatter: 1,
    cross: 0,
    refused: 1,
  })
})

test('the console shows shards, the move, and scattered and refused statements, in both languages', async () => {
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const page = await browser.openPage()
  await page.goto(`${plane.url}/#/shards`)
  const row = (text: string) => page.getByRole('row').filter({ hasText: text })
  await row('SELECT * FROM orders WHERE id > ?').getByText('Cross-shard read').waitFor()
  await row('UPDATE orders SET id = ? * random()').getByText('Refused', { exact: true }).waitFor()
  await row('console_shards_b').getByText('Up', { exact: true }).waitFor()
  await row('notes').getByText('100 of 400').waitFor()
  assert.doesNotMatch(await page.locator('main').innerText(), /id [>=] 4711/)
  await keepScreenshot(page, 'shards-en')

  const phone = await browser.openPage({ locale: 'zh-CN', viewport: narrow, colorScheme: 'dark' })
  await phone.goto(`${plane.url}/#/shards`)
  await phone.getByText('尚未开始').waitFor()
  await assertNoHorizontalScrolling(phone, 'the page of shards')
  await keepScreenshot(phone, 'shards-zh')
  assert.deepEqual(browser.complaints, [])
})
