import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ByteWriter } from '@settee/wire/internal'
import {
  decodeHessian,
  encodeHessian,
  HessianReader,
  HessianWriter,
  java,
  JavaException,
  type JavaType,
} from './index.ts'

const dialects = ['sofa3', 'sofa4', 'dubbo'] as const
const badValue = (message: RegExp) => ({ code: 'SETTEE_HESSIAN_BAD_VALUE', message })
const Item = java.bean('a.Item', { count: java.int, note: java.nullable(java.string) })
const Order = java.bean('a.Order', { items: java.list(Item) })

/** Writes `value` without a type, as a Java class of another version would, and reads it as `type`. */
function readAs(value: unknown, type: JavaType): unknown {
  const bytes = encodeHessian(value, 'sofa3')
  return new HessianReader(bytes, 0, bytes.length, 'sofa3').read(type, 'request')
}

function writeAs(value: unknown, type: JavaType): void {
  new HessianWriter(new ByteWriter(), 'dubbo').write(value, type, 'request')
}

test('every value of a type survives a round trip, and an untyped one keeps the bytes', async () => {
  const text = fc.string({
    unit: fc.integer({ min: 0, max: 0xffff }).map((code) => String.fromCharCode(code)),
  })
  const Row = java.bean('a.Row', {
    int: java.int,
    long: java.long,
    double: java.double,
    big: java.bigInteger,
    at: java.date,
    texts: java.map(java.long, java.string),
    bytes: java.bytes,
    instant: java.instant,
  })
  const date = fc.date({ noInvalidDate: true })
  const row = fc.record(
    {
      int: fc.integer(),
      long: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      double: fc.oneof(
        fc.double(),
        fc.integer().map((mills) => mills / 1000),
        fc.float(),
      ),
      big: fc.bigInt(),
      at: date,
      texts: fc.array(fc.tuple(fc.bigInt(-5000n, 5000n), text)).map((pairs) => new Map(pairs)),
      bytes: fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
      instant: fc
        .date({ min: new Date(-6e13), max: new Date(2e14), noInvalidDate: true })
        .map((at) => at.toISOString().replace('.000', '')),
    },
    { noNullPrototype: true },
  )
  await fc.assert(
    fc.property(fc.constantFrom(...dialects), row, (dialect, value) => {
      const bytes = encodeHessian(value, dialect, Row)
      assert.deepEqual(decodeHessian(bytes, dialect, Row), value)
      assert.deepEqual(encodeHessian(decodeHessian(bytes, dialect), dialect), bytes)
    }),
    { seed: 1, numRuns: 150 },
  )
})

test('long strings and byte arrays are chunked, and many classes and references are numbered', () => {
  const objects = Array.from({ length: 300 }, (_, index) => ({ $class: `a.C${index % 20}`, index }))
  const texts = [`${'a'.repeat(32_767)}😀${'é'.repeat(40_000)}`, 'x'.repeat(70_000)]
  const value = [...texts, Buffer.alloc(70_000, 7), objects, objects.at(-1)]
  for (const dialect of dialects) {
    const bytes = encodeHessian(value, dialect, undefined, { maxClasses: 20 })
    const read = decodeHessian(bytes, dialect) as unknown[][]
    assert.deepEqual(read, value)
    assert.equal(read[4], read[3]!.at(-1))
  }
  assert.equal(decodeHessian(Buffer.from('02f09f9880', 'hex'), 'dubbo'), '😀')
})

test('a bean ignores unknown fields, fills missing ones and accepts any order or a map', () => {
  const item = { count: 1, note: 'n' }
  assert.deepEqual(
    readAs({ $class: 'a.Item', note: 'n', added: [{ $class: 'a.New' }], count: 1 }, Item),
    item,
  )
  assert.deepEqual(readAs({ $class: 'a.Item', count: 0 }, Item), { count: 0, note: null })
  assert.deepEqual(readAs({ $class: 'a.SpecialItem', extra: 1, ...item }, Item), item)
  assert.deepEqual(readAs({ class: 'a.Item', ...item }, Item), item)
})

