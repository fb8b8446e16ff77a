import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { appendEveryKind } from '../../test/support/core/state.ts'
import { applyRecord } from './apply.ts'
import { wholeQueue } from './attributes.ts'
import { decodeRecord, encodeRecord, type Content, type RecordKind } from './records.ts'
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts'
import { QueueState } from './state.ts'

function replay<Kind extends RecordKind>(state: QueueState, kind: Kind, content: Content<Kind>) {
  const writer = new ByteWriter()
  encodeRecord(writer, { kind, at: 1, steadyMs: state.steadyMs, content })
  const place = { segment: state.firstSegment, position: 0, sizeBytes: 1 }
  applyRecord(state, decodeRecord(new ByteReader(writer.bytes())), place)
}

it('a snapshot keeps the attributes', () => {
  const { state, topic } = appendEveryKind()
  state.attributes.apply({ id: topic.id, name: 'owner', value: '账单' })
  const writer = new ByteWriter()
  encodeSnapshot(writer, state)
  const restored = new QueueState(16, 3)
  restoreSnapshot(new ByteReader(writer.bytes()), restored)
  assert.equal(restored.attributes.get(topic.id, 'owner'), '账单')
})

it('an attribute ends with an empty value, or with its topic or subscription', () => {
  const { state, topic } = appendEveryKind()
  const [id] = state.subscriptions.keys()
  const set = (one: number, value: string) =>
    replay(state, 'due', { rows: [], attributes: [{ id: one, name: 'a b', value }] })
  for (const one of [wholeQueue, topic.id, id!]) set(one, 'x')
  assert.deepEqual([...state.attributes.withPrefix(id!, 'a ')], [['b', 'x']])
  replay(state, 'unsubscribed', { id: id! })
  replay(state, 'topicRemoved', { topicId: topic.id })
  set(id!, 'late')
  assert.deepEqual(state.attributes.save(), [{ id: wholeQueue, name: 'a b', value: 'x' }])
  set(wholeQueue, '')
  assert.equal(state.attributes.values.size, 0)
})
