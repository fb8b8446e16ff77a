import assert from 'node:assert/strict'
import { it } from 'node:test'
import { emptyLayout, growTable } from '../../core/partitions/layout.ts'
import { partitionOfId } from '../../protocol/partition-map.ts'
import { StickyIds } from './sticky-ids.ts'

const map = {
  count: 3,
  lastEarlyToken: 0,
  slots: growTable(emptyLayout, 3),
  spread: new Set(['mail']),
}

it('generated ids are distinct, and go to each partition in turn', () => {
  const sticky = new StickyIds(0)
  let count = 0
  const ids = Array.from({ length: 256 }, () => sticky.pick(map, 'mail', () => `id-${count++}`))
  assert.equal(new Set(ids).size, ids.length)
  assert.deepEqual(
    ids.map((id) => partitionOfId(map, 'mail', id)),
    ids.map((_, i) => Math.floor(i / 64) % 3),
  )
})

it('an id is found for a job that is not spread, and for a partition without slots', () => {
  let count = 0
  const generate = () => `id-${count++}`
  assert.equal(new StickyIds(64).pick(map, 'report', generate), 'id-0')
  assert.match(new StickyIds(192).pick({ ...map, count: 4 }, 'mail', generate), /^id-\d+$/)
})
