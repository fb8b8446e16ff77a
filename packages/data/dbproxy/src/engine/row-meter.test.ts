import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mysqlDialect } from '../mysql/dialect.ts'
import { sizeOf } from './links.ts'
import { createRowMeter } from './row-meter.ts'

test('rows keep their weight strings only while all of them fit the limit', () => {
  const chunk = Buffer.alloc(65_536, 'a')
  const rows = Array.from({ length: 20 }, () => ({
    row: chunk.subarray(0, 2),
    hidden: ['a', '61', 'utf8mb4_bin', 'F'.repeat(1000)],
    sizeBytes: 1100,
  }))
  const measure = createRowMeter(mysqlDialect, 5000)
  for (const [at, row] of rows.entries()) {
    assert.equal(measure([row]), 128)
    assert.ok(sizeOf(rows.slice(0, at + 1)) <= 5000)
    assert.equal(rows[0].hidden[3] === null, at >= 4)
  }
  assert.ok(rows.every(({ row }) => row.buffer !== chunk.buffer && String(row) === 'aa'))
})
