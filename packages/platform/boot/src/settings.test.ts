import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import * as v from 'valibot'
import { settingsOf, createApp, defineSettings } from './index.ts'

const summary = 'A setting.'
const shop = defineSettings('shop', {
  limit: { type: 'integer', default: 5, summary, schema: v.pipe(v.number(), v.maxValue(100)) },
  prices: { type: 'json', default: [], summary, schema: v.array(v.number()) },
  key: { type: 'secret', default: '', summary, schema: v.picklist(['right']) },
  port: { type: 'port', default: 1, summary, isDynamic: false },
})

async function start(t: TestContext) {
  const running = await createApp({ name: 'stock' })
    .use(shop)
    .start({ argv: ['--shop.limit=6'] })
  t.after(() => running.stop())
  const settings = settingsOf(running.context, shop)
  const notified: string[] = []
  settings.onChange((keys) =>
    notified.push(`${keys.join()}: ${settings.limit} ${settings.prices[0]}`),
  )
  return { ctx: running.context, all: running.context.settings, settings, told: notified }
}

test('values change together, and omitted keys return to their values at the start', async (t) => {
  const { all, settings, told: notified } = await start(t)
  all.apply({ 'shop.limit': '7', 'shop.prices': '[1.5]', 'shop.port': '2', 'other.key': 'x' })
  assert.equal(settings.port, 1)
  all.apply({ 'shop.prices': '[1.5]' })
  all.apply({ 'shop.prices': '[1.5]' })
  assert.deepEqual(notified, ['limit,prices: 7 1.5', 'limit: 6 1.5'])
})

test('one bad value refuses the whole change, and a secret is not quoted', async (t) => {
  const { all, settings, told: notified } = await start(t)
  for (const [key, text, message] of [
    ['shop.limit', 'many', /must be a whole number/],
    ['shop.limit', '101', /shop.limit: must be at most 100, not 101/],
    ['shop.prices', '[', /must be JSON/],
    ['shop.prices', '["a"]', /shop.prices\[0\]/],
    ['shop.key', 'wrong', /^shop.key does not fit its schema$/],
  ] as const) {
    const texts = { 'shop.limit': '7', [key]: text }
    assert.throws(() => all.apply(texts), { message })
    assert.throws(() => all.apply({ 'shop.limit': '8' }, { texts, percent: 1, salt: '' }))
  }
  assert.deepEqual([settings.limit, notified], [6, []])
})

test('a listener that throws reverts the change, for the other listeners too', async (t) => {
  const { all, settings, told: notified } = await start(t)
  const end = settings.onChange(() => assert.notEqual(settings.limit, 7, 'not seven'))
  assert.throws(() => all.apply({ 'shop.limit': '7' }), /not seven/)
  assert.deepEqual(notified, ['limit: 7 undefined', 'limit: 6 undefined'])
  end()
  all.apply({ 'shop.limit': '7' })
  assert.equal(settings.limit, 7)
})

test('a trial selects its share of users, and keeps them when it grows', async (t) => {
  const { all, settings } = await start(t)
  const users = Array.from({ length: 5000 }, (_, i) => `user-${i}`)
  const met = (percent: number, salt: string): string[] => {
    all.apply({}, { texts: { 'shop.limit': '9' }, percent, salt })
    return users.filter((user) => settings.for(user).limit === 9)
  }
  const [few, more, others] = [met(10, '1'), new Set(met(50, '1')), new Set(met(10, '2'))]
  assert.ok(Math.abs(few.length - 500) < 70 && Math.abs(more.size - 2500) < 120)
  assert.ok(few.every((user) => more.has(user)))
  assert.ok(few.filter((user) => others.has(user)).length < 100)
  assert.deepEqual([met(0, '1').length, met(100, '1').length, settings.limit], [0, 5000, 6])
})

test('reading settings that the application does not use is an error', async (t) => {
  const { ctx } = await start(t)
  const other = defineSettings('other', { a: { type: 'string', default: '', summary } })
  assert.throws(() => settingsOf(ctx, other), /add them with \.use/)
})
