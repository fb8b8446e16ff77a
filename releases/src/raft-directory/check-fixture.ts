/** Opens the group directory of a release with today's code, and starts a new group without a founder. */
import assert from 'node:assert/strict'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { waitUntilFree } from '../stored-ports.ts'
import { createCounter, startNode, type DirectoryRecord } from './node.ts'

export async function checkRaftDirectory(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.raftDirectory)).path
  const { ports, groups } = readRecord<DirectoryRecord>(folder)
  await waitUntilFree(ports.b)
  const node = stack.adopt(await startNode(folder, 'b', ports), (one) => one.close())
  for (const name of groups)
    assert.equal(await (await node.openGroup(name, createCounter())).submit(1), 2)

  // Only the directory knows that the founder cannot have started this group.
  const group = await node.openGroup('new', createCounter())
  assert.equal(await group.submit(1), 1)
  assert.deepEqual(
    group.status().members.map(({ name }) => name),
    ['b'],
  )
}
