/**
 * The control plane refuses data that a newer release has written to any stream, and leaves it
 * unchanged.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { exitCodeOf } from '@settee/boot'
import {
  createFileJournal,
  createFileJournalGroup,
  unpack,
  type Journal,
} from '@settee/journal/internal'
import type { SetteeError } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { createControlPlane } from './index.ts'

const streams = [
  'tx',
  'job',
  'mq',
  'mq-accounts',
  'config',
  'login',
  'alerts',
  'sharding',
  'changes',
  'xxl',
  'state',
]
const places = ['record', 'snapshot'] as const
const small = { segmentBytes: 2 ** 18, maxRecordBytes: 2 ** 16 }
const marked = Buffer.from('#settee-v2 and what a later release puts behind it')
const bothVersions =
  /it has format version 2, and this release reads up to version 1; run the newer/

type Place = (typeof places)[number]

async function write(journal: Journal, place: Place, bytes: Uint8Array): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers()
  await journal.open({ onSnapshot() {}, onRecord() {}, onDurable: resolve, onFailed: reject })
  journal.append(bytes)
  await promise
  if (place === 'snapshot') await journal.saveSnapshot(1, bytes)
  await journal.close()
}

/** @returns the message of the refusal. */
async function refusalOf(dataDir: string): Promise<string> {
  await using stack = new AsyncDisposableStack()
  const error = await startControlPlane(stack, createControlPlane({ dataDir })).then(
    () => assert.fail('it has started'),
    (cause: SetteeError) => cause,
  )
  assert.equal(exitCodeOf(error), 3, error.message)
  return `${error.code} ${error.message}`
}

async function refusalOfStream(stream: string, place: Place, bytes: Uint8Array): Promise<string> {
  const dir = createTemporaryFolder(untilExit)
  const options = { dir: join(dir, 'journal'), ...small }
  const before = createFileJournalGroup(options)
  await before.start()
  await write(before.journal(stream), place, bytes)
  await before.stop()
  const refusal = await refusalOf(dir)
  const after = createFileJournalGroup(options)
  await after.start()
  const { snapshot, packs } = (await after.cut().finally(() => after.stop())).of(stream)
  const kept = [snapshot, ...packs.flatMap((pack) => [...unpack(pack)])]
  assert.deepEqual(Buffer.concat(kept), bytes, 'the stream is unchanged')
  return refusal
}

for (const place of places) {
  for (const stream of streams) {
    test(`a ${place} of version 2 in the stream "${stream}"`, async () => {
      const refusal = await refusalOfStream(stream, place, marked)
      assert.match(refusal, new RegExp(`^SETTEE_JOURNAL_FORMAT in the stream "${stream}" of `))
      assert.match(refusal, bothVersions)
    })
  }

  test(`a ${place} of version 2 in the log of the queue`, async (t) => {
    const dir = createTemporaryFolder(t)
    await write(createFileJournal({ dir: join(dir, 'mq'), ...small }), place, marked)
    const refusal = await refusalOf(dir)
    assert.match(refusal, /^SETTEE_JOURNAL_FORMAT .* of the queue/)
    assert.match(refusal, bothVersions)
  })
}

for (const [stream, record] of [
  ['config', { kind: 'later', key: { namespace: 'a', group: 'b', dataId: 'c' } }],
  ['login', { kind: 'later', name: 'ada' }],
  ['alerts', { table: 'later', key: 'a' }],
] as const) {
  test(`a record of an unknown kind in the stream "${stream}"`, async () => {
    const refusal = await refusalOfStream(stream, 'record', Buffer.from(JSON.stringify(record)))
    assert.match(refusal, /^SETTEE_JOURNAL_FORMAT .* the kind "later", which this release does not/)
  })
}

test('the version byte of the snapshot of the scheduler', async () => {
  const refusal = await refusalOfStream('job', 'snapshot', Buffer.of(5))
  assert.match(
    refusal,
    /it has format version 6, and this release reads up to version 5; run the newer/,
  )
})

test('a stream that this release does not know', async () => {
  const refusal = await refusalOfStream('later', 'record', marked)
  assert.match(refusal, /^SETTEE_BOOT_FORGOTTEN_STATE .* state of later, .* newer release/)
})
