/** Starts today's code on each journal that node.ts lists. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { forkNode } from '@settee/test-support/process'
import { withPool } from '../data/postgres.ts'
import { waitForResponses } from '../data/responses.ts'
import { createOperatorApi, environmentWith, eventually, startControlPlane } from '../processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { waitUntilFree } from '../stored-ports.ts'
import {
  flagsOf,
  instanceScript,
  journalUrlOf,
  moveMessages,
  type LostFolderRecord,
} from './node.ts'

export async function checkLostFolder(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.lostFolder)).path
  const record = readRecord<LostFolderRecord>(folder)
  const { url } = stack.adopt(await sharePostgres(), (database) => database.stop())
  await withPool(url, (pool) => pool.query(readFileSync(join(folder, 'database.sql'), 'utf8')))
  for (const cluster of ['unused', 'restored', 'replicated', 'moving'] as const) {
    await waitUntilFree(record.clusterPort)
    const flags = flagsOf(journalUrlOf(url, cluster), join(folder, cluster), record)
    // Without its mark, `replicated` would refuse to start, like a single node.
    if (cluster !== 'replicated') flags.push('--cluster.single')
    await using node = await startControlPlane([
      'server',
      ...flags,
      `--http.port=${await freePort()}`,
    ])
    const api = createOperatorApi(node.url)
    if (cluster === 'moving') {
      await eventually(async () =>
        assert.partialDeepStrictEqual(await api('GET /mq/store'), { store: 'folder' }),
      )
      await moveMessages(api, 'database')
    } else if (cluster !== 'unused') {
      await waitForResponses(api, { '/system/incidents': /"noCopy"/ })
      await api('POST /mq/replicas/accept-loss', {})
    }
    await eventually(() => api('POST /mq/topics/paid/queues', { count: 8 }))
    assert.partialDeepStrictEqual(await api('GET /mq/topics/paid'), {
      messageTotal: cluster === 'moving' ? 1 : 0,
    })
  }
  const instance = forkNode(
    stack,
    [instanceScript, journalUrlOf(url, 'takeover'), join(folder, 'takeover')],
    { env: environmentWith() },
  )
  assert.equal(await instance.nextMessage(), 'sent')
}
