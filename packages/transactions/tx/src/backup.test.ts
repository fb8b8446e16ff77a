import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JournalCut, unpack } from '@settee/journal/internal'
import { ByteReader } from '@settee/wire/internal'
import { dropReservedXids } from './backup.ts'
import { createCoordinatorMachine } from './core/machine.ts'

test('a restore drops the reservations of a snapshot, and adds no record without them', () => {
  const machine = createCoordinatorMachine()
  function listAddedRecords(): Uint8Array[] {
    const cut = new JournalCut()
    cut.of('tx').onSnapshot(1, machine.snapshot())
    return dropReservedXids(cut)
      .of('tx')
      .packs.flatMap((pack) => [...unpack(pack)])
  }
  assert.deepEqual(listAddedRecords(), [])
  const owner = { applicationId: 'shop', transactionServiceGroup: 'default', callerHash: '' }
  const terms = { address: 'tc:1', firstId: 1, count: 2, name: 'pay', timeoutMs: 1000, ...owner }
  machine.apply({ kind: 'reserve', terms, returnedId: 0, now: 1 }, 1)
  for (const record of listAddedRecords()) machine.apply(machine.decode(new ByteReader(record)), 2)
  assert.deepEqual(machine.state.reservations.blocks, [])
})
