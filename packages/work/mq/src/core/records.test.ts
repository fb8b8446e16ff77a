import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { storedPosition } from './position.ts'
import { noProgress, toCommit } from './queue-progress.ts'
import { decodeRecord, encodeRecord, type Content } from './records.ts'
import { goldenRecords } from '../../test/support/core/golden.ts'
import { appendEveryKind } from '../../test/support/core/state.ts'

const decode = (hex: string) => decodeRecord(new ByteReader(Buffer.from(hex, 'hex')))

it('each kind of record is written and read in the released file format', () => {
  const { records } = appendEveryKind()
  for (const [kind, hex] of Object.entries(goldenRecords)) {
    const record = records.findLast((one) => one.kind === kind)!
    const writer = new ByteWriter()
    encodeRecord(writer, record)
    assert.equal(Buffer.from(writer.bytes()).toString('hex'), hex)
    assert.deepEqual(decode(hex), record)
  }
})

it('the outcomes of dead letters keep their stored numbers', () => {
  for (const [i, how] of ['revived', 'discarded', 'forwarded'].entries()) {
    const { content } = decode(goldenRecords.deadEnded.slice(0, -1) + i)
    assert.deepEqual(content, { id: 2, offsets: [1], how })
  }
})

it('a record kind without golden bytes is treated as one of a newer release', () => {
  const next = Object.keys(goldenRecords).length.toString(16)
  assert.throws(() => decode(next + goldenRecords.tick.slice(2)), { code: 'SETTEE_FIELD_FORMAT' })
})

it('a commit follows a position that release 0.2.0 reads, or refuses if a task is ahead', () => {
  const commit = { ...toCommit(noProgress), acknowledged: [3], consumer: 'ann' }
  const encode = (content: Content<'admitted'>): Buffer => {
    const writer = new ByteWriter()
    encodeRecord(writer, { kind: 'admitted', at: 1, steadyMs: 2, content })
    return Buffer.from(writer.bytes())
  }
  const admission = { id: 2, cursor: 1, work: [] }
  for (const [leavesTaskAhead, format] of [
    [false, 1],
    [true, 2],
  ] as const) {
    const bytes = encode({ ...admission, commit: { ...commit, leavesTaskAhead } })
    const position = storedPosition.read(new ByteReader(bytes.subarray(encode(admission).length)))
    assert.deepEqual([position.format, position.key], [format, ''])
    assert.deepEqual(decode(bytes.toString('hex')).content, { ...admission, commit })
  }
})
