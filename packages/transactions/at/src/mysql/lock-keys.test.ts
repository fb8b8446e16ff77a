import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnTypeOf, toUndoValue } from './column-types.ts'
import { lockTextsOf } from './lock-keys.ts'
import type { Column } from './table.ts'

const keys: readonly [
  type: string,
  stored: string,
  locks: readonly string[],
  hasInsensitiveCollation?: true,
][] = [
  ['datetime', '2026-01-02 03:04:00', ['2026-01-02T03:04']],
  ['datetime', '2026-01-02 03:04:05', ['2026-01-02T03:04:05']],
  ['datetime', '2026-01-02 03:04:00.5', ['2026-01-02T03:04:00.500']],
  ['datetime', '2026-01-02 03:04:05.1234', ['2026-01-02T03:04:05.123400'], true],
  ['timestamp', '60', ['1970-01-01 00:01:00.0']],
  ['timestamp', '60.25', ['1970-01-01 00:01:00.25']],
  ['varchar', 'anna', ['anna'], true],
  ['varchar', 'Änne ß ', ['Änne ß ', 'anne ss'], true],
  ['varchar', 'Änne ', ['Änne ', 'Änne']],
]

test('a key is locked as Java prints it, and in the normalised form of its collation', () => {
  for (const [typeName, stored, locks, hasInsensitiveCollation] of keys) {
    const type = columnTypeOf(typeName, typeName, 'utf8mb4')!
    const number = columnTypeOf('int', 'int', undefined)!
    const primaryKey = [
      { name: 'shop', type: number },
      { name: 'id', type, hasInsensitiveCollation },
    ] as Column[]
    const fields = [
      {
        name: 'id',
        isPrimaryKey: true,
        jdbcType: type.jdbcType,
        value: toUndoValue(type, stored)!,
      },
      { name: 'shop', isPrimaryKey: true, jdbcType: 4, value: toUndoValue(number, '7')! },
    ]
    assert.deepEqual(
      lockTextsOf({ primaryKey }, fields),
      locks.map((text) => ['7', text]),
    )
  }
})
