import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTraceIds } from './trace-ids.ts'

test('ids of traces are those of SOFATracer, and different within a ms', () => {
  const next = createTraceIds({ now: () => 1_403_169_275_002 }, '10.209.52.143', 56_696)
  assert.match(next(), /^0ad1348f1403169275002\d{4}56696[a-f]{2}$/)
  const ids = new Set(Array.from({ length: 8001 }, next))
  assert.equal(ids.size, 8001)
})

test('containers with one ip and process have different ids', () => {
  const tailOf = (): string => createTraceIds({ now: () => 1 }, '172.17.0.2', 1)().slice(-7)
  assert.ok(new Set(Array.from({ length: 4 }, tailOf)).size > 1)
})
