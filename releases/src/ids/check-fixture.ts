/** Finds the ids that a release has remembered, with today's code. */
import assert from 'node:assert/strict'
import { InternalRecentIds } from '@settee/kit/internal'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'

export interface IdRecord {
  readonly capacity: number
  readonly count: number
  readonly nowMs: number
  /** In base64. */
  readonly buffers: readonly string[]
}

export async function checkIds(release: string): Promise<void> {
  using folder = unpackFixture(release, snapshotFiles.ids)
  const { capacity, count, nowMs, buffers } = readRecord<IdRecord>(folder.path)
  const ids = new InternalRecentIds(capacity)
  ids.restore(buffers.map((text) => Buffer.from(text, 'base64')))
  ids.advance(nowMs)
  for (let i = 0; i < count; i++) assert.equal(ids.find(`订单-${i}`), i)
  assert.equal(ids.find(`订单-${count}`), undefined)
  assert.equal(ids.countDisplaced(nowMs), count - capacity)
}
