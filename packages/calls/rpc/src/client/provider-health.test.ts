import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { ProviderHealth } from './provider-health.ts'

function createHealth() {
  const clock = createManualClock()
  const seen = { heartbeatCount: 0, isPending: false, verdicts: [] as (string | undefined)[] }
  const health = new ProviderHealth({
    clock,
    sendHeartbeat: () => {
      seen.heartbeatCount++
    },
    hasPendingCalls: () => seen.isPending,
    onChange() {},
    onStatus: (problem) => void seen.verdicts.push(problem),
  })
  const timeOut = (timeoutMs = 1000): void => {
    health.onSend(true)
    health.onFrame()
    health.onTimeout(timeoutMs, health.answerCount)
  }
  return { clock, seen, health, timeOut }
}

test('a provider that sends nothing is silent after 1.5 s, also on a new connection, until it sends', () => {
  const { clock, seen, health } = createHealth()
  health.onSend(false)
  clock.advance(1499)
  assert.deepEqual([health.isSilent, seen.heartbeatCount], [false, 1])
  clock.advance(1)
  health.onDisconnected()
  health.onConnected()
  clock.advance(60_000)
  assert.ok(health.isSilent)
  health.onFrame()
  assert.deepEqual([health.isSilent, seen.verdicts.length], [false, 2])
})

test('a slow call does not count as silence while heartbeats are answered, and an idle provider gets no heartbeats', () => {
  const { clock, seen, health } = createHealth()
  seen.isPending = true
  health.onSend(true)
  for (let answered = 0; clock.monotonic() < 30_000; clock.advance(100)) {
    if (answered < seen.heartbeatCount) health.onFrame()
    answered = seen.heartbeatCount
  }
  seen.isPending = false
  health.onFrame()
  const { heartbeatCount } = seen
  clock.advance(60_000)
  assert.deepEqual([seen.verdicts, seen.heartbeatCount], [[], heartbeatCount])
})

test('after three timeouts a provider gets single trial calls, at growing intervals, until it answers', () => {
  const { clock, health, timeOut } = createHealth()
  for (let count = 0; count < 3; count++) timeOut()
  for (const pauseMs of [2000, 4000, 8000, 15_000, 15_000]) {
    clock.advance(pauseMs - 1)
    assert.ok(health.isEjected)
    clock.advance(1)
    assert.ok(!health.isEjected)
    timeOut()
  }
  health.onAnswer()
  health.onSend(true)
  assert.ok(!health.isEjected)
})

test('timeouts between answers, and timeouts of calls with very short deadlines, eject no provider', () => {
  const { health, timeOut } = createHealth()
  const countAtSend = health.answerCount
  health.onAnswer()
  for (let count = 0; count < 5; count++) {
    health.onTimeout(1000, countAtSend)
    timeOut(10)
  }
  assert.ok(!health.isEjected)
})
