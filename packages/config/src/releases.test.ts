import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Estate } from './test-estate.ts'

test('several keys reach every instance at once, and one that starts later', async (t) => {
  const estate = await new Estate(t).startPlane()
  const [{ settings }] = [await estate.startStock(), await estate.startStock()]
  const told: unknown[] = []
  settings.onChange((keys) => told.push([keys, settings.hotLimit, settings.sale]))
  const made = await estate.call('set', { values: { 'shop.hotLimit': '3', 'shop.sale': true } })
  assert.deepEqual([made.version, made.instanceCount, made.appliedCount], [1, 2, 2])
  assert.deepEqual(told, [[['hotLimit', 'sale'], 3, true]])
  assert.equal(estate.changes[0]!.after, 'shop.hotLimit=3, shop.sale=true')
  assert.equal((await estate.startStock()).settings.hotLimit, 3)
  assert.equal((await estate.startStock(['--namespace=other'])).settings.hotLimit, 5)
})

test('a report reaches the part of its name, and the answer comes back', async (t) => {
  const estate = await new Estate(t).startPlane([], {
    onReport: (report, { name, ip }) => [report, name, ip],
  })
  let answer: unknown
  await estate.startStock([], { report: () => 7, onAnswer: (one) => (answer = one) })
  await estate.until(() => answer)
  assert.deepEqual(answer, [7, 'stock', '127.0.0.1'])
})
