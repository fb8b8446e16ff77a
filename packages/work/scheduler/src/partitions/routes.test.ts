import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock } from '@settee/kit/internal'
import { emptyLayout, indexOf } from '../core/partitions/layout.ts'
import { RoutesFeed } from './routes.ts'

it('a wait for routes ends when a leader moves, and none outlives the stop', async () => {
  const clock = createManualClock()
  const feed = new RoutesFeed(clock)
  feed.set(indexOf(emptyLayout), ['a:1'])
  const moving = feed.read((await feed.read('')).stamp)
  feed.set(indexOf(emptyLayout), ['b:1'])
  const { stamp, addresses } = await moving
  assert.deepEqual(addresses, ['b:1'])
  const waiting = feed.read(stamp)
  feed.stop()
  await waiting
  const repeated = assert.rejects(feed.read(stamp), { code: 'SETTEE_JOB_CLOSED' })
  assert.equal(clock.pendingCount, 0)
  await repeated
})
