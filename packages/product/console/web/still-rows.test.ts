import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { freezeRows } from './still-rows.ts'

interface Row {
  readonly key: string
  readonly state: string
}

const keyOf = ({ key }: Row): string => key
const row = (key: string, state = 'running'): Row => ({ key, state })

test('rows keep their place and get their newest values; new ones are counted', () => {
  const shown = [row('b'), row('a')]
  const newest = [row('d'), row('c'), row('b', 'committed')]
  assert.deepEqual(freezeRows(shown, newest, keyOf), {
    rows: [row('b', 'committed'), row('a')],
    newCount: 2,
    isBehind: true,
  })
})

test('a changed order makes the list outdated even without new rows', () => {
  const { newCount, isBehind } = freezeRows([row('a'), row('b')], [row('b'), row('a')], keyOf)
  assert.deepEqual({ newCount, isBehind }, { newCount: 0, isBehind: true })
})

test('no shown row moves, however the data changes', async () => {
  const rows = fc.uniqueArray(
    fc.record({
      key: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'),
      state: fc.constantFrom('x', 'y'),
    }),
    { selector: keyOf },
  )
  await fc.assert(
    fc.property(rows, fc.array(rows), (first, updates) => {
      let shown: readonly Row[] = first
      for (const newest of updates) {
        const still = freezeRows(shown, newest, keyOf)
        assert.deepEqual(still.rows.map(keyOf), first.map(keyOf))
        assert.equal(still.isBehind, newest.map(keyOf).join() !== first.map(keyOf).join())
        for (const one of newest) {
          assert.deepEqual(still.rows.find(({ key }) => key === one.key) ?? one, one)
        }
        shown = still.rows
      }
    }),
    { seed: 1 },
  )
})
