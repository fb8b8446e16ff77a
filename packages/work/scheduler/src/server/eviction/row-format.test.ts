import assert from 'node:assert/strict'
import { it } from 'node:test'
import { evictedHead } from '../../../test/support/core/evicted.ts'
import { decodeRow, encodeRow, headRow, planParts, type Part } from './row-format.ts'

const golden = `
0001000161a8460200017403020101014d046501c03e010373756d000101000c776f726b666c6f773a774031000170000172
05a001010001010009808080808080800207000102c3a901050173
`.replaceAll('\n', '')

it('a head row is encoded as in stored tables, and is refused if it is not the expected one', () => {
  const row = {
    head: evictedHead,
    parts: [{ entryEnd: 1, signalEnd: 0, length: 9, write: 2 ** 50, checksum: 7 }],
    rest: { payload: '', entries: ['é'], signals: [{ at: 5, text: 's' }] },
  }
  const { bytes, ...ref } = encodeRow(headRow, row, 1)
  assert.equal(Buffer.from(bytes).toString('hex'), golden)
  assert.deepEqual(decodeRow(headRow, bytes, ref), row)
  assert.equal(decodeRow(headRow, bytes, { ...ref, checksum: ref.checksum - 1 }), undefined)
})

it('10,000 evictions leave few parts, and write each entry only a few times', () => {
  const whole = { payload: 'p', entries: [] as string[], signals: [] }
  let parts: Part[] = []
  let [maxCount, writtenLength] = [0, 0]
  for (let i = 0; i < 10_000; i++) {
    whole.entries.push('x'.repeat(492))
    const { kept, spans } = planParts(whole, parts, 8192, 2 ** 20)
    parts = [...kept, ...spans.map((span) => ({ ...span, write: i, checksum: 0 }))]
    maxCount = Math.max(maxCount, parts.length)
    for (const { length } of spans) writtenLength += length
  }
  assert.ok(maxCount < 16, `${maxCount} parts`)
  assert.ok(writtenLength < 7 * 500 * 10_000, `${writtenLength} characters`)
})