test('a field with subclasses keeps the class of each value', () => {
  const Gift = java.bean('a.Gift', { ...Item.fields, wish: java.string })
  const Items = java.list(java.subclasses('a.Item', () => [Item, Gift]))
  const gift = { $class: 'a.Gift' as const, count: 2, note: null, wish: 'w' }
  const items = [{ $class: 'a.Item' as const, count: 1, note: null }, gift, gift]
  const read = decodeHessian(encodeHessian(items, 'dubbo', Items), 'dubbo', Items)
  assert.deepEqual(read, items)
  assert.equal(read[1], read[2])
  assert.deepEqual(readAs([{ wish: 'w', count: 2, class: 'a.Gift' }], Items), [gift])
  assert.throws(
    () => readAs([{ $class: 'a.Other' }], Items),
    badValue(/^request\[0\]\.\$class is "a\.Other"/),
  )
  assert.throws(() => writeAs(gift, Item), badValue(/java\.subclasses/))
})

test('a reference into a skipped value, or to a value of another type, is read correctly', () => {
  for (const dialect of dialects) {
    const numbers = { $class: 'java.util.LinkedList', $: [1] }
    const item = { $class: 'a.Item', count: 1, note: null, numbers }
    const skipped = [{ $class: 'a.First' }, item]
    const bytes = new ByteWriter()
    const writer = new HessianWriter(bytes, dialect)
    const last = { $class: 'a.Last', list: { $class: 'java.util.LinkedList', $: [] } }
    for (const value of [skipped, item, item, numbers, numbers, skipped, last, last])
      writer.write(value)
    const reader = new HessianReader(bytes.bytes(), 0, bytes.length, dialect)
    reader.skip()
    assert.equal(reader.peekClass()?.className, 'a.Item')
    assert.equal(reader.read(Item), reader.read(Item))
    assert.deepEqual(reader.read(java.list(java.long)), [1n])
    assert.deepEqual(reader.read(java.set(java.int)), new Set([1]))
    assert.deepEqual([reader.read(), reader.read(), reader.read()], [skipped, last, last])
    assert.equal(reader.offset, bytes.length)
  }
})

test('one array that is written as two types becomes two Java objects', () => {
  const Both = java.bean('a.Both', { ints: java.list(java.int), doubles: java.array(java.double) })
  const numbers = [1]
  assert.deepEqual(
    decodeHessian(encodeHessian({ ints: numbers, doubles: numbers }, 'dubbo', Both), 'dubbo'),
    {
      $class: 'a.Both',
      ints: [1],
      doubles: { $class: '[double', $: [{ $class: 'double', $: 1 }] },
    },
  )
})

test('a value that Java cannot hold is refused with its path', () => {
  const items = [1, 1, 1, 2.5].map((count) => ({ count }))
  const cases: [unknown, JavaType, RegExp][] = [
    [{ items }, Order, /^request\.items\[3\]\.count is 2\.5, but a Java int is a whole number/],
    [{ items: null }, Order, /^request\.items is null/],
    [new Map(), Item, /^request is an instance of Map/],
    [{ 'a b': 128 }, java.stringMap(java.byte), /^request\["a b"\] is 128, but a Java byte/],
    [new Map([[1, 1]]), java.map(java.string, java.int), /^request\.keys\[0\] is 1/],
    [2 ** 31, java.int, /Java int/],
    [1, java.long, /bigint/],
    [2n ** 63n, java.object, /Java long/],
    [16_777_217, java.float, /nearest Java float is 16777216/],
    ['😀', java.char, /length 1/],
    [12.3, java.bigDecimal, /BigDecimal/],
    ['1,000', java.bigDecimal, /BigDecimal/],
    [new Date(Number.NaN), java.date, /valid Date/],
    ['2026-02-29', java.localDate, /LocalDate/],
    ['2026-01-01T24:00', java.localDateTime, /LocalTime/],
    ['2026-01-01T00:00:00.1234567891Z', java.instant, /Instant/],
    [
      'GREEN',
      java.enum('a.Color', ['RED']),
      /"GREEN", but the constants of the enum "a\.Color" are RED/,
    ],
    [[() => {}], java.object, /^request\[0\] is a function/],
    [{ url: new URL('a:b') }, java.object, /^request\.url is an instance of URL/],
    [
      new JavaException('a.Low'),
      java.exception('a.Low', { by: java.long }),
      /^request\.by is missing/,
    ],
  ]
  for (const [value, type, message] of cases)
    assert.throws(() => writeAs(value, type), badValue(message))
})

