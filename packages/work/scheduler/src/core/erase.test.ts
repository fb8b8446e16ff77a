import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { eraseRecord, liveErased } from '../../test/support/core/erased.ts'
import { applyRecord } from './apply.ts'
import { isErased } from './erase.ts'
import { endedFiringsOf } from './ended-lists.ts'
import { readSnapshot, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'

it('a snapshot has the erased firing, and the erasure for the archives', () => {
  const writer = new ByteWriter()
  writeSnapshot(writer, liveErased().state)
  const state = new State(4)
  readSnapshot(new ByteReader(Buffer.from(writer.bytes())), state)
  const firing = state.durables.get('workflow:w@/b')!
  const { entries, signals, result } = firing.history!
  assert.deepEqual([isErased(firing), entries, signals.length, result], [true, ['e'], 1, 'r'])
  assert.deepEqual(endedFiringsOf(state, firing.job), [firing])
  assert.deepEqual([...state.histories!.erasures], [['workflow:w@/b', 1000]])
})

it('an open firing, or another than the expected one, is not erased', () => {
  const { state } = liveErased()
  const open = state.durables.get('workflow:w@/a')!
  for (const id of [open.id, 0])
    assert.deepEqual(applyRecord(state, eraseRecord('workflow:w@/a', id)), [0])
  assert.deepEqual([isErased(open), state.histories!.erasures.size], [false, 1])
})

it('the latest 100,000 erasures are remembered, also of work that only an archive has', () => {
  const { state } = liveErased()
  const { erasures } = state.histories!
  for (let i = 1; i < 100_000; i++) erasures.set(`workflow:w@/${i}`, 0)
  assert.deepEqual(applyRecord(state, eraseRecord('workflow:w@/archived', 0)), [1])
  assert.deepEqual(
    [erasures.size, erasures.has('workflow:w@/b'), erasures.get('workflow:w@/archived')],
    [100_000, false, 1000],
  )
})

it('the id of an erased firing leads to what remains of it', () => {
  assert.deepEqual(liveErased().state.durables.get('workflow:w@/b')?.history?.entries, ['e'])
})
