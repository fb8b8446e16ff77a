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

it('a state of many stubs is snapshotted less often, and without a thread', () => {
  const machine = createMachine(1)
  const { stubs } = machine.state
  assert.notEqual(machine.source, undefined)
  const job = machine.state.jobOf('mail')
  for (let id = 1; id <= 10_000; id++) stubs.add({ job, id, dueAt: 1, write: 1, checksum: 1 }, '')
  assert.deepEqual([machine.source, machine.minSnapshotIntervalBytes!()], [undefined, 800_000])
})
