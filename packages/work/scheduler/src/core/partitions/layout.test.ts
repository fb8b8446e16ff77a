import assert from 'node:assert/strict'
import { it } from 'node:test'
import { slotCount, slotOf } from '../../protocol/partition-map.ts'
import { earlierOwnersOf, emptyLayout, growTable, ownerOf, type Layout } from './layout.ts'

function grow(layout: Layout, count: number): Layout {
  return { ...layout, tables: [...layout.tables, growTable(layout, count)] }
}

it('a growth gives each partition its share, and moves slots only to new partitions', () => {
  for (const counts of [[2, 3, 4, 5, 6, 7], [6, 7, 12], [64], [3, 63, 64]]) {
    let [layout, oldCount] = [emptyLayout, 1]
    for (const count of counts) {
      const [before, after] = [layout.tables.at(-1), growTable(layout, count)]
      assert.ok(after.every((owner, slot) => owner === (before?.[slot] ?? 0) || owner >= oldCount))
      const sizes = Array.from(Map.groupBy(after, (owner) => owner).values(), (one) => one.length)
      assert.equal(sizes.length, count)
      assert.equal(Math.min(...sizes), Math.floor(slotCount / count))
      // The remainder of the division stays with the old partitions.
      assert.ok(Math.max(...sizes) <= slotCount / count + (count - 1) / oldCount + 1)
      layout = grow(layout, count)
      oldCount = count
    }
  }
})

it('an id may be in each partition that has owned its slot, unless its family was never spread', () => {
  const name = 'mail/1'
  const tables = [1, 1, 3].map((owner) =>
    Array.from({ length: slotCount }, () => 0).with(slotOf(name), owner),
  )
  const place = (...flags: boolean[]): [number, number[]] => {
    const families = flags.map((isGathered) => ({ name: 'mail', isGathered, since: 1 }))
    const layout = { ...emptyLayout, tables, families }
    return [ownerOf(layout, 'mail', name), earlierOwnersOf(layout, 'mail', name)]
  }
  assert.deepEqual(place(), [0, []])
  assert.deepEqual(place(false), [3, [1, 0]])
  assert.deepEqual(place(true), [0, [3, 1]])
})
