import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeError, encodeError, errorKind, ServerError, toServerError } from './error-packet.ts'
import { decodeOk, encodeOk, encodePackets, Joiner, packetLength } from './packets.ts'
import { encodeExecute } from './parameters.ts'
import { decodeText, encodeText } from './text.ts'

const seeded = { seed: 15, numRuns: 300 }

test('any bytes round-trip through text, and valid UTF-8 stays readable', async () => {
  const edges = fc.constantFrom(0x27, 0x80, 0x9f, 0xa0, 0xbf, 0xc0, 0xe0, 0xed, 0xf0, 0xf4, 0x90)
  const characters = fc.constantFrom('a', 'é', '\u0800', '\uFFFD', '😀', '\u{10FFFF}')
  const bytes = fc.array(fc.oneof(edges, fc.nat(255))).map((numbers) => Buffer.from(numbers))
  await fc.assert(
    fc.property(bytes, fc.string({ unit: characters }), (junk, text) => {
      const given = Buffer.concat([junk, Buffer.from(`'${text}\u{10080}`), junk])
      assert.ok(decodeText(given, 'utf8').includes(`'${text}\u{10080}`))
      for (const charset of ['utf8', 'latin1'] as const) {
        assert.deepEqual(encodeText(decodeText(given, charset), charset), given)
      }
    }),
    seeded,
  )
  assert.equal(decodeText(Buffer.of(0x80, 0xe9, 0x9f), 'latin1'), '€éŸ')
})

test('a message that fills its packets exactly is followed by an empty one', () => {
  const full = 2 ** 24 - 1
  for (const sizes of [[0], [full - 1], [full, 0], [full, 1], [full, full, 0]]) {
    const message = Buffer.alloc(
      sizes.reduce((sum, size) => sum + size),
      'settee!',
    )
    const bytes = encodePackets([message], 255)
    const joiner = new Joiner()
    let at = 0
    for (const [index, size] of sizes.entries()) {
      assert.deepEqual([packetLength(bytes, at, 4), bytes[at + 3]], [size + 4, (255 + index) % 256])
      const whole = joiner.add(bytes.subarray(at + 4, (at += size + 4)))
      assert.equal(whole?.equals(message), index === sizes.length - 1 ? true : undefined)
    }
    assert.equal(at, bytes.length)
  }
})

test('OK and error packets round-trip', async () => {
  const counts = fc.oneof(fc.constantFrom(250, 251, 2 ** 16, 2 ** 24), fc.maxSafeNat())
  const summaries = fc.record({
    command: fc.constant(''),
    count: counts,
    insertId: fc.oneof(counts, fc.bigInt(0n, 2n ** 64n - 1n)).map(String),
    warningCount: fc.nat(0xffff),
    info: fc.string({ maxLength: 300, size: 'max' }),
  })
  await fc.assert(
    fc.property(summaries, (summary) => {
      assert.deepEqual(decodeOk(encodeOk(2, summary)), { ...summary })
      const error = new ServerError(errorKind.rolledBack, summary.info)
      assert.deepEqual(decodeError(encodeError(error)), error)
    }),
    seeded,
  )
})

test('parameters are forwarded with their types and bytes', () => {
  const values = [
    { value: '0.2', type: 253, bytes: Buffer.from('\u00030.2') },
    { value: null, type: 6, bytes: undefined },
    { value: 255, type: 0x8001, bytes: Buffer.of(255) },
  ]
  assert.equal(
    encodeExecute(7, values).toString('hex'),
    ['17', '07000000', '00', '01000000', '02', '01', 'fd0006000180', '03302e32', 'ff'].join(''),
  )
})

test("a client gets a driver's message with its values", () => {
  const message = "Duplicate entry 'ann' for key 'owner'"
  const error = Object.assign(new Error(message), { errno: 1062, sqlState: '23000' })
  assert.equal(toServerError(error)?.message, message)
})
