// CI repeats this file without a locale and in a time zone far from UTC.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  columnTypeOf,
  isForbidden,
  toUndoValue,
  writeLiteral,
  type ColumnType,
} from './column-types.ts'
import { sqlWriter } from './undo-dialect.ts'

const typeOf = (sql: string): ColumnType => columnTypeOf(/\w+/.exec(sql)![0], sql, 'utf8mb4')!
const shapes =
  'geometry|point|linestring|polygon|multipoint|multilinestring|multipolygon|geometrycollection|geomcollection'

/** Types; what is read; number of java.sql.Types, class and text in the log; what is written back. */
const values: readonly (readonly [types: string, read: string, kept: string, written: string])[] = [
  ['tinyint|tinyint unsigned', '007', '-6 Integer 7', '7'],
  ['tinyint(1)|bit(1)', '1', '-7 Boolean true', '1'],
  ['tinyint(1)|bit(1)', '0', '-7 Boolean false', '0'],
  ['tinyint(1)', '5', '-7 Integer 5', '5'],
  ['smallint', '7', '5 Integer 7', '7'],
  ['mediumint|int', '7', '4 Integer 7', '7'],
  ['int unsigned', '7', '4 Long 7', '7'],
  ['bigint', '7', '-5 Long 7', '7'],
  ['bigint unsigned', '7', '-5 BigInteger 7', '7'],
  ['bit(9)', '256', '-7 SerialBlob 0100', '256'],
  ['bit(9)', '16', '-7 SerialBlob 10', '16'],
  ['decimal', '-007.50', '3 BigDecimal -7.50', '-7.5'],
  ['float', '0.10000000149011612', '7 Float 0.1', '0.10000000149011612e0'],
  ['float', '-0', '7 Float -0', '-0e0'],
  ['double', '-0', '8 Double -0', '-0e0'],
  ['double', '1e+30', '8 Double 1e30', '1e30'],
  ["char|enum('a')|set('a')", 'a ', '1 String a', "'a'"],
  ['varchar|tinytext', 'a ', '12 String a ', "'a '"],
  ['text|mediumtext|longtext', '\uFEFF', '-1 String \uFEFF', "_utf8mb4 X'efbbbf'"],
  ['json', '{"1": "DECIMAL"}|1.50', '-1 String 1.50', 'CAST(1.50 AS JSON)'],
  ['uuid|inet4|inet6', '::1', '1111 String ::1', "'::1'"],
  [`binary|${shapes}`, 'a', '-2 SerialBlob 61', "X'61'"],
  ['varbinary|tinyblob', 'a', '-3 SerialBlob 61', "X'61'"],
  ['blob|mediumblob|longblob', 'a', '-4 SerialBlob 61', "X'61'"],
  ['date', '2026-01-10', '91 Date 2026-01-10', "'2026-01-10'"],
  ['date', '2026-02-30', '91 String 2026-02-30', "'2026-02-30'"],
  ['time', '01:02:30.000', '92 Time 01:02:30', "'01:02:30'"],
  ['time', '25:00:00', '92 String 25:00:00', "'25:00:00'"],
  [
    'datetime',
    '2026-01-02 03:04:05.50',
    '93 LocalDateTime 2026-01-02 03:04:05.5',
    "'2026-01-02 03:04:05.5'",
  ],
  ['timestamp', '0.5', '93 Timestamp 1970-01-01 00:00:00.5', "'1970-01-01 00:00:00.5'"],
  ['timestamp', '0', '93 String 0000-00-00 00:00:00', "'0000-00-00 00:00:00'"],
  ['year', '2026', '91 Date 2026-01-01', "'2026'"],
  ['year', '0000', '91 String 0000', "'0000'"],
]

test('each type is stored in the class that a Java client expects, and restored', () => {
  for (const [types, read, kept, written] of values) {
    for (const type of types.split('|').map(typeOf)) {
      const value = toUndoValue(type, Buffer.from(read))!
      assert.equal(`${type.jdbcType} ${value.javaType.split('.').at(-1)} ${value.text}`, kept)
      assert.equal(writeLiteral(type, value), written)
    }
  }
  assert.equal(columnTypeOf('vector', 'vector(3)', undefined), undefined)
})

test('values that a strict session would refuse are known', () => {
  const isOdd = (type: string, text: string): boolean =>
    isForbidden(typeOf(type), { javaType: 'java.lang.String', text })
  assert.ok(isOdd("enum('a')", '') && isOdd('float(4,2)', '100') && isOdd('double(4,2)', '-100'))
  assert.ok(!isOdd("enum('')", '') && !isOdd("enum('a')", 'a') && !isOdd('float(4,2)', '99'))
})

test('values are shown to an operator as SQL', () => {
  const show = (type: string, read: string | null): string =>
    sqlWriter.literal({
      name: 'a',
      isPrimaryKey: false,
      jdbcType: 0,
      value: toUndoValue(typeOf(type), read)!,
    })
  for (const type of ['bit(1)', 'int', 'bigint', 'bigint unsigned', 'decimal', 'float', 'double']) {
    assert.deepEqual([show(type, '0'), show(type, '1'), show(type, null)], ['0', '1', 'NULL'])
  }
  assert.deepEqual(
    [show('blob', 'a'), show('text', "ä'\\"), show('time', '01:02:03')],
    ["X'61'", "'ä''\\\\'", "'01:02:03'"],
  )
})
