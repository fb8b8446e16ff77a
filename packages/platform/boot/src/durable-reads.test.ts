import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createManualClock } from '@settee/kit'
import { readDurably } from './durable-reads.ts'
import { defineModule } from './module.ts'

const module = defineModule({ name: 'queue', summary: '', create: () => ({}) })

function startRead() {
  const [clock, flush] = [createManualClock(), Promise.withResolvers<void>()]
  const running = { module, instance: { whenDurable: () => flush.promise } }
  return { clock, flush, response: readDurably(running, clock, () => 'state') }
}

test('what was read is passed on only after the flush', async () => {
  const { clock, flush, response } = startRead()
  assert.equal(await Promise.race([response, nextTurn('waiting')]), 'waiting')
  flush.resolve()
  assert.deepEqual([await response, clock.pendingCount], ['state', 0])
})

test('a flush that fails or stalls makes the read fail', async () => {
  const [failed, stalled] = [startRead(), startRead()]
  await nextTurn()
  failed.flush.reject(new Error('i/o error'))
  await assert.rejects(failed.response, { code: 'SETTEE_HTTP_UNAVAILABLE' })
  stalled.clock.advance(5000)
  await assert.rejects(stalled.response, { code: 'SETTEE_HTTP_UNAVAILABLE' })
})
