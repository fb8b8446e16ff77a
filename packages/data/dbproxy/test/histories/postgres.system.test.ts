import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readPatched } from '@settee/sim/planted-bug'
import { faults } from './faults.ts'
import { runHistories } from './spawn.ts'

test('histories on PostgreSQL keep their isolation levels', async (t) => {
  const { code, stdout, stderr } = await runHistories(t, 'postgres', '9-14')
  assert.equal(code, 0, stdout + stderr)
})

test('each planted fault still matches the source', () => {
  for (const fault of faults)
    for (const { path } of fault.patches)
      assert.notEqual(readPatched(path, fault), readPatched(path, { name: 'none', patches: [] }))
})
