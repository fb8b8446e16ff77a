import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeUndoLog, encodeUndoLog } from './jackson-codec.ts'
import { encodeJacksonValue } from './jackson-values.ts'
import { timestampText } from './jackson-time.ts'
import { golden, isBadLog, log, values, withValue } from '../../test/support/undo/jackson-logs.ts'
import type { BranchUndoLog, UndoValue } from './undo-log.ts'

function valueOf({ statements }: BranchUndoLog): UndoValue {
  return statements[0]!.beforeImage.rows[0]!.fields[0]!.value
}

test("writes and reads the format of Seata's Java client", () => {
  assert.equal(encodeUndoLog(log), golden)
  assert.deepEqual(decodeUndoLog(golden), log)
})

test('the types inside JSON are a versioned property beside the text that Java reads', () => {
  const value = { javaType: 'java.lang.String', text: '[1.50]', jsonTypes: '2:DECIMAL' } as const
  const image = {
    tableName: 't',
    rows: [{ fields: [{ name: 'j', isPrimaryKey: false, jdbcType: -1, value }] }],
  }
  const statement = {
    sqlType: 'UPDATE',
    tableName: 't',
    beforeImage: image,
    afterImage: image,
  } as const
  const text = encodeUndoLog({ ...log, statements: [statement] })
  assert.ok(text.includes('"value":"[1.50]","setteeJsonTypes":"1;2:DECIMAL"}'))
  assert.deepEqual(valueOf(decodeUndoLog(text)), value)
  assert.throws(() => decodeUndoLog(text.replace('"1;', '"2;')), {
    code: 'SETTEE_TX_BAD_UNDO_LOG',
    message: /newer release/,
  })
})

test('writes the packages of Seata before 2.1 when asked to', () => {
  assert.equal(encodeUndoLog(log, 'io.seata'), golden.replaceAll('org.apache.seata', 'io.seata'))
})

test('writes the objects of the PostgreSQL driver with their classes', () => {
  const cases: [value: NonNullable<UndoValue>, jdbcType: number, json: string][] = [
    [
      {
        javaType: 'java.sql.Array',
        text: '{1,NULL}',
        databaseType: 'int4',
        elements: { jdbcType: 4, values: [{ javaType: 'java.lang.Integer', text: '1' }, null] },
      },
      2003,
      '{"@class":"org.apache.seata.rm.datasource.sql.serial.SerialArray","baseType":4,' +
        '"baseTypeName":"int4","elements":[1,null]}',
    ],
    [
      { javaType: 'org.postgresql.util.PGobject', text: '1 day', databaseType: 'interval' },
      1111,
      '{"@class":"org.postgresql.util.PGInterval","type":"interval","value":"1 day","null":false}',
    ],
  ]
  for (const [value, jdbcType, json] of cases) {
    assert.equal(encodeJacksonValue(value, jdbcType, 'org.apache.seata.rm.datasource'), json)
  }
})

test('reads the packages of Seata 1.x', () => {
  assert.deepEqual(decodeUndoLog(golden.replaceAll('org.apache.seata', 'io.seata')), log)
})

for (const [name, value, jdbcType, json] of values) {
  test(`${name} is written as ${json}`, () => {
    const text = encodeUndoLog(withValue(value, jdbcType))
    assert.ok(text.includes(`"value":${json}}`), text)
    assert.deepEqual(valueOf(decodeUndoLog(text)), value)
  })
}

/** Forms that only Seata's Java client writes: other driver classes, and shorter forms. */
const foreignForms: readonly (readonly [json: string, value: UndoValue | undefined])[] = [
  ['2147483647', { javaType: 'java.lang.Integer', text: '2147483647' }],
  ['2147483648', { javaType: 'java.lang.Long', text: '2147483648' }],
  ['["java.lang.Short",7]', { javaType: 'java.lang.Integer', text: '7' }],
  ['["java.lang.Boolean",false]', { javaType: 'java.lang.Boolean', text: 'false' }],
  ['["java.lang.Boolean","f"]', undefined],
  ['["java.sql.Date","2024-02-29"]', { javaType: 'java.sql.Date', text: '2024-02-29' }],
  ['["java.sql.Date","soon"]', undefined],
  ['["java.sql.Date",true]', undefined],
  ['["java.sql.Time",3723000]', { javaType: 'java.sql.Time', text: '01:02:03' }],
  ['["java.sql.Time",true]', undefined],
  ['["java.sql.Timestamp",0]', { javaType: 'java.sql.Timestamp', text: '1970-01-01 00:00:00' }],
  ['["java.sql.Timestamp",[0,true]]', undefined],
  ['["java.sql.Timestamp",[0,0,0]]', undefined],
  ['["java.math.BigDecimal","1"]', undefined],
  ['["java.lang.Double","5"]', undefined],
  ['["java.lang.Double",true]', undefined],
  ['["java.lang.Long",1,2]', undefined],
  [
    serialArray('["[Ljava.lang.Object;",[1,null]]'),
    { javaType: 'java.lang.String', text: '{1,NULL}' },
  ],
  [
    serialArray('[[true,false],["a b","null",""],[["[B","AP8="],["java.lang.Long",5]]]'),
    { javaType: 'java.lang.String', text: String.raw`{{t,f},{"a b","null",""},{"\\x00ff",5}}` },
  ],
  [serialArray('[{}]'), undefined],
  [serialArray('5'), undefined],
  ['{"@class":"org.postgresql.util.PGobject","type":"json","value":5}', undefined],
]

