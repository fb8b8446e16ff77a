import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import type { KvClient } from '../src/index.ts'
import { KvCluster } from './support/kv-cluster.ts'

const waitForQueue = (kv: KvClient, count: number) =>
  until(async () => (await kv.listLocks())[0]?.waiting === count)

test('waits for a lock outlast an outage that is longer than ttlMs and timeoutMs', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  let skippedMs = 0
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs }
  const [kv, holder] = [await cluster.connect({ clock }), await cluster.connect()]
  await holder.acquireLock('job', 'holder', 600_000)
  const before = kv.lock('job', { ttlMs: 60_000, owner: 'before' })
  await waitForQueue(holder, 1)
  await cluster.stopNode('a')
  const during = kv.lock('job', { ttlMs: 60_000, owner: 'during' })
  const limited = kv.lock('job', { waitMs: 100_000 })
  const stop = new AbortController()
  const aborted = assert.rejects(kv.lock('job', { signal: stop.signal }), /enough/)
  skippedMs = 120_000
  await assert.rejects(limited, { code: /_(UNAVAILABLE|OUTCOME_UNKNOWN)$/ })
  stop.abort(new Error('enough'))
  await aborted
  await cluster.startNode('a')
  await waitForQueue(holder, 2)
  await holder.releaseLock('job', 'holder')
  const first = await before
  assert.equal(first.signal.aborted, false)
  await first.release()
  assert.equal((await during).token, first.token + 1n)
  const closed = assert.rejects(kv.lock('job', { ttlMs: 60_000 }), { code: 'SETTEE_KV_LEASE_LOST' })
  await waitForQueue(holder, 1)
  await kv.close()
  await closed
})

test('a waiter whose lease has ended on the store joins the queue again', async (t) => {
  const cluster = await KvCluster.start(t, 'a')
  const holder = await cluster.connect()
  let isPaused = false
  const heldBack: (() => void)[] = []
  const after = (delayMs: number, callback: () => void) =>
    systemClock.after(delayMs, () => (isPaused ? heldBack.push(callback) : callback()))
  const kv = await cluster.connect({ clock: { ...systemClock, after } })
  await holder.acquireLock('job', 'holder', 600_000)
  const waiting = kv.lock('job', { ttlMs: 500 })
  await waitForQueue(holder, 1)
  isPaused = true
  await waitForQueue(holder, 0)
  isPaused = false
  for (const callback of heldBack) callback()
  await holder.releaseLock('job', 'holder')
  assert.equal((await waiting).name, 'job')
})
