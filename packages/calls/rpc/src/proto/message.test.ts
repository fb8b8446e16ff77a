import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isSetteeError } from '@settee/kit'
import * as fc from 'fast-check'
import { protoEnum, protoMessage, type ProtoMessage } from './message.ts'

type Loose = Record<string, unknown>

const Status = protoEnum('t.Status', { NEW: 0, PAID: 1, SETTLED: 1 })
const Order: ProtoMessage<Loose> = protoMessage<Loose>('t.Order', () => ({
  count: { number: 1, type: 'int32' },
  id: { number: 2, type: 'int64' },
  note: { number: 3, type: 'string', label: 'optional' },
  sizes: { number: 4, type: 'uint32', label: 'repeated' },
  tags: { number: 5, key: 'string', type: 'int32' },
  status: { number: 6, type: Status },
  parent: { number: 7, type: Order },
  card: { number: 8, type: 'string', oneof: 'payment' },
  cash: { number: 9, type: 'bool', oneof: 'payment' },
  ratio: { number: 10, type: 'float' },
  lines: { number: 11, type: Order, label: 'repeated' },
}))
const blank = { count: 0, id: 0n, sizes: [], tags: new Map(), status: 'NEW', ratio: 0, lines: [] }
const decodeHex = (hex: string): Loose => Order.decode(Buffer.from(hex, 'hex'))

test('messages have the bytes of the specification', () => {
  const cases: [Loose, string][] = [
    [{}, ''],
    [{ count: 150 }, '089601'],
    [{ count: -2 }, '08feffffffffffffffff01'],
    [{ id: 2n ** 63n - 1n }, '10ffffffffffffffff7f'],
    [{ note: '' }, '1a00'],
    [{ sizes: [3, 270, 86_942] }, '2206038e029ea705'],
    [{ tags: new Map([['__proto__', 1]]) }, '2a0d0a095f5f70726f746f5f5f1001'],
    [{ status: 'PAID' }, '3001'],
    [{ status: 7 }, '3007'],
    [{ cash: false }, '4800'],
    [{ parent: { ...blank, note: 'x'.repeat(200) } }, `3acb011ac801${'78'.repeat(200)}`],
  ]
  for (const [value, hex] of cases) {
    assert.equal(Order.encode(value).toString('hex'), hex)
    assert.deepEqual(decodeHex(hex), { ...blank, ...value })
  }
})

test('repeated parts are merged, and the last field of a oneof wins', () => {
  assert.deepEqual(decodeHex('2001220102' + '3a020801' + '3a021002' + '420178' + '4801'), {
    ...blank,
    sizes: [1, 2],
    parent: { ...blank, count: 1, id: 2n },
    cash: true,
  })
})

test('the fields of a newer contract are sent on, but not in a message of another type', () => {
  const order = decodeHex('0801' + 'a00605' + 'ab060801ac06')
  assert.equal(Order.encode({ ...order, count: 2 }).toString('hex'), '0802a00605ab060801ac06')
  const Other = protoMessage<Loose>('t.Other', () => ({}))
  assert.equal(Order.encode({ ...Other.decode(Buffer.from('0801', 'hex')) }).length, 0)
})

test('a value that does not fit is refused with its path', () => {
  const cyclic: Loose = {}
  cyclic['parent'] = cyclic
  const cases: [unknown, RegExp][] = [
    [{ count: 2.5 }, /^t\.Order\.count must be an integer from .* not 2\.5$/],
    [{ count: 2 ** 31 }, /count must be an integer/],
    [{ count: '1' }, /count must be an integer .* not this String$/],
    [{ id: 1 }, /id must be a bigint/],
    [{ id: 2n ** 63n }, /id must be a bigint/],
    [{ note: '\ud800' }, /note must be a string without unpaired/],
    [{ note: null }, /note must be a string .* not null$/],
    [{ ratio: 16_777_217 }, /ratio must be a number whose digits fit/],
    [{ ratio: 1e39 }, /ratio must be/],
    [{ status: 'LOST' }, /status must be one of NEW, PAID, SETTLED/],
    [{ lines: [{}, { sizes: [-1] }] }, /Order\.lines\[1\]\.sizes\[0\] must be/],
    [{ lines: [{ cuont: 1 }] }, /lines\[0\]\.cuont is not a field of t\.Order, which has count, /],
    [{ tags: { a: 1 } }, /tags must be a Map/],
    [{ tags: new Map([[1, 1]]) }, /tags\["1"\] must be under a key that is a string/],
    [{ card: '', cash: false }, /card and cash share a oneof/],
    [{ parent: new Date(0) }, /parent must be an object .* not this Date$/],
    [cyclic, /contains itself/],
  ]
  for (const [value, message] of cases) {
    assert.throws(() => Order.encode(value as Loose), {
      code: 'SETTEE_RPC_PROTO_BAD_VALUE',
      message,
    })
  }
  assert.equal(Order.decode(Order.encode({ ratio: 0.1 }))['ratio'], Math.fround(0.1))
})

