/**
 * Writes the fixture of the key-value store with the code of the checkout that holds this file.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import type { KvClient } from '@settee/kv'
import { runWriter } from '../run-writer.ts'
import { choosePorts } from '../stored-ports.ts'
import {
  leasedKeyOf,
  nodeNames,
  prefixes,
  readContents,
  readHistory,
  splitKeys,
  startStore,
  type KvRecord,
} from './store.ts'

const folder = process.argv[2]!

/** The clock of a range stands still while the store is down, so a day outlasts every test. */
const dayMs = 86_400_000
const shortLeaseMs = 4000

await runWriter(folder, async (): Promise<KvRecord> => {
  const ports = choosePorts(nodeNames.length)
  const kv = await startStore(new AsyncDisposableStack(), folder, ports, splitKeys)
  for (const prefix of prefixes) await writeRound(kv, `${prefix}in-snapshot/`)
  const longLease = await kv.grantLease({ ttlMs: dayMs })
  for (const prefix of prefixes) await kv.put(`${prefix}long-lease`, 'x', { lease: longLease })
  // The node `c` keeps everything in its log.
  for (const node of ['a', 'b']) await kv.takeSnapshot({ node })
  for (const prefix of prefixes) await writeRound(kv, `${prefix}in-log/`)

  const shortLease = await kv.grantLease({ ttlMs: shortLeaseMs })
  const revisions: number[] = []
  for (const prefix of prefixes)
    revisions.push(await kv.put(leasedKeyOf(prefix), 'x', { lease: shortLease }))
  const [contents, history] = [await readContents(kv), await readHistory(kv, revisions)]
  assert.ok(!shortLease.signal.aborted, 'the lease has ended; repeat this on an idle machine')
  return { ports, revisions, longLeaseId: longLease.id, contents, history }
})

async function writeRound(kv: KvClient, prefix: string): Promise<void> {
  await kv.put(`${prefix}text`, 'first')
  await kv.put(`${prefix}expiring`, 'x', { ttlMs: dayMs })
  await kv.put(`${prefix}deleted`, 'x')
  await kv.transaction({
    if: [{ key: `${prefix}text`, value: 'first' }],
    do: [
      { put: `${prefix}text`, value: '你好' },
      { put: `${prefix}bytes`, value: Uint8Array.of(0, 255, 128) },
      { delete: `${prefix}deleted` },
    ],
  })
  await kv.acquireLock(`${prefix}lock`, 'ada', dayMs)
  await kv.reserve(`${prefix}sequence`, 10, 2n ** 60n)
}
