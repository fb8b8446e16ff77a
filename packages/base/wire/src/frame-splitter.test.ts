import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as fc from 'fast-check'
import { FrameSplitter, type FrameLength } from './frame-splitter.ts'
import { encodeTestFrames, testFrameLength } from '../test/support/protocol.ts'

function collect(): { splitter: FrameSplitter; bodies: string[] } {
  const bodies: string[] = []
  const splitter = new FrameSplitter(testFrameLength, 1 << 20, (reader) => {
    reader.skip(4)
    bodies.push(reader.utf8(reader.remaining))
  })
  return { splitter, bodies }
}

describe('frame splitter', () => {
  test('delivers the frames of a stream however it is split into chunks', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.string({ maxLength: 9000 }), { maxLength: 8 }),
        fc.array(fc.integer({ min: 1, max: 5000 }), { minLength: 1, maxLength: 40 }),
        (sent, cuts) => {
          const stream = encodeTestFrames(sent)
          const { splitter, bodies } = collect()
          for (let offset = 0, i = 0; offset < stream.length; i++) {
            const size = cuts[i % cuts.length]!
            splitter.push(stream.subarray(offset, offset + size))
            offset += size
          }
          assert.deepEqual(bodies, sent)
          assert.equal(splitter.carriedBytes, 0)
        },
      ),
      { seed: 1, numRuns: 300 },
    )
  })

  test('delivers frames that arrive byte by byte', () => {
    const { splitter, bodies } = collect()
    for (const byte of encodeTestFrames(['a', '', 'ccc'])) splitter.push(Buffer.from([byte]))
    assert.deepEqual(bodies, ['a', '', 'ccc'])
  })

  test('a frame that announces more than the limit is refused before it is stored', () => {
    const { splitter } = collect()
    const header = Buffer.alloc(4)
    header.writeUInt32BE(2 ** 31)
    assert.throws(() => splitter.push(header), { code: 'SETTEE_WIRE_FRAME_TOO_LARGE' })
    assert.equal(splitter.carriedBytes, 0)
  })

  test('a frame over the limit is skipped if its protocol requests that, however it is split', () => {
    const large = 'x'.repeat(5000)
    const stream = encodeTestFrames(['first', large, 'second', large, large, 'third'])
    for (const chunkBytes of [1, 3, 7, 1000, 5004, 6000, stream.length]) {
      const seen: string[] = []
      const frameLength: FrameLength = (bytes, offset, available, maxFrameBytes) => {
        const length = testFrameLength(bytes, offset, available)
        return length > maxFrameBytes ? -length : length
      }
      const splitter = new FrameSplitter(frameLength, 1000, (reader) => {
        const length = reader.u32()
        seen.push(length > 1000 ? `${length} bytes` : reader.utf8(reader.remaining))
      })
      for (let offset = 0; offset < stream.length; offset += chunkBytes) {
        splitter.push(stream.subarray(offset, offset + chunkBytes))
        assert.ok(splitter.carriedBytes <= 1000)
      }
      const skipped = '5004 bytes'
      assert.deepEqual(seen, ['first', skipped, 'second', skipped, skipped, 'third'])
    }
  })

  test('frames before an invalid frame are still delivered', () => {
    const { splitter, bodies } = collect()
    const bad = Buffer.from([0, 0, 0, 1])
    assert.throws(() => splitter.push(Buffer.concat([encodeTestFrames(['good']), bad])), {
      code: 'SETTEE_WIRE_BAD_FRAME',
    })
    assert.deepEqual(bodies, ['good'])
  })
})
