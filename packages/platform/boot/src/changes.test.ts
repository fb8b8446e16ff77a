import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMemoryJournal, createReplica, type MemoryJournal } from '@settee/journal/internal'
import { createManualClock } from '@settee/kit'
import { ChangeMachine } from './change-machine.ts'
import { ReplicatedChangeLog, type ChangeLog } from './changes.ts'

const start = {
  by: 'ada',
  why: '',
  module: 'tx',
  method: 'repair',
  request: {},
  message: 'Repairs.',
}

async function openLog(): Promise<{ readonly log: ChangeLog; readonly journal: MemoryJournal }> {
  const journal = createMemoryJournal({ maxRecordBytes: 1000 })
  const machine = new ChangeMachine()
  const replica = createReplica({ journal, machine })
  await replica.start()
  return { log: new ReplicatedChangeLog(machine, replica, createManualClock()), journal }
}

const done = (after = '') => ({
  result: 'repaired',
  end: { message: 'repaired', before: '', after, undo: null },
})

test('a change that has begun is completed even if the disk fills up meanwhile', async () => {
  const { log, journal } = await openLog()
  const result = await log.record(start, async () => {
    journal.setFull(true)
    return done()
  })
  assert.equal(result, 'repaired')
  assert.equal(log.list(1)[0]!.outcome, 'done')
})

test('a successful change is not reported as refused when recording its end fails', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning', () => {})
  const { log } = await openLog()
  assert.equal(await log.record(start, async () => done('x'.repeat(1000))), 'repaired')
  assert.equal(log.list(1)[0]!.outcome, 'lost')
  assert.match(
    String(warnings.mock.calls[0]?.arguments[0]),
    /change 1 was done, but is shown as lost: .* over the limit/,
  )
})

test('a refusal reaches the caller even if recording it fails', async (t) => {
  t.mock.method(process, 'emitWarning', () => {})
  const { log } = await openLog()
  const refusal = new Error('x'.repeat(1000))
  await assert.rejects(
    log.record(start, () => Promise.reject(refusal)),
    (error) => error === refusal,
  )
})
