import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { sleep } from '@settee/kit'
import { eventually, TestCluster } from '@settee/test-support/raft-cluster'
import { encodeCall, put, testLimits } from '../../test/support/kv-machine.ts'
import type { ReplyOf } from '../protocol/messages.ts'
import { encodeServerCommand } from '../core/machine.ts'
import { RangeServer } from './range-server.ts'

/** Three nodes in simulated time, whose monotonic clocks are hours apart. */
async function startRanges(t: TestContext) {
  const cluster = await TestCluster.create(t)
  const { clock } = cluster
  const ranges = new Map<string, RangeServer>()
  let offsetMs = 0
  async function start(name: string): Promise<void> {
    const ownOffsetMs = (offsetMs += 3_600_000)
    const range = new RangeServer({
      config: { range: 0, splitKeys: [], limits: testLimits },
      clock: { ...clock, monotonic: () => clock.monotonic() + ownOffsetMs },
      maxWaiters: 1,
      maxWatches: 1,
      snapshotAfterBytes: undefined,
      onApplied: () => {},
    })
    t.after(() => range.close())
    await range.open(await cluster.start(name))
    ranges.set(name, range)
  }
  await Promise.all(['a', 'b', 'c'].map(start))
  const findLeader = () => eventually(() => [...ranges].find(([, range]) => range.isServing))
  return { cluster, ranges, findLeader }
}

test('a new leader continues a time to live: it neither ends it early nor restarts it', async (t) => {
  const { cluster, ranges, findLeader } = await startRanges(t)
  const { clock } = cluster
  const [name, first] = await findLeader()
  const opened = await first.group.submit(encodeServerCommand({ type: 'openSession', nonce: 1 }))
  const call = {
    session: (opened as ReplyOf<'number'>).value,
    nonce: 1,
    serial: 0,
    firstPending: 0,
  }
  const startMs = clock.monotonic()
  await first.group.submit(encodeCall(call, put('a', '', 2000)))
  await sleep(1000, clock)
  await cluster.stop(name)
  ranges.delete(name)
  const [, next] = await findLeader()
  await eventually(() => next.machine.store.items.size === 0)
  const livedMs = clock.monotonic() - startMs
  assert.ok(livedMs >= 2000 && livedMs < 2500, `${livedMs} ms`)
})

test('a leader limits its waiting requests, and redirects them when it steps down', async (t) => {
  const { findLeader } = await startRanges(t)
  const [, range] = await findLeader()
  const replies: string[] = []
  for (const [id, start] of ['a', 'b'].entries()) {
    range.wait(
      { type: 'watch', start, end: 'z', after: 0 },
      (reply) => replies.push(reply.type === 'refused' ? reply.code : reply.type),
      { connection: replies, id },
    )
  }
  await range.group.transferLeadership()
  await eventually(() => replies.length === 2)
  assert.deepEqual(replies, ['SETTEE_KV_BUSY', 'retry'])
})
