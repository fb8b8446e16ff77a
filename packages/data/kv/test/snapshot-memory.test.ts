import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startNode } from '@settee/test-support/process'

test('taking a snapshot during writes, and installing one, hold no second state', async (t) => {
  const program = new URL('support/snapshot-memory-process.ts', import.meta.url)
  const { code, stderr } = await startNode(t, ['--max-old-space-size=84', program]).ended
  assert.equal(code, 0, stderr)
})
