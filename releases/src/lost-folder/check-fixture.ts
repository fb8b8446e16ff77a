/** Starts today's code with an empty folder on each journal that expects no messages. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sharePostgres } from '@settee/databases/shared'
import { withPool } from '../data/postgres.ts'
import { waitForResponses } from '../data/responses.ts'
import { createOperatorApi, eventually } from '../processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { waitUntilFree } from '../stored-ports.ts'
import { journalUrlOf, startSingleNode, type LostFolderRecord } from './node.ts'

export async function checkLostFolder(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.lostFolder)).path
  const record = readRecord<LostFolderRecord>(folder)
  const { url } = stack.adopt(await sharePostgres(), (database) => database.stop())
  await withPool(url, (pool) => pool.query(readFileSync(join(folder, 'database.sql'), 'utf8')))
  for (const cluster of ['unused', 'restored'] as const) {
    await waitUntilFree(record.clusterPort)
    await using node = await startSingleNode(
      journalUrlOf(url, cluster),
      join(folder, cluster),
      record,
    )
    const api = createOperatorApi(node.url)
    if (cluster === 'restored') {
      await waitForResponses(api, { '/system/incidents': /"noCopy"/ })
      await api('POST /mq/replicas/accept-loss', {})
    }
    await eventually(() => api('POST /mq/topics/paid/queues', { count: 8 }))
    assert.partialDeepStrictEqual(await api('GET /mq/topics/paid'), { messageTotal: 0 })
  }
}
