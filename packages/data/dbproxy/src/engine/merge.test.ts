import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Merger } from './merge.ts'

const sorter = { comparerOf: (rows) => (one, other) => rows[one].key - rows[other].key }
const ascending = Array.from({ length: 5000 }, (_, key) => key)

async function mergeGroups(keys) {
  const rows = keys.map((key) => ({ key, value: [], hidden: [], sizeBytes: 1 }))
  const merger = new Merger([{ read: async () => rows.splice(0) }])
  const first = await merger.next(sorter, [], 1e6)
  return [...first, ...(await merger.next(sorter, [], 1e6))].map(({ key }) => key)
}

test('a row that arrives after its group was returned fails the query', async () => {
  assert.deepEqual(await mergeGroups(ascending), ascending)
  await assert.rejects(mergeGroups([...ascending, 7]), /max_sort_length/)
})
