import assert from 'node:assert/strict'
import { it } from 'node:test'
import { mergeGenerations } from './continued-items.ts'

/** Each row is `ID STATUS`, the oldest first. */
function merge(rows: readonly string[]): string[] {
  const entries = rows.map((row, index) => {
    const [id = '', status = ''] = row.split(' ')
    const item = { id, status, version: '1' }
    return { part: 'open' as const, at: 0, id: index, isArchived: false, item }
  })
  const page = mergeGenerations({ partition: 0, entries, next: null, liveCount: 0 })
  return page.entries.flatMap(({ item }) => (item ? `${item.id} ${item.status}` : []))
}

it('lists a workflow once if it continues as new during the search', () => {
  const rows = ['a continued', 'b continued', 'c running', 'a running', 'c succeeded']
  assert.deepEqual(merge(rows), ['b running', 'a running', 'c succeeded'])
})

it('keeps the ended runs of an id, and the rows that cannot be read', () => {
  const rows = ['a failed', 'a succeeded', 'a running', ' running', ' running']
  assert.deepEqual(merge(rows), rows)
})
