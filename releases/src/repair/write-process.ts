/**
 * Writes the fixture of an unfinished repair with the code of the checkout that holds this file. The
 * journal and the queue have each lost a record, and the tables are lost. The repair has removed all
 * evidence of that, and has stopped before its report.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { repairFolder, type FolderRepair } from '@settee/server/internal/backup'
import * as settee from 'settee'
import { createApi, eventually } from '../processes.ts'
import { runWriter } from '../run-writer.ts'
import { startServer } from '../state/stores.ts'
import type { RepairRecord } from './check-fixture.ts'

// The progress of a repair holds the paths that it was given.
process.chdir(process.argv[2]!)

await runWriter('.', async (): Promise<RepairRecord> => {
  await fillFolder()
  await damage('data/mq', 'order-second')
  await damage('data/journal', 'kept second')
  rmSync('data/tables', { recursive: true })

  let result!: FolderRepair
  const report = (found: FolderRepair): never => {
    result = found
    throw new Error('interrupted')
  }
  const options = { isDryRun: false, isOnlyCopy: false, laterRecords: 'keep', report } as const
  await assert.rejects(repairFolder('data', options), /interrupted/)
  const { journal, queue, tables } = result
  assert.deepEqual([journal!.losses.length, queue!.lostCount, tables!.keptCount], [1, 1, 0])
  const { keptIn: _keptIn, ...queueLosses } = queue!
  return { journal, queue: queueLosses, tables }
})

async function fillFolder(): Promise<void> {
  await using server = await startServer('.', '--job.evict-after=1ms')
  const argv = [`--url=${server.url}`, '--log.level=off']
  const app = await settee.createApp({ name: 'shop' }).start({ argv })
  const reminder = settee.job<number>('reminder')
  await settee.jobs(app.context).enqueue(reminder, 1, { at: new Date('2120-01-01') })
  await eventually(() => assert.ok(existsSync('data/tables.created')))
  for (const word of ['first', 'second', 'third']) {
    const document = { group: 'g', content: `kept ${word}`, by: 'ada', why: 'fixture' }
    await createApi(server.url)(`POST /config/documents/${word}/publish`, document)
    await settee.producer(app.context).send(settee.topic('orders'), `order-${word}`)
  }
  await app.stop()
  assert.equal(await server.stop('SIGTERM'), 0)
}

/** Overwrites the start of `text` with more than a checksum can correct. */
async function damage(folder: string, text: string): Promise<void> {
  await using file = await open(join(folder, 'segment-0000000000000001.log'), 'r+')
  const { buffer } = await file.read(Buffer.alloc(2 ** 16))
  assert.ok(buffer.includes(text))
  await file.write('####', buffer.indexOf(text))
}
