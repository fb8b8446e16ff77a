import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryRowStore } from '@settee/journal/internal/tables'
import { Failures } from './failures.ts'
import type { EvictionHost } from './ports.ts'

test('a failure of the whole database is no incident of the table, also just after its end', async () => {
  const host = { now: 0, steadyMs: 0, log: { warn() {} } } as unknown as EvictionHost
  const store = Object.assign(new MemoryRowStore(), { isFailing: true })
  const failures = new Failures(host, store, () => {})
  const failWrite = () =>
    assert.rejects(failures.watch('write', Promise.reject(new Error('refused'))), {
      code: 'SETTEE_JOB_BUSY',
    })
  const listKinds = () => Array.from(failures.incidents(), ({ kind }) => kind)

  await failWrite()
  assert.deepEqual(listKinds(), [])
  store.isFailing = false
  assert.deepEqual(listKinds(), [])
  await failWrite()
  assert.deepEqual(listKinds(), ['table'])
})
