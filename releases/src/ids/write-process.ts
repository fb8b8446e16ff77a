/**
 * Writes the blocks of displaced ids that snapshots hold, with the code of the checkout that holds
 * this file. A server has such blocks only after 500,000 ids, so a small table writes them.
 *
 *     node write-process.ts FOLDER
 */
import { InternalRecentIds } from '@settee/kit/internal'
import { runWriter } from '../run-writer.ts'
import type { IdRecord } from './check-fixture.ts'

await runWriter(process.argv[2]!, async (): Promise<IdRecord> => {
  const [capacity, count, intervalMs] = [10, 200, 1000]
  const ids = new InternalRecentIds(capacity)
  for (let i = 0; i < count; i++) {
    ids.advance(i * intervalMs)
    ids.set(`订单-${i}`, i)
  }
  const buffers = ids.save().map((bytes) => Buffer.from(bytes).toString('base64'))
  return { capacity, count, nowMs: count * intervalMs, buffers }
})
