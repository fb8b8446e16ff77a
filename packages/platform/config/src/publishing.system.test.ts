import assert from 'node:assert/strict'
import { test } from 'node:test'
import { documentsOf } from './module.ts'
import { settingsOf } from '@settee/boot'
import { shop, TestCluster } from '../test/support/test-cluster.ts'

test('several keys reach every instance atomically, including one that starts later', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const [{ settings }] = [await cluster.startStock(), await cluster.startStock()]
  const notifications: unknown[] = []
  settings.onChange((keys) => notifications.push([keys, settings.hotLimit, settings.sale]))
  const made = await cluster.call('set', { values: { 'shop.hotLimit': '3', 'shop.sale': true } })
  assert.deepEqual([made.version, made.instanceCount, made.appliedCount], [1, 2, 2])
  assert.deepEqual(notifications, [[['hotLimit', 'sale'], 3, true]])
  assert.equal(cluster.changes[0]!.after, 'shop.hotLimit=3, shop.sale=true')
  assert.equal((await cluster.startStock()).settings.hotLimit, 3)
  assert.equal((await cluster.startStock(['--namespace=other'])).settings.hotLimit, 5)
})

test('a report reaches the module with the same name, and its response is returned', async (t) => {
  const cluster = await new TestCluster(t).startPlane([], {
    onReport: (report, { name, ip }) => [report, name, ip],
  })
  let answer: unknown
  await cluster.startStock([], { report: () => 7, onAnswer: (one) => (answer = one) })
  await cluster.until(() => answer)
  assert.deepEqual(answer, [7, 'stock', '127.0.0.1'])
})

const wrongValues = [
  [{ 'shop.hotLimit': 'many' }, /shop.hotLimit is "many", but must be a whole number/],
  [{ 'shop.hotLimit': 100 }, /shop.hotLimit.*99/],
  [{ 'shop.rules': [{ count: 'x' }] }, /shop.rules.*count.*number/],
  [{ 'shop.rules': '[{' }, /must be JSON/],
  [{ 'shop.rules': '[{"count":9007199254740993}]' }, /has more digits/],
  [{ 'shop.rules': '[{"count":1,"count":2}]' }, /is given twice/],
  [{ 'shop.hotLimit': '1.000' }, /must be a whole number/],
  [{ 'shop.hotLimt': 1 }, /did you mean "shop.hotLimit"/],
  [{ toString: 1 }, /declares no dynamic setting "toString".*isDynamic/],
] as const

test('one invalid value makes the whole change fail, with or without a running instance', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings, running } = await cluster.startStock()
  await cluster.call('set', { values: { 'shop.hotLimit': 3 } })
  for (const instanceCount of [1, 0]) {
    await cluster.until(async () => (await cluster.call('show')).instanceCount === instanceCount)
    for (const [wrong, message] of wrongValues) {
      await assert.rejects(
        cluster.call('set', { values: { 'shop.sale': true, ...wrong } }),
        message,
      )
    }
    await running.stop()
  }
  assert.deepEqual([settings.hotLimit, settings.sale], [3, false])
  assert.equal((await cluster.call('history')).length, 1)
  await assert.rejects(cluster.call('show', { of: 'stok' }), /did you mean "stock"/)
})

test('a written document keeps the digits of its numbers, and may be longer than 64 KiB', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings } = await cluster.startStock()
  const key = { namespace: 'default', group: 'SETTEE', dataId: 'stock' }
  const content = '{ "shop.motto": 9007199254740993, "shop.hotLimit": 1e1, /* a */ }'
  await documentsOf(cluster.plane.context).write(key, content, { by: 'a' })
  await cluster.until(() => settings.hotLimit === 10)
  assert.equal(settings.motto, '9007199254740993')
  const motto = '支'.repeat(100_000)
  await cluster.call('set', { values: { 'shop.motto': motto, 'shop.sale': 'True' } })
  await cluster.until(() => settings.sale)
  assert.equal(settings.motto, motto)
})

test('a value of 20 MB is refused on every path, and the last valid value stays', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings } = await cluster.startStock()
  const values = { 'shop.motto': 'x'.repeat(20e6) }
  await assert.rejects(cluster.call('set', { values }), /longer than \d+ bytes/)
  for (const group of ['SETTEE', 'OTHER']) {
    const key = { namespace: 'default', group, dataId: 'stock' }
    const writing = documentsOf(cluster.plane.context).write(key, JSON.stringify(values), {
      by: 'a',
    })
    await assert.rejects(writing, { code: 'SETTEE_CONFIG_LIMIT' })
  }
  assert.equal(settings.motto, '')
})

test('a version that all instances refuse is rolled back; one that some refuse is an incident until they apply it', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings } = await cluster.startStock()
  const unsubscribe = settings.onChange(() => assert.ok(!settings.sale, 'no sale today'))
  const values = { 'shop.sale': true }
  await assert.rejects(
    cluster.call('set', { values }),
    /no sale today; the version was rolled back/,
  )
  assert.deepEqual([settings.sale, (await cluster.startStock()).settings.sale], [false, false])
  const made = await cluster.call('set', { values })
  assert.deepEqual([made.appliedCount, made.refusedCount], [1, 1])
  assert.match((await cluster.incidents())[0]!.message, /no sale today/)
  unsubscribe()
  await cluster.until(async () => settings.sale && (await cluster.incidents()).length === 0)
})

