import assert from 'node:assert/strict'
import { it } from 'node:test'
import { InternalRecentIds, RecentIds } from './recent-ids.ts'

const numbers = Array.from({ length: 30 }, (_, i) => i)
const knownTo = (recent: RecentIds) => numbers.flatMap((i) => recent.get(`id ${i}`) ?? [])

it('remembers exactly the most recent names, also after a restart with another capacity', () => {
  const recent = new RecentIds(7)
  for (const i of numbers) {
    recent.set(`id ${i}`, i)
    const last = numbers.slice(0, i + 1).slice(-7)
    assert.deepEqual(knownTo(recent), last)
    for (const capacity of [1, 3, 7, 11]) {
      const restored = new RecentIds(capacity)
      restored.restore(recent.save())
      assert.deepEqual(knownTo(restored), last.slice(-capacity))
    }
  }
})

it('a name has the value that was set last', () => {
  const recent = new RecentIds(7)
  recent.set('a', 1)
  recent.set('a', -(2 ** 40))
  assert.equal(recent.get('a'), -(2 ** 40))
})

it('a partial hash match does not count as a known name', () => {
  const [recent, restored] = [new RecentIds(1), new RecentIds(1)]
  recent.set('a', 1)
  const row = Buffer.concat(recent.save())
  row[11]! ^= 1
  restored.restore([row])
  assert.equal(restored.get('a'), undefined)
})

it('keeps a displaced name for ten to eleven minutes, with its exact value', () => {
  const values = [0, -1, 2 ** 31, 2 ** 47 - 1, -(2 ** 40) - 5]
  const valueOf = (i: number) => values[i % values.length]!
  let recent = new InternalRecentIds(7)
  // 1,000 names in each minute, and a restart after every 2,500.
  for (let i = 0; i < 15_000; i++) {
    recent.advance(60 * i)
    recent.set(`id ${i}`, valueOf(i))
    assert.equal(recent.find(`id ${i + 1}`), undefined)
    const oldest = Math.max(i - 10_000, 0)
    assert.equal(recent.find(`id ${oldest}`), valueOf(oldest))
    assert.equal(recent.find(`id ${i - 11_007}`), undefined)
    if (i % 2500 !== 17) continue
    const saved = recent.save()
    recent = new InternalRecentIds(7)
    recent.restore(saved)
  }
  assert.equal(recent.get('id 14992'), undefined)
  assert.equal(recent.countDisplaced(60 * 14_999), 11_000)
  assert.equal(recent.countDisplaced(60 * 25_000), 0)
})

it('finds the newest value of a displaced name, and saves the recent rows last', () => {
  const [recent, withoutAge] = [new InternalRecentIds(2), new InternalRecentIds(2)]
  recent.advance(0)
  for (const [value, name] of ['a', 'a', 'b', 'c', 'd'].entries())
    for (const table of [recent, withoutAge]) table.set(name, value)
  assert.deepEqual([recent.find('a'), withoutAge.find('a')], [1, undefined])
  assert.deepEqual(Buffer.concat(recent.save()).subarray(-40), Buffer.concat(withoutAge.save()))
})
