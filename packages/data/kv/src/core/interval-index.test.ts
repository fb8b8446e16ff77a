import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { IntervalIndex, type Indexed } from './interval-index.ts'

const keyOf = (at: number) => String(at).padStart(6, '0')

test('it finds what a search of all intervals finds, while it grows and shrinks', () => {
  const random = createSeededRandom(1)
  const pick = (count: number) => Math.floor(random.float() * count)
  const index = new IntervalIndex<Indexed>()
  const all: Indexed[] = []
  function check(): void {
    const [key, found] = [keyOf(pick(2000)), [] as Indexed[]]
    index.find(key, found)
    assert.deepEqual(
      found.map(({ serial }) => serial).toSorted((a, b) => a - b),
      all
        .filter(({ interval }) => interval.start <= key && key < interval.end)
        .map(({ serial }) => serial),
    )
  }
  for (let serial = 0; serial < 6000 || all.length > 0; serial++) {
    if (serial < 6000) {
      const start = pick(2000)
      const end = start + pick(pick(100) === 0 ? 1000 : 5) - 1
      all.push({ interval: { start: keyOf(start), end: keyOf(end) }, serial })
      index.add(all.at(-1)!)
    }
    if (serial >= 6000 || pick(5) === 0) {
      const [value] = all.splice(pick(all.length), 1)
      for (let count = 0; count < 2; count++) index.delete(value!)
    }
    if (serial % 20 === 0) check()
  }
  assert.ok(index.isEmpty)
})

test('a search among 100,000 keys, prefixes and ranges makes fewer than 30 comparisons', () => {
  const index = new IntervalIndex<Indexed>()
  for (let serial = 0; serial < 100_000; serial++) {
    const start = `${keyOf(serial)}a`
    const end = [`${start}\0`, `${start}\xFF`, `${keyOf(serial)}m`][serial % 3]!
    index.add({ interval: { start, end }, serial })
  }
  for (let at = 0; at < 100_000; at += 997) {
    let count = 0
    const found: Indexed[] = []
    // Each comparison converts this key to its text.
    index.find({ valueOf: () => (count++, `${keyOf(at)}x`) } as never, found)
    assert.ok(count > 0 && count < 30 && found.length === 0, `${count} comparisons`)
  }
})
