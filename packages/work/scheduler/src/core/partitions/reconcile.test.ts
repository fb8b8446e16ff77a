import assert from 'node:assert/strict'
import { it } from 'node:test'
import { emptyLayout, type Layout } from './layout.ts'
import { continuesLayout, reconcileLayouts } from './reconcile.ts'

const family = (name: string, isGathered: boolean, since = 1) => ({ name, isGathered, since })
const spread: Layout = {
  ...emptyLayout,
  version: 3,
  journalIds: ['', 'one'],
  tables: [[0, 1]],
  families: [family('pay', false)],
}
const gathered: Layout = { ...spread, families: [family('pay', true)] }

it('a layout continues another if it has its tables and families, and spreads no gathered one', () => {
  assert.equal(continuesLayout(gathered, spread), true)
  assert.equal(continuesLayout(gathered, gathered), true)
  assert.equal(continuesLayout(spread, gathered), false)
  assert.equal(continuesLayout({ ...spread, families: [] }, spread), false)
  assert.equal(continuesLayout({ ...spread, tables: [] }, spread), false)
})

it('a layout is repaired only if the other one is newer or has diverged', () => {
  assert.equal(reconcileLayouts(spread, spread), undefined)
  assert.equal(reconcileLayouts(spread, { ...spread, version: 7 })!.version, 8)
  assert.equal(reconcileLayouts(spread, gathered)!.version, 4)
})

it('a repaired layout has the placements of both, and no partition has a turn', () => {
  const one: Layout = {
    ...gathered,
    minToken: 90,
    turns: [{ unit: 'job pay', holder: 1, since: 2 }],
  }
  const other: Layout = {
    ...spread,
    version: 5,
    journalIds: ['', '', 'two'],
    tables: [
      [0, 1],
      [2, 1],
    ],
    families: [family('pay', false), family('mail', false)],
  }
  const expected = {
    ...other,
    version: 6,
    grownIn: 6,
    minToken: 90,
    journalIds: ['', 'one', 'two'],
    families: [family('pay', true, 6), family('mail', false, 6)],
    turns: [{ unit: 'job pay', holder: undefined, since: 6 }],
  }
  assert.deepEqual(reconcileLayouts(one, other), expected)
  assert.deepEqual(reconcileLayouts(other, one), expected)
})
