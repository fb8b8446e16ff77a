import assert from 'node:assert/strict'
import { it } from 'node:test'
import { slotOf } from '../../protocol/partition-map.ts'
import { State } from '../state.ts'
import { IdFilter, listFingerprints } from './id-filter.ts'
import { PartitionState } from './state.ts'

it('a filter has the remembered, displaced and evicted ids and the receipts of the wanted slots', () => {
  const state = new State(8)
  const names = Array.from({ length: 40 }, (_, i) => `mail/${i}`)
  state.partition = new PartitionState(0, '')
  state.recentCalls.advance(0)
  for (const [i, name] of names.entries()) {
    if (i < 30) state.recentCalls.set(name, i + 1)
    else state.partition.receiptCounts.set(name, 1)
  }
  const stub = { job: state.jobOf('saga:s@1'), id: 99, dueAt: 1, write: 1, checksum: 1 }
  state.stubs.add(stub, 'saga:s@/evicted')
  const isWanted = (slot: number): boolean => slot % 2 === 0
  const filter = new IdFilter(1, listFingerprints(state, isWanted))
  assert.deepEqual(
    [...names, 'saga:s@/new', 'saga:s@/evicted'].filter((name) => filter.mayHold(name)),
    [...names.filter((name) => isWanted(slotOf(name))), 'saga:s@/evicted'],
  )
})
