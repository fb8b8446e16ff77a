/** Opens a key-value store that a release has restored, and restores its backup with today's code. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { findDifferences } from '../data/responses.ts'
import { prefixes, readContents } from '../kv/store.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { waitUntilFree } from '../stored-ports.ts'
import { restore, startNode, type KvBackupRecord } from './store.ts'

export async function checkKvBackup(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.kvBackup)).path
  const record = readRecord<KvBackupRecord>(folder)
  await waitUntilFree(record.port)
  const restored = await startNode(stack, join(folder, 'restored'), record.port)
  assert.deepEqual(findDifferences(record.restored, await readContents(restored), 'store'), [])
  assert.partialDeepStrictEqual(await restored.status(), record.identity)

  const [dir, port] = [join(folder, 'again'), await freePort()]
  await restore(folder, dir, port)
  const kv = await startNode(stack, dir, port)
  // A restore starts a new history, in which revisions and fencing tokens are higher.
  const { entries, locks, ranges } = record.original
  const kept = {
    entries: entries.map(({ modifyRevision: _revision, ...entry }) => entry),
    locks: locks.map(({ token: _token, ...lock }) => lock),
    ranges,
  }
  const contents = await readContents(kv)
  assert.deepEqual(findDifferences(kept, contents, 'backup'), [])
  for (const [i, { token }] of locks.entries())
    assert.ok(BigInt(contents.locks[i]!.token) > BigInt(token))
  for (const prefix of prefixes)
    assert.ok((await kv.reserve(`${prefix}sequence`, 1)) > 2n ** 60n + 10n)
}