test('bytes that cannot be read without changing a value are refused', () => {
  const cases: [string, RegExp][] = [
    ['0880bcc1960b', /count has a number of more than 32 bits/],
    ['0a0131', /count has wire type 2 instead of 0/],
    ['10ffffffffffffffffff02', /id has a number of more than 64 bits/],
    ['1a01ff', /note is not UTF-8/],
    ['3a021a05' + '7878787878', /parent\.note ends too early/],
    ['00', /number 0/],
    ['a406', /invalid wire type 4/],
    ['a306'.repeat(200), /more than 100 levels/],
  ]
  for (const [hex, message] of cases) {
    assert.throws(() => decodeHex(hex), { code: 'SETTEE_RPC_PROTO_BAD_BYTES', message })
  }
})

test('decoding has limits for depth and for values', () => {
  const bytes = Order.encode({ parent: { parent: {} }, lines: [{}, {}] })
  assert.throws(() => Order.decode(bytes, { maxDepth: 2 }), /\(maxDepth\)/)
  assert.throws(() => Order.decode(bytes, { maxValues: 50 }), /\(maxValues\)/)
  assert.ok(Order.decode(bytes, { maxDepth: 3, maxValues: 70 }))
  assert.throws(() => Order.decode(bytes, { depth: 1 } as never), { code: 'SETTEE_RPC_BAD_OPTION' })
})

test('mutated bytes decode to a value that can be sent again, or are refused', async () => {
  const order = { id: -5n, note: 'é', sizes: [1, 300], tags: new Map([['a', 1]]), ratio: 1.5 }
  const original = Order.encode({ ...order, parent: order, lines: [order, { cash: true }] })
  const edits = fc.array(fc.tuple(fc.nat(original.length - 1), fc.nat(255)), { maxLength: 4 })
  const property = fc.property(edits, (changes) => {
    const bytes = Buffer.from(original)
    for (const [offset, byte] of changes) bytes[offset] = byte
    let value: Loose
    try {
      value = Order.decode(bytes)
    } catch (error) {
      return isSetteeError(error, 'SETTEE_RPC_PROTO_BAD_BYTES')
    }
    assert.deepEqual(Order.decode(Order.encode(value)), value)
    return true
  })
  await fc.assert(property, { seed: 27, numRuns: 1000 })
})

test('JSON keeps 64-bit integers and map keys, and refuses what it would change', () => {
  const text = '{"id":9007199254740993,"tags":{"__proto__":1},"ratio":0.1,"note":null}'
  const order = Order.fromJson(text)
  assert.equal(order['id'], 9_007_199_254_740_993n)
  assert.equal(
    Order.toJson(order),
    '{"count":0,"id":"9007199254740993","sizes":[],"tags":{"__proto__":1},"status":"NEW","ratio":0.1,"lines":[]}',
  )
  for (const bad of ['{"id":1e17}', '{"count":""}', '{"__proto__":{}}', '[]', 'null']) {
    assert.throws(() => Order.fromJson(bad), { code: 'SETTEE_RPC_PROTO_BAD_VALUE' }, bad)
  }
})

test('a wrong declaration is refused', () => {
  const fields: object[] = [
    { a: { number: 0, type: 'int32' } },
    { a: { number: 1, type: 'long' } },
    { a: { number: 1, type: 'int32', repeated: true } },
    { a: { number: 1, type: 'int32' }, b: { number: 1, type: 'int32' } },
    { toString: { number: 1, type: 'int32' } },
  ]
  for (const each of fields) {
    const message = protoMessage<Loose>('t.Bad', () => each as never)
    assert.throws(() => message.encode({}), { code: 'SETTEE_RPC_BAD_CONTRACT' })
  }
})
