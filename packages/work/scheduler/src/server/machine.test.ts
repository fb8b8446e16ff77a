import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defaultLimits } from '../core/limits.ts'
import { maxPayloadBytes } from '../protocol/worker-api.ts'
import { createMachine } from './machine.ts'

it('a snapshot can hold the maximum amount of open payloads', () => {
  const machine = createMachine()
  const payload = 'x'.repeat(maxPayloadBytes)
  for (let i = 0; machine.state.sizeBytes < defaultLimits.maxOpenBytes; i++) {
    const content = {
      job: 'mail',
      cause: 'call',
      key: `${i}`,
      payload,
      trace: '',
      at: 0,
      priority: 0,
    } as const
    machine.apply({ at: 1, steadyMs: 1, commands: [{ kind: 'call', content }] }, i)
  }
  assert.ok(machine.snapshot().length > defaultLimits.maxOpenBytes)
})

it('a small state, or one of many stubs, is snapshotted without a thread, and the latter less often', () => {
  const machine = createMachine(1)
  const { stubs } = machine.state
  assert.equal(machine.source, undefined)
  for (let i = 0; i <= 20_000; i++) machine.state.jobOf(`job-${i}`)
  assert.notEqual(machine.source, undefined)
  const job = machine.state.jobOf('mail')
  for (let id = 1; id <= 10_000; id++) stubs.add({ job, id, dueAt: 1, write: 1, checksum: 1 }, '')
  assert.deepEqual([machine.source, machine.minSnapshotIntervalBytes!()], [undefined, 800_000])
})
