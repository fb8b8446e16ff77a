import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts'
import { QueueState } from './state.ts'
import { goldenSnapshot } from '../../test/support/core/golden.ts'
import { appendEveryKind } from '../../test/support/core/state.ts'

function encode(state: QueueState): string {
  const writer = new ByteWriter()
  encodeSnapshot(writer, state)
  return Buffer.from(writer.bytes()).toString('hex')
}

function restore(hex: string): QueueState {
  const state = new QueueState(16, 3)
  restoreSnapshot(new ByteReader(Buffer.from(hex, 'hex')), state)
  return state
}

/** The same state in version 2, with all later parts, which are empty. */
const newestSnapshot = `01${goldenSnapshot.slice(2)}000000000000000000010000`

it('a snapshot is written in the newest format, also after a restart', () => {
  assert.equal(encode(appendEveryKind().state), newestSnapshot)
  for (const hex of [goldenSnapshot, newestSnapshot])
    assert.equal(encode(restore(hex)), newestSnapshot)
})

it('a snapshot holds all of the state but the entries of written pages', () => {
  const { state, topic } = appendEveryKind()
  topic.pageOf(0)!.entries = undefined
  state.revivalCount = 0
  for (const hex of [goldenSnapshot, newestSnapshot]) assert.deepEqual(restore(hex), state)
})

it('a snapshot of a newer release is refused', () => {
  assert.throws(() => restore(`02${goldenSnapshot.slice(2)}`), { code: 'SETTEE_FIELD_FORMAT' })
})

it('the finished counts of removed groups are kept, and read from a snapshot that ends with them', () => {
  const { state, topic } = appendEveryKind()
  topic.finishedCount = 2
  for (const hex of [encode(state), `${goldenSnapshot}00010102`])
    assert.equal(restore(hex).topicsById.get(topic.id)!.finishedCount, 2)
  assert.throws(() => restore(`${goldenSnapshot}01010102`), { code: 'SETTEE_FIELD_FORMAT' })
})

it('a reused id is still known after a restart', () => {
  const { state, topic } = appendEveryKind()
  assert.equal(state.isReused(topic, 'a'), false)
  state.markReused(topic, 'a')
  for (const one of [state, restore(encode(state))])
    assert.deepEqual([one.isReused(topic, 'a'), one.isReused(topic, 'b')], [true, false])
})
