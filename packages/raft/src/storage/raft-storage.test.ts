import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  describeContent,
  entriesOf,
  metaAt,
  openGroup,
  readSnapshot,
  simulatedOptions,
} from '../../test/support/storage.ts'
import { openRaftStorage } from './raft-storage.ts'

test('votes, entries, truncations and snapshots survive a power loss', async () => {
  const options = simulatedOptions()
  const storage = await openRaftStorage(options)
  const [one, two] = [openGroup(storage, 'one'), openGroup(storage, 'two')]
  const vote = { term: 2, votedFor: 'b#1' }
  await one.store({ entries: entriesOf(1, 9) })
  await one.store({ vote, entries: entriesOf(6, 2, 2, 30_000), commitIndex: 6 })
  await one.saveSnapshot(metaAt(3), [Buffer.from('local')])
  const content = Buffer.alloc(200_000, 'remote')
  await two.store({ entries: entriesOf(1, 60) })
  const download = await two.download(metaAt(50, 2), describeContent(content))
  await download.append(content)
  await download.finish()
  await two.store({ snapshot: metaAt(50, 2) })
  options.files.restart()

  const reopened = await openRaftStorage(options)
  assert.deepEqual(reopened.identity, storage.identity)
  assert.deepEqual(reopened.groups, ['one', 'two'])
  const [first, second] = [openGroup(reopened, 'one'), openGroup(reopened, 'two')]
  const entries = [...entriesOf(4, 2), ...entriesOf(6, 2, 2, 30_000)]
  assert.deepEqual(first.stored, { vote, snapshot: metaAt(3), entries, commitIndex: 6 })
  assert.equal(String(await readSnapshot(first, 3)), 'local')
  assert.deepEqual([second.stored.entries, second.stored.commitIndex], [[], 50])
  assert.deepEqual(await readSnapshot(second, 50), content)
  await reopened.close()
})
