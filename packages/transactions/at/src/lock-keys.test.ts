import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseLockKeys } from '@settee/tx/internal/resource'
import { lockKeysOf } from './lock-keys.ts'
import type { TableRecords } from './undo/undo-log.ts'

function buildLockKeys(rows: readonly { tableName: string; key: string[] }[]): string {
  return lockKeysOf(
    rows.map(({ tableName, key }) => ({ tableName, rows: [{ fields: [], lockTexts: [key] }] })),
  )
}

test('rows become table:pk1,pk2;table2:pk, each row once', () => {
  const rows = [
    { tableName: 'stock', key: ['1'] },
    { tableName: 'orders', key: ['7', 'a'] },
    { tableName: 'stock', key: ['2'] },
    { tableName: 'stock', key: ['1'] },
  ]
  assert.equal(buildLockKeys(rows), 'stock:1,2;orders:7_a')
})

test('values cannot break the grammar, and an empty key still locks', () => {
  const rows = [
    { tableName: 'a;b', key: ['x,y', ':'] },
    { tableName: 't', key: [''] },
    { tableName: 't', key: ['100%'] },
  ]
  assert.equal(buildLockKeys(rows), 'a%3Bb:x%2Cy_:;t:%00,100%')
  assert.deepEqual(parseLockKeys(buildLockKeys(rows)), [
    { table: 'a%3Bb', keys: ['x%2Cy_:'] },
    { table: 't', keys: ['%00', '100%'] },
  ])
})

test('no rows, no keys', () => {
  assert.equal(buildLockKeys([]), '')
})

function image(tableName: string, ...keys: readonly (readonly (string | null)[])[]): TableRecords {
  const rows = keys.map((parts) => ({
    fields: [
      ...parts.map((text, i) => ({
        name: `k${i}`,
        isPrimaryKey: true,
        jdbcType: 12,
        value: text === null ? null : { javaType: 'java.lang.String' as const, text },
      })),
      { name: 'v', isPrimaryKey: false, jdbcType: 12, value: null },
    ],
  }))
  return { tableName, rows }
}

const cases: [name: string, images: TableRecords[], lockKeys: string][] = [
  ['one row', [image('t', ['1'])], 't:1'],
  ['rows once each', [image('t', ['1'], ['2']), image('t', ['2'], ['3'])], 't:1,2,3'],
  ['several tables', [image('t', ['1']), image('u', ['1']), image('t', ['2'])], 't:1,2;u:1'],
  ['a composite key', [image('t', ['1', 'a'], ['2', 'b'])], 't:1_a,2_b'],
  ['an empty value, which still locks', [image('t', [''])], 't:%00'],
  ['no value, as SQLite allows it', [image('t', [null, 'a'])], 't:_a'],
  ['separators in a value', [image('t', ['a,b;c:d'])], 't:a%2Cb%3Bc:d'],
  ['separators in a name', [image('"a:b;c,d"', ['1'])], '"a%3Ab%3Bc%2Cd":1'],
]

for (const [name, images, lockKeys] of cases) {
  test(`${name}: ${lockKeys}`, () => assert.equal(lockKeysOf(images), lockKeys))
}
