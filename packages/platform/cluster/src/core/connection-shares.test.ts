import assert from 'node:assert/strict'
import { it } from 'node:test'
import { isLogFirst, mayStart, sizeOfShare, slowKinds, workKinds } from './connection-shares.ts'
import type { WorkKind } from './connection-shares.ts'

const idle = { lease: 0, log: 0, read: 0, copy: 0, write: 0, archive: 0, search: 0, checkpoint: 0 }

/** Gives each kind in turn all connections that it may take. */
function fill(total: number, kinds: readonly WorkKind[]) {
  const usage = { ...idle }
  for (const kind of kinds)
    while (usage[kind] <= total && mayStart(kind, usage, total)) usage[kind]++
  return Object.fromEntries(kinds.map((kind) => [kind, usage[kind]]))
}

for (const [total, journals, tables] of [
  [1, 1, 0],
  [2, 1, 1],
  [3, 2, 1],
  [4, 2, 2],
  [12, 5, 7],
  [48, 20, 28],
] as const) {
  it(`of ${total} connections, the journals get ${journals} and the tables ${tables}`, () => {
    assert.equal(sizeOfShare('journals', total), journals)
    assert.equal(sizeOfShare('tables', total), tables)
    assert.deepEqual(fill(total, workKinds), { ...idle, lease: journals, read: tables })
  })
}

it('batches leave one connection to the leases, unless the journals have only one', () => {
  assert.deepEqual(fill(12, ['log', 'lease']), { log: 4, lease: 1 })
  assert.deepEqual(fill(4, ['log', 'lease']), { log: 1, lease: 1 })
  assert.deepEqual(fill(1, ['log', 'lease']), { log: 1, lease: 0 })
})

it('a backup takes one connection of the tables', () => {
  assert.deepEqual(fill(12, ['copy', 'read']), { copy: 1, read: 6 })
})

it('each slow kind gets a third of the tables, and together they leave one connection to reads', () => {
  for (const kind of slowKinds) assert.deepEqual(fill(12, [kind, 'read']), { [kind]: 3, read: 4 })
  const kinds = ['write', 'archive', 'search', 'read'] as const
  assert.deepEqual(fill(12, kinds), { write: 3, archive: 3, search: 0, read: 1 })
  assert.deepEqual(fill(5, kinds), { write: 1, archive: 1, search: 0, read: 1 })
})

it('slow work may take both connections of the smallest share', () => {
  assert.deepEqual(fill(4, ['write', 'search', 'read']), { write: 1, search: 1, read: 0 })
})

it('a batch goes first when only leases have connections', () => {
  assert.equal(isLogFirst({ ...idle, lease: 1 }, 12, false), true)
  assert.equal(isLogFirst({ ...idle, lease: 1, log: 1 }, 12, true), false)
  assert.equal(isLogFirst(idle, 12, true), false)
})

it('batches and leases take turns on a single connection', () => {
  assert.equal(isLogFirst(idle, 2, true), true)
  assert.equal(isLogFirst(idle, 2, false), false)
})
