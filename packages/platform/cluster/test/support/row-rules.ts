/** What every `RowStore` must do. The list runs in memory, and on SQLite, PostgreSQL and MySQL. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import type { RowKey, RowStore, StoredRow } from '@settee/journal/internal/tables'

export interface RowFixture extends AsyncDisposable {
  readonly store: RowStore
  /** Opens the same rows again, as a later process would. */
  reopen(): Promise<RowStore>
  /** Changes the stored bytes of all rows of this owner. */
  damage(owner: number): Promise<void>
}

export const keyOf = (owner: number, part = 0, writeId = 1): RowKey => ({ owner, part, writeId })

export function rowOf(owner: number, sizeBytes = 10, part = 0, writeId = 1): StoredRow {
  return { ...keyOf(owner, part, writeId), bytes: randomBytes(sizeBytes) }
}

export async function assertStored(store: RowStore, rows: readonly StoredRow[]): Promise<void> {
  const contents = await store.get(rows)
  const isSame = (row: StoredRow, content = contents[rows.indexOf(row)]!): boolean =>
    typeof content !== 'string' && Buffer.compare(content, row.bytes) === 0
  assert.deepEqual(
    rows.filter((row) => !isSame(row)).map(({ owner }) => owner),
    [],
  )
}

export function checkRowRules(open: () => Promise<RowFixture>): void {
  test('rows of any size and with any key are read back, also by a later process', async () => {
    await using fixture = await open()
    const max = Number.MAX_SAFE_INTEGER
    const rows = [
      ...[0, 1, 2 ** 18, 2 ** 18 + 1, 11 * 2 ** 20].map((size, owner) => rowOf(owner, size)),
      rowOf(max, 5, max, max),
      rowOf(max, 5, max, max - 1),
      ...Array.from({ length: 1000 }, (_, index) => rowOf(10 + (index % 300), 2048, index)),
    ]
    await fixture.store.put(rows)
    await assertStored(await fixture.reopen(), [...rows.toReversed(), rows[1]!])
  })

  test('a missing and a damaged row are told apart, and do not affect others', async () => {
    await using fixture = await open()
    const { store } = fixture
    await store.put([rowOf(1), rowOf(2, 2 ** 19), { ...keyOf(3), bytes: Buffer.from('x') }])
    await fixture.damage(1)
    await fixture.damage(2)
    const contents = await store.get([1, 2, 4].map((owner) => keyOf(owner)).concat(keyOf(3, 0, 2)))
    assert.deepEqual(contents, ['damaged', 'damaged', 'missing', 'missing'])
    await assertStored(store, [{ ...keyOf(3), bytes: Buffer.from('x') }])
  })

  test('a put with a key that exists changes nothing', async () => {
    await using fixture = await open()
    const first = rowOf(1)
    await fixture.store.put([first])
    await assert.rejects(fixture.store.put([rowOf(2), rowOf(3), rowOf(1)]))
    assert.deepEqual(await fixture.store.scan(undefined, 9), [keyOf(1)])
    await assertStored(fixture.store, [first])
  })

  test('a scan lists each key once and in order, and a removal takes exactly its rows', async () => {
    await using fixture = await open()
    const { store } = fixture
    assert.deepEqual(await store.scan(undefined, 9), [])
    await store.remove([keyOf(1)])
    const keys = Array.from({ length: 1300 }, (_, i) => keyOf(i >> 4, (i >> 2) & 3, i & 3))
    const sizeOf = (index: number): number => (index === 998 ? 2 ** 20 : 1)
    const rows = keys.map((key, index) => ({ ...key, bytes: Buffer.alloc(sizeOf(index)) }))
    await store.put(rows.toReversed())
    assert.deepEqual(await store.scan(undefined, 2000), keys)
    assert.deepEqual(await store.scan(keys[5], 3), keys.slice(6, 9))
    await store.remove(keys.filter((_, index) => index % 7 === 4))
    const kept = keys.filter((_, index) => index % 7 !== 4)
    assert.deepEqual(await store.scan(undefined, 2000), kept)
  })
}
