import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnTypeOf } from './column-types.ts'
import { imageOf, keyCondition } from './images.ts'
import type { Column, Table } from './table.ts'

/** The condition for rows of a table whose key columns are named after their types. */
function conditionOf(types: readonly string[], rows: readonly (string | null)[][]): string {
  const columns = types.map(
    (name) => ({ name, isPrimaryKey: true, type: columnTypeOf(name, name, undefined) }) as Column,
  )
  const table = { primaryKey: columns as readonly Column[] } as Table
  return keyCondition(table, imageOf(table, columns, rows).rows, 't')
}

test('rows are found again by lists that are too short for the server to make a subquery of them', () => {
  const rows = Array.from({ length: 1800 }, (_, i) => [`${i}`])
  assert.deepEqual(
    conditionOf(['int'], rows)
      .split(' OR ')
      .map((list) => list.split(',').length),
    [900, 900],
  )
  assert.equal(conditionOf(['int'], [['1'], ['1'], [null]]), '(`t`.`int` IN (1))')
  assert.equal(conditionOf(['int'], []), 'FALSE')
})

test('a TIMESTAMP in a key is found in any time zone, that of zeros too', () => {
  for (const seconds of ['60.000250', '0']) {
    assert.equal(
      conditionOf(['int', 'timestamp'], [['1', seconds]]),
      `((\`t\`.\`int\` = 1 AND UNIX_TIMESTAMP(\`t\`.\`timestamp\`) = ${seconds}))`,
    )
  }
})

test('composite keys that differ in one column share an IN list', () => {
  assert.equal(
    conditionOf(
      ['int', 'bigint'],
      [
        ['1', '7'],
        ['2', '7'],
        ['3', '8'],
      ],
    ).replaceAll(/`t`\.|`/g, ''),
    '((bigint = 7 AND (int IN (1, 2))) OR (bigint = 8 AND (int IN (3))))',
  )
})
