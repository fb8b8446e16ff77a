import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { decodeBody } from '../client/decode-body.ts'
import { topic } from '../client/topic.ts'
import { decompress } from './compression.ts'
import { blankEnvelope } from './message.ts'

const value = { text: 'the quick brown fox '.repeat(4000) }
const json = JSON.stringify(value)
/** From `lz4 -B4 -BD -BX --content-size`: two linked blocks with checksums. */
const lz4 = Buffer.from(
  'BCJNGFxAizgBAAAAAADtKAEAAP8OeyJ0ZXh0IjoidGhlIHF1aWNrIGJyb3duIGZveCAUAP/////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////LUGUgcXVpL4zbtkIAAAAP8P///////////////////////////////////////////////////////////////////////////6tQb3ggIn0QszD1AAAAAGqCgXM=',
  'base64',
)
/** From `lz4 --no-frame-crc`, of `"short"`: one block that is stored as it is. */
const storedLz4 = Buffer.from('BCJNGGBAggcAAIAic2hvcnQiAAAAAA==', 'base64')
const bodies = { gzip: gzipSync(json), zlib: deflateSync(json), zstd: zstdCompressSync(json), lz4 }
const read = (body: Uint8Array) => decodeBody(topic('a'), { ...blankEnvelope, isGzip: true, body })

test('a body labelled GZIP is read in each compression of RocketMQ, up to a limit', () => {
  for (const [name, body] of Object.entries(bodies)) {
    assert.deepEqual(read(body), value, name)
    assert.equal(decompress(body, json.length).length, json.length, name)
    assert.throws(() => decompress(body, json.length - 1), /more than \d+ bytes/, name)
  }
  assert.equal(read(storedLz4), 'short')
})

test('a body that is cut off is refused, and the message names its compression', () => {
  for (const [name, body] of Object.entries(bodies))
    assert.throws(() => read(body.subarray(0, -9)), new RegExp(`is not valid ${name}`))
  for (let length = 4; length < lz4.length - 4; length++)
    assert.throws(() => read(lz4.subarray(0, length)), { code: 'SETTEE_MQ_BAD_BODY' })
})
