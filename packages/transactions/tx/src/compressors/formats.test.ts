import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import {
  createFrameHeader,
  decodeFrameHeader,
  decodeMessage,
  encodeFrame,
  FrameType,
} from '../protocol/index.ts'
import { compressors, decompressBody } from './formats.ts'

/** By release and compressor, from `npm run interop -- seata compression --capture`. */
const fixtureUrl = new URL('../../test/fixtures/seata/compressed-frames.json', import.meta.url)
const recorded = JSON.parse(readFileSync(fixtureUrl, 'utf8')) as Record<string, string>
const applicationData = JSON.stringify({ actionContext: { note: 'é 中 '.repeat(400) } })
const damaged = { code: 'SETTEE_TX_BAD_MESSAGE' }

function decode(frame: Buffer) {
  const header = createFrameHeader()
  const message = decodeMessage(decodeFrameHeader(new ByteReader(frame), header), header.version)
  return { ...header, message }
}

for (const [name, base64] of Object.entries(recorded)) {
  const { code, encode } = compressors.find((one) => name.toUpperCase().endsWith(` ${one.name}`))!
  const frame = Buffer.from(base64, 'base64')
  const body = frame.subarray(16)

  test(`${name}: a frame of Java is read, and can be written again`, () => {
    const request = decode(frame)
    assert.partialDeepStrictEqual(request, {
      compressor: code,
      message: { messages: [{ applicationData }] },
    })
    const writer = new ByteWriter()
    writer.u32(0)
    encodeFrame(writer, { ...request, frameType: FrameType.RequestOneway })
    const again = decode(writer.bytes(4))
    assert.deepEqual([again.compressor, again.message], [encode && code, request.message])
  })

  test(`${name}: the limit is exact`, () => {
    const { length } = decompressBody(code, body, 1e6)
    assert.equal(decompressBody(code, body, length).length, length)
    assert.throws(() => decompressBody(code, body, length - 1), {
      code: 'SETTEE_WIRE_FRAME_TOO_LARGE',
    })
  })

  test(`${name}: a truncated or changed body is refused`, () => {
    for (let length = 0; length < body.length; length++)
      assert.throws(() => decompressBody(code, body.subarray(0, length), 1e6), damaged)
    // Java writes Zstandard and LZ4 frames without a checksum, so only their headers are protected.
    const changed = Buffer.from(body)
    changed[/zstd|2.6.0 lz4/.test(name) ? 0 : 60]! ^= 4
    assert.throws(() => decompressBody(code, changed, 1e8), damaged)
  })
}

test('a bzip2 body may have several blocks', () => {
  const body = Buffer.from(
    'aDExQVkmU1nxS4snAGGjAQAwACAAMIApGUJQWqEoLmKCskymsgN9vPgAw0YCAGAAQABhAFI1QlBZQlBcxQVkmU1nraG/hADDdAQAwACAAMIBNRiEVTEIqnF3JFOFCQLTv/hg',
    'base64',
  )
  assert.deepEqual(decompressBody(4, body, 1e6), Buffer.alloc(250_000, 'ab'))
})

test('7z and unknown compressors are refused with the setting to change', () => {
  for (const code of [3, 8])
    assert.throws(() => decompressBody(code, Buffer.alloc(9), 1e6), /transport\.compressor/)
})
