import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { readSnapshot, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'
import { contentOf } from '../../test/support/core/content.ts'
import { liveDurably, liveFully } from '../../test/support/core/core.ts'
import { liveEvicted } from '../../test/support/core/evicted.ts'
import { liveLong } from '../../test/support/core/long.ts'
import {
  goldenDurableSnapshot,
  goldenEvictedSnapshot,
  goldenLongSnapshot,
  goldenSnapshot,
} from '../../test/support/core/golden.ts'

function restore(hex: string): State {
  const state = new State(4)
  readSnapshot(new ByteReader(Buffer.from(hex, 'hex')), state)
  return state
}

it('a snapshot is encoded as in stored files, and restores the whole state', () => {
  for (const [{ state }, hex] of [
    [liveFully(), goldenSnapshot],
    [liveDurably(), goldenDurableSnapshot],
    [liveLong(), goldenLongSnapshot],
    [liveEvicted(), goldenEvictedSnapshot],
  ] as const) {
    const writer = new ByteWriter()
    writeSnapshot(writer, state)
    assert.equal(Buffer.from(writer.bytes()).toString('hex'), hex)
    assert.equal(contentOf(restore(hex)), contentOf(state))
  }
})

it('a snapshot from a newer release is refused', () => {
  assert.throws(() => restore(`05${goldenSnapshot.slice(2)}`), { code: 'SETTEE_FIELD_FORMAT' })
})
