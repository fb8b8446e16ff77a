/** Finishes the repair that a release has begun with today's code, and starts on the folder. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { findDifferences } from '../data/responses.ts'
import { createApi, runSettee } from '../processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { startServer } from '../state/stores.ts'

/** The losses that the interrupted repair was about to report. */
export type RepairRecord = Readonly<Record<'journal' | 'queue' | 'tables', unknown>>

export async function checkRepair(release: string): Promise<void> {
  using folder = unpackFixture(release, snapshotFiles.repair)
  await assert.rejects(async () => {
    await using _server = await startServer(folder.path)
  }, /settee repair/)

  const output = await runSettee(['repair', `--data=${join(folder.path, 'data')}`, '--json'])
  const report = JSON.parse(output) as { queue: { keptIn: string }; quarantineDir: string }
  assert.deepEqual(findDifferences(readRecord<RepairRecord>(folder.path), report, 'repair'), [])
  // The folder had another path when the repair began.
  assert.equal(report.queue.keptIn, report.quarantineDir)

  await using server = await startServer(folder.path)
  const show = async (path: string) => JSON.stringify(await createApi(server.url)(`GET ${path}`))
  for (const word of ['first', 'third'])
    assert.match(await show(`/config/documents/${word}?group=g`), new RegExp(`kept ${word}`))
  const messages = await show('/mq/topics/orders/messages')
  assert.deepEqual(messages.match(/order-\w+/g), ['order-first', 'order-third'])
}
