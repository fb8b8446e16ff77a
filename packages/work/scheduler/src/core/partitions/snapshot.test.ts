import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { readSnapshot, writeSnapshot } from '../snapshot.ts'
import { State } from '../state.ts'
import { PartitionState } from './state.ts'

it('after a snapshot, a partition still knows which messages it has applied', () => {
  const partition = new PartitionState(1, 'one')
  const inbox = Object.assign(partition.inboxOf(2), { settledUpTo: 5, unsettled: new Set([3]) })
  for (const sequence of [3, 6]) inbox.receipts.set(sequence, { name: 'a', reply: undefined })
  const [writer, state] = [new ByteWriter(), new State(4)]
  writeSnapshot(writer, Object.assign(new State(4), { partition }))
  readSnapshot(new ByteReader(Buffer.from(writer.bytes())), state)
  const restored = state.partition!.inboxOf(2)
  assert.deepEqual(
    [2, 3, 5, 6].filter((sequence) => restored.isSettled(sequence)),
    [2, 5],
  )
  assert.deepEqual(restored.receipts, inbox.receipts)
  assert.deepEqual(state.partition!.receiptCounts, new Map([['a', 2]]))
})
