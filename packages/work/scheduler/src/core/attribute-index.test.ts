import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hash53 } from '@settee/kit/internal'
import { AttributeIndex } from './attribute-index.ts'

it('finds the same ids as a scan while its pages split and merge', () => {
  const index = new AttributeIndex()
  const sets = [new Set<number>(), new Set<number>(), new Set<number>()]
  for (let i = 1; i <= 30_000; i++) {
    const [term, id] = [hash53(`term ${i}`) % 3, 1 + (hash53(`id ${i}`) % 1500)]
    const adds = i % 10 < (i < 10_000 ? 8 : 1)
    index[adds ? 'add' : 'remove'](term, id)
    sets[term]![adds ? 'add' : 'delete'](id)
    if (i % 1000 !== 0) continue
    for (const terms of [[0], [2], [1, 0], [0, 1, 2], [1, 7]]) {
      const all = [...sets[terms[0]!]!].sort((one, other) => one - other)
      const expected = all.filter((one) => one > id && terms.every((each) => sets[each]?.has(one)))
      assert.deepEqual([...index.find(terms, id)], expected)
    }
  }
  for (const [term, ids] of sets.entries()) for (const id of ids) index.remove(term, id)
  assert.deepEqual(index.pages, [])
})
