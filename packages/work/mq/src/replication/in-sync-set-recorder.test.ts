import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Journal } from '@settee/journal/internal'
import type { InSyncSet } from '../core/in-sync-set.ts'
import { InSyncSetMachine } from './in-sync-set-machine.ts'
import { InSyncSetRecorder } from './in-sync-set-recorder.ts'
import { Leadership } from './leadership.ts'
import type { ReplicationOptions } from './local-replica.ts'

const alone: InSyncSet = { history: 'c:0', members: [{ id: 'a', address: 'a:1' }], index: 0 }

test('no record is confirmed while the queue is, or may be, recorded as unused', async () => {
  let [recorded, lastIndex, isConfirmed] = [alone, 0, false]
  const commits: (() => void)[] = []
  const record = async (next: InSyncSet): Promise<void> => {
    await new Promise<void>((resolve) => void commits.push(resolve))
    recorded = next
  }
  const options = { clusterId: 'c', recordsUnused: true, recorded: () => recorded, record }
  const log = { stats: () => ({ lastIndex, durableIndex: 0 }) } as Journal
  const leadership = new Leadership({ onChange: () => recorder.update(log), onDeposed() {} })
  const recorder: InSyncSetRecorder = new InSyncSetRecorder(
    options as ReplicationOptions,
    leadership,
    () => alone.members,
  )
  leadership.notifyChange()
  lastIndex = 1
  void recorder.waitForMembers().then(() => (isConfirmed = true))
  for (const expected of [
    [true, false],
    [undefined, true],
  ]) {
    commits.shift()!()
    await setImmediate()
    assert.deepEqual([recorded.isUnused, isConfirmed], expected)
  }
})

test('a snapshot remembers former replicas until the journal is restored from a backup', () => {
  const [machine, copy] = [new InSyncSetMachine(), new InSyncSetMachine()]
  machine.apply({ ...alone, members: [...alone.members, { id: 'b', address: 'b:1' }] })
  machine.apply({ ...alone, history: 'c:7', isUnused: true })
  copy.restore(machine.snapshot())
  assert.deepEqual([copy.recorded, copy.wasReplicated], [machine.recorded, true])
  copy.apply({ ...alone, history: 'restored:0' })
  assert.equal(copy.wasReplicated, false)
})
