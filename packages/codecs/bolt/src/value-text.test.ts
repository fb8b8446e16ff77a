/** Which values survive being sent in a message, and which are refused. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { createContext, runInContext } from 'node:vm'
import * as fc from 'fast-check'
import { isSetteeError } from '@settee/kit'
import { readValue, writeJson, writeValue } from './value-text.ts'

const sent = (value: unknown): unknown => {
  const text = writeValue(value)
  return text === undefined ? undefined : readValue(text)
}

describe('between Settee peers', () => {
  const date = new Date('2026-01-31T10:00:00.123Z')
  const kept: Readonly<Record<string, unknown>> = {
    'a Date': date,
    'an invalid Date': new Date(Number.NaN),
    'a bigint': [0n, 255n, -(2n ** 200n)],
    'NaN, infinities and -0': [Number.NaN, Infinity, -Infinity, -0, 0],
    'undefined in an array': [undefined, 1, undefined],
    'a Map with keys of all kinds': new Map<unknown, unknown>([
      ['EUR', 5n],
      [{ id: 1 }, new Set([1, undefined])],
    ]),
    'an empty Map and Set': { map: new Map(), set: new Set() },
    bytes: [new Uint8Array([0, 1, 255]), Buffer.from('ü'), new Uint8Array(0)],
    'a view into a larger buffer': new Uint8Array([1, 2, 3, 4]).subarray(1, 3),
    'an own __proto__ next to a Date': JSON.parse('{"__proto__":{"admin":true},"list":[]}'),
    'objects that look like tags': [{ $date: 5 }, { $object: { $map: [] } }, { $gt: 1n }, { $: 1 }],
    'text that begins like tags': ['~', '~{"$date":1}'],
  }
  for (const [what, value] of Object.entries(kept)) {
    test(`${what} survives a round trip, alone and nested`, () => {
      for (const whole of [value, { at: date, deep: [{ value }] }, new Map([[value, value]])]) {
        assert.ok(isDeepStrictEqual(sent(whole), whole), String(writeValue(whole)))
      }
    })
  }

  test('any combination of these values survives a round trip', async () => {
    const mixtures = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
      maxDepth: 4,
      key: fc.oneof(fc.string(), fc.constantFrom('$date', '$object', '~', '__proto__', 'then')),
    })
    await fc.assert(
      fc.property(mixtures, (value) => {
        assert.deepStrictEqual(sent(value), withoutUndefined(value))
      }),
      { numRuns: 2000, seed: 7 },
    )
  })

  test('a property that is undefined, or whose key is a symbol, is omitted', () => {
    assert.deepEqual(sent({ a: undefined, b: 1, [Symbol('c')]: 2 }), { b: 1 })
    assert.deepEqual(sent({ a: undefined, b: 1n }), { b: 1n })
  })

  test('objects of another realm and of classes without methods are sent as plain objects', () => {
    class Row {
      readonly id = 1
    }
    class LongRow extends Row {
      readonly name = 'a'
    }
    assert.deepEqual(sent([new LongRow()]), [{ id: 1, name: 'a' }])
    const foreign: unknown = runInContext(
      '({ at: new Date(5), map: new Map([[1, { a: [1n] }]]) })',
      createContext(),
    )
    assert.deepStrictEqual(sent(foreign), { at: new Date(5), map: new Map([[1, { a: [1n] }]]) })
  })
})

/** An undefined property reads the same as a missing one. */
function withoutUndefined(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutUndefined)
  if (value instanceof Map) {
    return new Map(withoutUndefined([...value]) as [unknown, unknown][])
  }
  if (value instanceof Set) return new Set(withoutUndefined([...value]) as unknown[])
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, item]) => item !== undefined)
      .map(([key, item]) => [key, withoutUndefined(item)]),
  )
}

describe('a value that cannot be preserved is refused with its path', () => {
  class Money {
    readonly cents = 5
    plus(): void {}
  }
  class Prices extends Map {}
  const cyclic: Record<string, unknown> = { list: [] }
  ;(cyclic['list'] as unknown[]).push({ back: cyclic })
  let deep: unknown = 1
  for (let i = 0; i < 1001; i++) deep = [deep]

  const refused: readonly (readonly [unknown, RegExp])[] = [
    [{ items: [{}, { price: new Money() }] }, /^value\.items\[1\]\.price is a Money, which/],
    [{ 'a b': () => 1 }, /^value\["a b"\] is a function/],
    [Symbol('x'), /^value is a symbol/],
    [[new Error('poor')], /^value\[0\] is an Error/],
    [{ job: Promise.resolve(1) }, /^value\.job is a Promise; await it first/],
    [(async function* (): AsyncGenerator {})(), /there are no streams/],
    [new ReadableStream(), /is a ReadableStream; there are no streams/],
    [/x/, /is a RegExp/],
    [new URL('http://localhost'), /is an URL, .* the result of its toJSON/],
    [new Float64Array(2), /is a Float64Array/],
    [new Prices(), /is a Prices/],
    [new Number(5), /is a Number/],
    // oxlint-disable-next-line no-sparse-arrays
    [[1, , 3], /^value\[1\] is a hole/],
    [cyclic, /^value\.list\[0\]\.back contains itself/],
    [deep, /\[0\]\[0\] is nested more than 1000 levels deep/],
    [Object.create({ inherited: 1 }), /is an? Object/],
  ]
  for (const [value, message] of refused) {
    test(String(message), () => {
      for (const write of [writeValue, writeJson]) {
        assert.throws(
          () => write(value),
          (error) =>
            isSetteeError(error, 'SETTEE_BOLT_UNENCODABLE_VALUE') && message.test(error.message),
        )
      }
    })
  }
})

test('the path of a refused value leads into a Map', () => {
  assert.throws(() => writeValue({ map: new Map([['a', () => 1]]) }), {
    message: /^value\.map\[0\]\[1\] is a function/,
  })
})

describe('to other peers', () => {
  test('plain data and dates are written as ordinary JSON', () => {
    const value = { at: new Date(0), $date: { $ref: 1 }, none: undefined, zero: -0, one: [true] }
    assert.equal(writeJson(value), JSON.stringify(value))
  })

  test('a value that JSON would change is refused with its path', () => {
    for (const [value, problem] of [
      [new Map(), 'a Map'],
      [new Set([1]), 'a Set'],
      [Buffer.from('a'), 'a Buffer'],
      [new Uint8Array(1), 'a Uint8Array'],
      [1n, 'a bigint'],
      [Number.NaN, 'NaN'],
      [-Infinity, '-Infinity'],
      [[undefined], 'undefined'],
      [new Date(Number.NaN), 'an invalid Date'],
    ] as const) {
      assert.throws(() => writeJson({ value }), {
        code: 'SETTEE_BOLT_UNENCODABLE_VALUE',
        message: new RegExp(`^value\\.value(\\[0\\])? is ${problem}, which JSON cannot express`),
      })
    }
  })
})

describe('malformed text with tags', () => {
  const nested = `~${'['.repeat(100_000)}${']'.repeat(100_000)}`
  for (const text of [
    nested,
    '~{"$map":5}',
    '~{"$map":[1]}',
    '~{"$set":{"length":4000000000}}',
    '~{"$bytes":{"length":4000000000}}',
    '~{"$buffer":[1]}',
    '~{"$bigint":"xyz"}',
    '~{"$bigint":{}}',
    '~{"$constructor":1}',
    '~{"$new":1}',
    '~',
    '~~1',
  ]) {
    test(`${text.slice(0, 40)} is an error`, () => {
      assert.throws(() => readValue(text), Error)
    })
  }
})
