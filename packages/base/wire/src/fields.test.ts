/** Tests the field codecs of kit, which need the reader and writer of this package. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createContext, runInContext } from 'node:vm'
import * as fc from 'fast-check'
import { bytes, flag, list, struct, text, uint, type Field } from '@settee/kit/internal/fields'
import { ByteReader, ByteWriter } from './internal.ts'

function encode<Value>(field: Field<Value>, value: Value): string {
  const writer = new ByteWriter()
  field.write(writer, value)
  return Buffer.from(writer.bytes()).toString('hex')
}

const decode = <Value>(field: Field<Value>, hex: string) =>
  field.read(new ByteReader(Buffer.from(hex, 'hex')))

it('every value survives a round trip', async () => {
  const field = list(struct({ uint, text, flag, bytes }))
  const one = fc.record(
    {
      uint: fc.maxSafeNat(),
      text: fc.string({ unit: fc.constantFrom('a', '\0', 'é', '订', '💶') }),
      flag: fc.boolean(),
      bytes: fc.uint8Array().map((some) => Buffer.from(some)),
    },
    { noNullPrototype: true },
  )
  await fc.assert(
    fc.property(fc.array(one), (all) => assert.deepEqual(decode(field, encode(field, all)), all)),
    { seed: 1 },
  )
  assert.equal(decode(text, encode(text, '\uFEFFa')), '\uFEFFa')
})

it('a struct accepts any names, also where generating code is forbidden', (t) => {
  const names = ['a', '__proto__', '"]\\\n', 'writer']
  const value = Object.fromEntries(names.map((name, i) => [name, i]))
  const check = (): void => {
    const field = struct<typeof value>(Object.fromEntries(names.map((name) => [name, uint])))
    assert.deepEqual([encode(field, value), decode(field, '00010203')], ['00010203', value])
    assert.deepEqual(decode(struct({}), ''), {})
  }
  check()
  const forbidden = createContext({}, { codeGeneration: { strings: false } })
  for (const name of ['Function', 'EvalError'] as const)
    t.mock.property(globalThis, name, runInContext(name, forbidden) as never)
  check()
})

it('a short text is decoded the same, whichever were decoded before it', async () => {
  const byte = fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9, 0xfd)
  for (const sample of await fc.sample(fc.array(byte, { maxLength: 4 }), {
    seed: 1,
    numRuns: 5000,
  })) {
    const chunk = Buffer.from(sample)
    assert.equal(new ByteReader(chunk).utf8(chunk.length), chunk.toString())
  }
})

it('a writer returns the current bytes after each change of its arena', () => {
  const writer = new ByteWriter(0)
  const lend = () => (writer.release(), new ByteWriter(0).u8(99))
  const changes = [() => {}, lend, () => writer.take(), () => writer.raw(Buffer.alloc(9999))]
  for (const [i, change] of changes.entries()) {
    change()
    writer.reset()
    writer.u8(i)
    assert.deepEqual([...writer.bytes()], [i])
  }
})

it('a number takes seven bits a byte, and must be whole', () => {
  assert.deepEqual(
    [127, 128, 2 ** 53 - 1].map((n) => encode(uint, n)),
    ['7f', '8001', 'ffffffffffffff0f'],
  )
  for (const n of [-1, 0.5, 2 ** 53]) assert.throws(() => encode(uint, n), /safe integer/)
})

it('refuses a number, kind or count that is too large, and a length without its bytes', () => {
  const format = { code: 'SETTEE_FIELD_FORMAT' }
  assert.throws(() => decode(uint, '8080808080808010'), format)
  assert.throws(() => decode(flag, '02'), format)
  assert.throws(() => decode(list(flag, 1), '020000'), format)
  for (const field of [bytes, text, list(uint)]) {
    assert.throws(() => decode<unknown>(field, 'ffffffff7f00'), { code: /^SETTEE_WIRE_/ })
  }
})
