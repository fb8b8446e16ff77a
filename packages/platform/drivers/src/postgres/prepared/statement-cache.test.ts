import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { StatementCache } from './statement-cache.ts'

function createCache(backendPid: number) {
  const clock = createManualClock()
  const cache = new StatementCache({ pid: 1 }, clock)
  cache.policy.setting = true
  cache.policy.setBackendPid(backendPid)
  assert.equal(cache.use('a'), undefined)
  return { cache, clock, first: cache.use('a')! }
}

test('statements that run once evict nothing', () => {
  const { cache, first } = createCache(1)
  for (let i = 0; i < 1000; i++) assert.equal(cache.use(`b${i}`), undefined)
  assert.equal(cache.use('a'), first)
})

test('a statement is replaced after many uses, and after some time', () => {
  const { cache, clock, first } = createCache(1)
  for (let i = 1; i < 1000; i++) assert.equal(cache.use('a'), first)
  const second = cache.use('a')
  clock.advance(30_000)
  assert.notEqual(cache.use('a'), second)
  assert.deepEqual(cache.takeEvicted(), [first, second])
})

test('behind a pooler, a stale statement gets another text and name', () => {
  const { cache, first } = createCache(2)
  cache.invalidate()
  const second = cache.use('a') ?? cache.use('a')!
  assert.notEqual(second.text, first.text)
  assert.notEqual(second.name, first.name)
})
