import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { readSnapshot, writeSnapshot } from '../snapshot.ts'
import { State } from '../state.ts'
import { keepLateReply, takeLateReplies } from './late-replies.ts'
import { PartitionState } from './state.ts'

const createState = () => Object.assign(new State(4), { partition: new PartitionState(1, 'one') })

it('a parent gets its own late replies once and in order, also after a snapshot', () => {
  const [state, restored, writer] = [createState(), new State(4), new ByteWriter()]
  keepLateReply(state, 'a', 'first')
  keepLateReply(state, 'b', 'other')
  keepLateReply(state, 'a', 'second')
  writeSnapshot(writer, state)
  assert.deepEqual(takeLateReplies(restored, 'a'), [])
  readSnapshot(new ByteReader(Buffer.from(writer.bytes())), restored)
  assert.deepEqual(takeLateReplies(restored, 'a'), ['first', 'second'])
  assert.deepEqual(takeLateReplies(restored, 'a'), [])
  assert.deepEqual(takeLateReplies(restored, 'b'), ['other'])
})

it('a late reply is kept for ten minutes', () => {
  const state = createState()
  for (const at of [1, 2, 600_002]) keepLateReply(Object.assign(state, { at }), 'a', `at ${at}`)
  assert.deepEqual(takeLateReplies(state, 'a'), ['at 2', 'at 600002'])
})

for (const [count, length] of [
  [4096, 1],
  [16, 2 ** 20],
] as const) {
  it(`the oldest reply is dropped for ${count} newer ones of length ${length}`, () => {
    const [state, text] = [createState(), 'x'.repeat(length)]
    keepLateReply(state, 'oldest', 'x')
    for (let index = 0; index < count; index++) keepLateReply(state, 'a', text)
    assert.deepEqual(takeLateReplies(state, 'oldest'), [])
    assert.equal(takeLateReplies(state, 'a').length, count)
  })
}