function serialArray(elements: string): string {
  return `{"@class":"io.seata.rm.datasource.sql.serial.SerialArray","elements":${elements}}`
}

for (const [json, value] of foreignForms) {
  test(`${json} is ${value === undefined ? 'refused' : `read as ${value?.text}`}`, () => {
    const text = golden.replace('"value":999', `"value":${json}`)
    if (value === undefined) assert.throws(() => decodeUndoLog(text), isBadLog)
    else {
      const { rows } = decodeUndoLog(text).statements[0]!.beforeImage
      assert.deepEqual(rows[0]!.fields[1]!.value, value)
    }
  })
}

test('null stays null', () => {
  assert.equal(valueOf(decodeUndoLog(encodeUndoLog(withValue(null)))), null)
})

test('a branch id beyond 2^53 keeps all its digits', () => {
  const branchId = 9_223_372_036_854_775_807n
  const text = encodeUndoLog({ ...log, branchId })
  assert.ok(text.includes('"branchId":9223372036854775807,'))
  assert.equal(decodeUndoLog(text).branchId, branchId)
})

const unwritable: [NonNullable<UndoValue>['javaType'], string][] = [
  ['java.lang.Integer', '1.5'],
  ['java.lang.Long', '0x10'],
  ['java.math.BigDecimal', 'NaN'],
  ['java.lang.Double', '1,5'],
  ['java.lang.Boolean', 't'],
  ['java.sql.Date', 'infinity'],
  ['java.sql.Date', '2023-02-29'],
  ['java.sql.Timestamp', '2024-01-01 00:00:00.10'],
  ['javax.sql.rowset.serial.SerialBlob', 'xyz'],
]

for (const [javaType, text] of unwritable) {
  test(`${text} is refused as ${javaType}, because it would not come back`, () => {
    assert.throws(() => encodeUndoLog(withValue({ javaType, text })), isBadLog)
  })
}

const unreadable: [reason: string, text: string][] = [
  ['no JSON', '{'],
  ['another JSON', '[]'],
  ['a foreign class', golden.replace('BranchUndoLog', 'Runtime')],
  ['a foreign package', golden.replaceAll('org.apache.seata', 'com.evil')],
  ['a missing xid', golden.replace('"xid":"127.0.0.1:8091:1",', '')],
  ['a fractional branch id', golden.replace('"branchId":2', '"branchId":2.5')],
  ['an unknown statement', golden.replace('"UPDATE"', '"MERGE"')],
  ['an unknown value class', golden.replace('java.lang.Long', 'java.lang.Process')],
  ['an unknown key type', golden.replace('"keyType":"NULL"', '"keyType":"MAYBE"')],
  ['rows that are no list', golden.replace('"rows":["java.util.ArrayList",[]]', '"rows":{}')],
  ['a thousand levels', '['.repeat(1000) + ']'.repeat(1000)],
]

for (const [reason, text] of unreadable) {
  test(`a log with ${reason} is refused`, () => {
    assert.throws(() => decodeUndoLog(text), isBadLog)
  })
}

test('a log beyond the size limit is refused before it is parsed', () => {
  assert.throws(
    () => decodeUndoLog(golden, { maxLength: 100 }),
    /877 characters, but the limit is 100/,
  )
})

test('__proto__ is a property like any other', () => {
  const text = golden.replace('{"@class"', '{"__proto__":{"polluted":true},"@class"')
  assert.deepEqual(decodeUndoLog(text), log)
  assert.throws(() => decodeUndoLog(golden.replace('"xid"', '"__proto__"')), isBadLog)
  const named = withValue({ javaType: 'java.lang.String', text: '__proto__' })
  assert.deepEqual(decodeUndoLog(encodeUndoLog(named)), named)
})

const integerText = fc.bigInt({ min: -(2n ** 70n), max: 2n ** 70n }).map(String)
const anyValue: fc.Arbitrary<UndoValue> = fc.oneof(
  fc.constant(null),
  fc.string({ unit: 'binary' }).map((text) => ({ javaType: 'java.lang.String' as const, text })),
  integerText.map((text) => ({ javaType: 'java.lang.Long' as const, text })),
  fc.tuple(integerText, fc.nat(999)).map(([whole, part]) => ({
    javaType: 'java.math.BigDecimal' as const,
    text: `${whole}.${part}`,
  })),
  fc.double().map((number) => ({
    javaType: 'java.lang.Double' as const,
    text: Object.is(number, -0) ? '-0' : String(number),
  })),
  fc
    .tuple(fc.integer({ min: -6e13, max: 8e15 }), fc.nat(999_999))
    .map(([second, micros]) => Math.floor(second / 1000) * 1000 + Math.floor(micros / 1000))
    .map((ms) => ({ javaType: 'java.sql.Timestamp' as const, text: timestampText(ms)! })),
  fc
    .uint8Array()
    .map((bytes) => Buffer.from(bytes).toString('hex'))
    .map((text) => ({ javaType: 'javax.sql.rowset.serial.SerialBlob' as const, text })),
)

test('every encoded log is decoded unchanged', async () => {
  const property = fc.property(anyValue, (value) => {
    assert.deepEqual(valueOf(decodeUndoLog(encodeUndoLog(withValue(value)))), value)
  })
  await fc.assert(property, { seed: 26, numRuns: 3000 })
})
