import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { readSnapshot, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'
import { contentOf } from '../../test/support/core/content.ts'
import { liveDurably, liveFully } from '../../test/support/core/core.ts'
import { liveEvicted } from '../../test/support/core/evicted.ts'
import { liveWithWorkflows } from '../../test/support/core/histories.ts'
import {
  goldenDurableSnapshot,
  goldenEvictedSnapshot,
  goldenWorkflowSnapshot,
  goldenSnapshot,
} from '../../test/support/core/golden.ts'

function restore(hex: string): State {
  const state = new State(4)
  readSnapshot(new ByteReader(Buffer.from(hex, 'hex')), state)
  return state
}

/** The bytes of versions 1 to 3 start with the version, and in version 3 with a flag. */
const cases = [
  { live: liveFully, old: goldenSnapshot, oldHead: '00', flags: '000000' },
  { live: liveDurably, old: goldenDurableSnapshot, oldHead: '00', flags: '000000' },
  { live: liveWithWorkflows, old: goldenWorkflowSnapshot, oldHead: '01', flags: '010000' },
  { live: liveEvicted, old: goldenEvictedSnapshot, oldHead: '0201', flags: '010100' },
]

it('a snapshot of an earlier version restores the whole state', () => {
  for (const { live, old } of cases) assert.equal(contentOf(restore(old)), contentOf(live().state))
})

it('a snapshot is written in version 5, and restores the whole state', () => {
  for (const { live, old, oldHead, flags } of cases) {
    const { state } = live()
    const writer = new ByteWriter()
    writeSnapshot(writer, state)
    const hex = Buffer.from(writer.bytes()).toString('hex')
    const noSections = '00'
    assert.equal(hex, `04${flags}${old.slice(oldHead.length)}${noSections}`)
    assert.equal(contentOf(restore(hex)), contentOf(state))
  }
})

it('a snapshot from a newer release is refused', () => {
  assert.throws(() => restore(`05${goldenSnapshot.slice(2)}`), { code: 'SETTEE_FIELD_FORMAT' })
})