test('a Java value that its declared type cannot hold is refused with its path', () => {
  const order = (count: unknown) => ({ $class: 'a.Order', items: [{ $class: 'a.Item', count }] })
  assert.deepEqual(readAs(order(5n), Order), { items: [{ count: 5, note: null }] })
  const cases: [unknown, JavaType, RegExp][] = [
    [order(2n ** 31n), Order, /^request\.items\[0\]\.count is 2147483648, but a Java int/],
    [order(null), Order, /^request\.items\[0\]\.count is null.*java\.nullable/],
    [order('1'), Order, /count is "1", but a Java int was expected/],
    [{ $class: 'a.Item', quantity: 5 }, Item, /^request\.count is missing/],
    [{ quantity: 5 }, Item, /^request\.count is missing/],
    [{ $class: 'a.Order' }, Order, /^request\.items is missing/],
    [{ $class: 'a.Other', note: 'n' }, Item, /class "a\.Other", but "a\.Item" was expected/],
    [new JavaException('a.Failed'), java.bean('a.Empty', {}), /class "a\.Failed"/],
    [{ $class: 'a.Color', name: 'GREEN' }, java.enum('a.Color', ['RED']), /"GREEN"/],
    [2n ** 53n + 1n, java.double, /cannot hold all its digits/],
    [0.5, java.long, /is 0\.5/],
    [0.1, java.bigDecimal, /is 0\.1/],
    [[1, 1n], java.set(java.long), /^request\[1\] is 1, but the set already has it/],
    [
      new Map<unknown, number>([
        [1, 1],
        [1n, 2],
      ]),
      java.map(java.long, java.int),
      /twice/,
    ],
    [{ $class: 'java.time.LocalDate' }, java.localDate, /compact mode/],
  ]
  for (const [value, type, message] of cases)
    assert.throws(() => readAs(value, type), badValue(message))
})

test('a writer adds nothing for a refused value, and refuses to continue', () => {
  const bytes = new ByteWriter()
  const writer = new HessianWriter(bytes, 'dubbo')
  assert.throws(() => writer.write({ count: 0.5 }, Item), badValue(/count/))
  assert.throws(() => writer.write({ count: 1 }, Item), badValue(/count/))
  assert.equal(bytes.length, 0)
})

test('an exception has typed fields if its class is declared', () => {
  const type = java.throwableOf([java.exception('a.Low', { balance: java.bigDecimal })])
  const cause = new JavaException('java.io.IOException')
  const thrown = new JavaException('a.Low', 'low', { fields: { balance: '0.10' }, cause })
  const bytes = encodeHessian(thrown, 'sofa3', type)
  const read = decodeHessian(bytes, 'sofa3', type)
  assert.deepEqual([read, read.cause], [thrown, cause])
  assert.deepEqual(encodeHessian(read, 'sofa3'), bytes)
  assert.deepEqual((decodeHessian(bytes, 'sofa3') as JavaException).fields, {
    balance: { $class: 'java.math.BigDecimal', value: '0.10' },
  })
})

test('java.plain sends "$class" as a key of a map, and reads what JSON can hold', () => {
  const value = { $class: 'a.ChosenByUser', $: [2 ** 40, 0.5] }
  const bytes = encodeHessian(value, 'dubbo', java.plain)
  assert.deepEqual(
    decodeHessian(bytes, 'dubbo'),
    new Map(Object.entries({ ...value, $: [2n ** 40n, 0.5] })),
  )
  assert.deepEqual(decodeHessian(bytes, 'dubbo', java.plain), value)
})

test('types have the names of Class.getName(), and wrong declarations are refused', () => {
  const types = [
    java.array(java.array(java.int)),
    java.array(java.lazy(() => Item)),
    java.nullable(java.long),
  ]
  assert.deepEqual(
    types.map((type) => type.className),
    ['[[I', '[La.Item;', 'java.lang.Long'],
  )
  for (const declare of [
    () => java.bean('a/B', {}),
    () => java.bean('a.B', { later: undefined as never }),
    () => java.array(java.byte),
    () => encodeHessian(1, 'sofa' as never),
    () => encodeHessian(1, 'dubbo', undefined, { maxDept: 1 } as never),
  ])
    assert.throws(declare, { code: 'SETTEE_HESSIAN_BAD_OPTION' })
})
