import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import type { KvChange, KvWatch } from '../src/index.ts'
import { KvCluster } from './support/kv-cluster.ts'

async function takeFirst(watch: KvWatch): Promise<KvChange> {
  for await (const change of watch) return change
  throw new Error('the watch has ended')
}

test('open watches are no pending calls, and the client and the node limit them', async (t) => {
  const cluster = await KvCluster.start(t, 'a', { maxWatches: 3, maxWaiters: 1 })
  const kv = await cluster.connect({ maxPendingCalls: 1, maxWatches: 3 })
  const other = await cluster.connect()
  const watches = await Promise.all(['a', 'b', 'c'].map((key) => kv.watch({ key })))
  const busy = { code: 'SETTEE_KV_BUSY', message: /maxWatches/ }
  await assert.rejects(kv.watch({ key: 'd' }), busy)
  await kv.put('x', '')
  await kv.get('x')
  await assert.rejects(takeFirst(await other.watch({ key: 'd' })), busy)
  const lock = await kv.lock('job', { ttlMs: 600_000 })
  const next = other.lock('job', { ttlMs: 600_000 })
  await until(async () => (await other.listLocks())[0]!.waiting === 1)
  await lock.release()
  await next
  watches[0]!.close()
  const replacement = await kv.watch({ key: 'd' })
  await kv.put('d', '')
  assert.equal((await takeFirst(replacement)).events[0]!.key, 'd')
})

test('quiet watches cause no messages, and resume after the history has been replaced', async (t) => {
  const options = { splitKeys: ['m'], limits: { historyBytes: 8000 } }
  const cluster = await KvCluster.start(t, 'a', options)
  let receivedBytes = 0
  const relay = await startRelay(t, cluster.members.a!, {
    filterResponse: (bytes) => ((receivedBytes += bytes.length), bytes),
  })
  const kv = await cluster.connect({}, `raft://${relay.address}`)
  const writer = await cluster.connect()
  const quiet = await Promise.all(
    Array.from({ length: 500 }, (_, at) => kv.watch({ key: `a${at}` })),
  )
  const wide = await kv.watch({ start: 'c', end: 'z' })
  await kv.get('a')
  receivedBytes = 0
  for (let count = 0; count < 60; count++) await writer.put('b', 'x'.repeat(300))
  await kv.get('a')
  assert.ok(receivedBytes < 1500, `${receivedBytes} bytes`)

  await writer.put('n', '')
  const { position } = await takeFirst(wide)
  assert.ok(position[0]! >= cluster.servers.get('a')!.status()[0]!.oldestRevision)
  relay.cut()
  await writer.put('a7', '')
  assert.equal((await takeFirst(quiet[7]!)).revision, 61)
  await cluster.stopNode('a')
  await cluster.startNode('a')
  await writer.put('a8', '')
  assert.equal((await takeFirst(quiet[8]!)).revision, 62)
})
