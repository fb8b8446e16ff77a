/** Verifies that the fixture has the formats of the queue. */
import assert from 'node:assert/strict'
import { createRetainingJournal, JournalCut } from '@settee/journal/internal'
import { ByteReader } from '@settee/wire/internal'
import {
  decodeRecord,
  restoreSnapshot,
  QueueState,
} from '../../../../packages/work/mq/test/support/stored-formats.ts'
import {
  assertHasKinds,
  assertHasTexts,
  decodeRecords,
  readJournal,
  type StreamCut,
} from '../../stored-content.ts'
import type { Database } from '../database.ts'

const attributes = [
  'queues-pinned',
  'idle-clock',
  'consumers',
  'held-from',
  'report expired',
  'options of paused',
  'offsets of deleted',
  '"perm":4',
]

/** @param dir has a copy of the queue's files. */
export async function assertQueueFormats(database: Database, dir: string): Promise<void> {
  // A backup has the queue's files in place of the stream `mq-files`.
  const cut = await readJournal(database.journalUrl)
  for (const name of ['mq-files', 'mq-accounts']) {
    const { index, packs } = cut.of(name)
    assert.ok(index > 0 && packs.length > 0, `${name} lacks a snapshot or records`)
  }

  const stream = await readQueue(dir)
  const records = decodeRecords(stream, decodeRecord)
  assertHasKinds("the queue's log", records, ['queuesSet', 'committed'])
  assertHasTexts("the queue's log", stream.packs, [
    ...attributes,
    'settee-id',
    'settee-keys',
    'settee-more',
  ])
  assert.partialDeepStrictEqual(records, [
    { kind: 'due', content: { attributes: [{ name: 'idle' }] } },
  ])
  assert.partialDeepStrictEqual(records, [{ kind: 'leased', content: { places: [{}] } }])

  assertHasTexts("the queue's snapshot", [stream.snapshot], attributes)
  const state = new QueueState(1000, 1024)
  restoreSnapshot(new ByteReader(stream.snapshot), state)
  assert.equal(state.topics.get('early')?.queues.count, 16)
  assert.equal(state.subscriptionOf('early', 'billing-early')?.retries.places.size, 2)
  assert.partialDeepStrictEqual(state.attributes.save(), [{ name: 'idle' }])
  assert.deepEqual(
    Array.from(state.halves.values(), ({ group }) => group),
    ['shop-early'],
  )
}

async function readQueue(dir: string): Promise<StreamCut> {
  const stream = new JournalCut().of('mq')
  const journal = createRetainingJournal({ dir })
  await journal.open({
    onSnapshot: (index, bytes) => stream.onSnapshot(index, Uint8Array.from(bytes)),
    onRecord: (_, bytes) => stream.add(bytes),
    onDurable() {},
    onFailed: (error) => assert.fail(error),
  })
  await journal.close()
  return stream
}