test('of two concurrent publishes, one fails with an error that names the other user', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings } = await cluster.startStock()
  const set = (count: number) =>
    cluster.call('set', { values: { 'shop.hotLimit': count }, ifVersion: 0, by: `user ${count}` })
  const ends = await Promise.allSettled([set(0), set(1)])
  assert.equal(ends[settings.hotLimit]!.status, 'fulfilled')
  const { reason } = ends[1 - settings.hotLimit] as PromiseRejectedResult
  assert.match(
    String(reason),
    new RegExp(`version 1 .published by "user ${settings.hotLimit}"., but version 0`),
  )
})

test('history, difference, dry run, replace and revert', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const { settings } = await cluster.startStock(['--shop.hotLimit=7'])
  await cluster.call('set', { values: { 'shop.hotLimit': 3, 'shop.motto': '1.0' } })
  const values = { 'shop.sale': true, 'shop.motto': '1.0' }
  const { changes } = await cluster.call('replace', { values, dryRun: true })
  assert.deepEqual(changes, [
    { key: 'shop.hotLimit', before: '3', after: null },
    { key: 'shop.sale', before: null, after: 'true' },
  ])
  assert.deepEqual([cluster.changes.length, settings.sale], [1, false])
  await cluster.call('replace', { values })
  assert.deepEqual([settings.hotLimit, settings.sale, settings.motto], [7, true, '1.0'])
  assert.deepEqual(await cluster.call('difference'), changes)
  await cluster.call('revert', cluster.changes[0]!.undo!.request)
  assert.deepEqual([settings.hotLimit, settings.sale], [3, false])
  await cluster.call('unset', { keys: ['shop.hotLimit'] })
  assert.equal(settings.hotLimit, 7)
  assert.deepEqual(await cluster.call('difference', { from: 1, to: 3 }), [])
  await assert.rejects(cluster.call('revert', { to: 9 }), /has no version 9/)
  const timeline = await cluster.get<{ message: string }[]>('find?key=stock')
  assert.ok(timeline.some(({ message }) => message === 'version 4 by "ada" was published'))
})

test('publishing the same values again creates no version', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  await cluster.startStock()
  for (const rules of ['[ { "count": 1 } ]', [{ count: 1 }]]) {
    const made = await cluster.call('set', { values: { 'shop.rules': rules, 'shop.payKey': 'k' } })
    assert.equal(made.version, 1)
  }
})

test('the control plane applies its own published settings, also after a restart', async (t) => {
  const cluster = new TestCluster(t)
  await cluster.startPlane(['--data', cluster.dir])
  await cluster.call('set', { of: 'settee', values: { 'shop.sale': true } })
  assert.equal(settingsOf(cluster.plane.context, shop).sale, true)
  await cluster.startPlane(['--data', cluster.dir])
})

test('other documents can hold any text, and a removed one can be restored', async (t) => {
  const cluster = await new TestCluster(t).startPlane()
  const documents = documentsOf(cluster.plane.context)
  const key = { namespace: 'default', group: 'G', dataId: 'stock' }
  const seen: unknown[] = []
  documents.onChange((changed) => seen.push(documents.read(changed)?.content))
  await documents.write(key, 'a: 1', { by: 'java', type: 'yaml' })
  await cluster.call('remove', key)
  assert.deepEqual(await cluster.call('documents'), [])
  await cluster.call('revert', { ...key, to: 1 })
  assert.deepEqual(seen, ['a: 1', undefined, 'a: 1'])
  assert.equal((await cluster.call('document', key)).type, 'yaml')
})

test('a forgotten application stays off the list after a restart, until an instance starts', async (t) => {
  const cluster = new TestCluster(t)
  await cluster.startPlane(['--data', cluster.dir])
  const isListed = async () =>
    (await cluster.call('applications')).some(({ application }) => application === 'stock')
  const stop = async ({ running }: Awaited<ReturnType<TestCluster['startStock']>>) => {
    await running.stop()
    await cluster.until(async () => (await cluster.call('show')).instanceCount === 0)
  }
  const stock = await cluster.startStock()
  await assert.rejects(cluster.call('forget', { force: true }), /has running instances \(1\)/)
  await stop(stock)
  await cluster.call('forget')
  assert.equal(cluster.changes[0]!.message, 'forgot the application "stock"')
  await cluster.startPlane(['--data', cluster.dir])
  assert.equal(await isListed(), false)
  await stop(await cluster.startStock())
  assert.equal(await isListed(), true)

  await cluster.call('set', { values: { 'shop.payKey': 'k' } })
  await assert.rejects(cluster.call('forget'), /has published values \(1\).*--force/)
  assert.equal((await cluster.call('forget', { dryRun: true })).changes.length, 1)
  assert.equal(await isListed(), true)
  await cluster.call('forget', { force: true })
  assert.equal(cluster.changes[0]!.before, 'shop.payKey=(secret)')
  assert.equal(await isListed(), false)
  await cluster.call('revert', { to: 1 })
  assert.equal(await isListed(), true)
  assert.equal((await cluster.startStock()).settings.payKey.reveal(), 'k')
})
