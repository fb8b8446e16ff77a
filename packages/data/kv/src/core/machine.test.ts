import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { put, snapshotOf, testLimits, TestRange } from '../../test/support/kv-machine.ts'
import { KvMachine } from './machine.ts'
import type { Operation, Reply } from '../protocol/messages.ts'
import { maxSessions } from './sessions.ts'

const outcome = (reply: Reply): string => (reply.type === 'refused' ? reply.code : reply.type)
const transaction = (...success: Operation[]) =>
  ({ type: 'transaction', conditions: [], success, failure: [] }) as const

test('a write is not applied if its session or its result is gone', () => {
  const range = new TestRange()
  range.call(put('a'), { serial: 0 })
  range.call(put('a'), { serial: 9, firstPending: 9 })
  assert.deepEqual([...range.machine.sessions.all.get(2)!.results.keys()], [9])
  assert.equal(outcome(range.call(put('a'), { serial: 0 })), 'unknownSession')
  assert.equal(outcome(range.call(put('a'), { serial: 10, nonce: 8 })), 'unknownSession')
  for (let count = 1; count < maxSessions; count++) range.serve({ type: 'openSession', nonce: 7 })
  range.call(put('a'), { serial: 10 })
  range.serve({ type: 'openSession', nonce: 7 })
  assert.equal(range.machine.sessions.all.size, maxSessions)
  assert.equal(outcome(range.call(put('a'), { serial: 0, session: 7 })), 'unknownSession')
  assert.deepEqual(range.call(put('a'), { serial: 11 }), { type: 'number', value: 4 })
})

test('the results that a session keeps, and the size of one result, are limited', () => {
  const range = new TestRange()
  range.call(put('a', 'x'.repeat(2 ** 20)))
  const read = (count: number) =>
    transaction(...Array.from({ length: count }, () => ({ type: 'get', key: 'a' }) as const))
  assert.equal(outcome(range.call(read(24))), 'SETTEE_KV_TOO_LARGE')
  const replies = [1, 2, 3, 4].map(() => outcome(range.call(read(23), { firstPending: 0 })))
  assert.deepEqual(replies, ['items', 'items', 'items', 'unknownSession'])
})

test('a full range refuses growth as a whole, and accepts what makes room', () => {
  const range = new TestRange({ maxRangeBytes: 300 })
  range.call(put('a', 'x'.repeat(200)))
  const drop = { type: 'delete', key: 'a' } as const
  const growing = [
    put('b'),
    put('a', 'x'.repeat(200), 5),
    transaction(drop, put('b'), put('c', 'x'.repeat(200))),
    { type: 'reserve', name: 's', count: 1, above: 0n } as const,
  ]
  for (const command of growing) assert.equal(outcome(range.call(command)), 'SETTEE_KV_FULL')
  assert.equal(range.machine.store.revision, 1)
  assert.equal(outcome(range.call(transaction(put('b'), drop))), 'items')
  assert.equal(range.machine.store.sizeBytes, 97)
})

test('a later configuration changes the limits, but not the bounds', () => {
  const range = new TestRange()
  const limits = { ...testLimits, maxKeyBytes: 2 }
  range.serve({ type: 'configure', config: { range: 0, splitKeys: [], limits } })
  assert.equal(outcome(range.call(put('zz'))), 'SETTEE_KV_SPLIT_MISMATCH')
  assert.equal(outcome(range.call(put('abc'))), 'SETTEE_KV_TOO_LARGE')
})

test('the history drops whole transactions, and keeps the newest one of any size', () => {
  const range = new TestRange({ historyBytes: 300 })
  const { history } = range.machine.store
  range.call(transaction(put('a'), put('b'), put('c'), put('d')))
  assert.deepEqual([history.oldestRevision, history.listAfter(0).length], [0, 4])
  range.call(put('e'))
  assert.deepEqual([history.oldestRevision, history.listAfter(0).length], [1, 1])
})

test('a snapshot is not affected by the commands that follow it', () => {
  const range = new TestRange()
  range.call(put('a', '1', 5))
  const [expected, chunks] = [snapshotOf(range.machine), range.machine.snapshot()]
  range.tick(1)
  range.call(put('a', '2'))
  assert.deepEqual(Buffer.concat([...chunks]), expected)
})

test('a cut snapshot changes nothing, and a whole one does not disturb one being read', () => {
  const range = new TestRange()
  const { machine } = range
  const empty = snapshotOf(machine)
  for (const key of 'abc') range.call(put(key))
  const [whole, pending] = [snapshotOf(machine), machine.snapshot()]
  machine.restore(empty)
  assert.deepEqual(Buffer.concat([...pending]), whole)
  for (let length = 0; length < whole.length; length++) {
    assert.throws(() => machine.restore(whole.subarray(0, length)), { code: 'SETTEE_KV_FORMAT' })
    assert.deepEqual(snapshotOf(machine), empty)
  }
})

test('a cut command is refused without effect, and a newer format stops the replica', () => {
  const range = new TestRange()
  range.call(transaction(put('a', 'value'), put('b')))
  const [command, snapshot] = [range.log.at(-1)!, snapshotOf(range.machine)]
  for (let length = 2; length < command.length; length++) {
    assert.equal(outcome(range.apply(command.subarray(0, length))), 'SETTEE_KV_FORMAT')
  }
  assert.throws(() => range.apply(Buffer.of(2, 1)), { code: 'SETTEE_KV_FORMAT' })
  for (const bytes of [Buffer.of(2), snapshot.subarray(0, -1), Buffer.of(...snapshot, 0)]) {
    assert.throws(() => range.machine.restore(bytes), { code: 'SETTEE_KV_FORMAT' })
  }
  assert.deepEqual(snapshotOf(range.machine), snapshot)
})

test('the stored commands of version 1 give the stored snapshot, which can be restored', () => {
  const file = new URL('../../test/fixtures/kv-1.json', import.meta.url)
  const stored = JSON.parse(readFileSync(file, 'utf8')) as { log: string[]; snapshot: string }
  const [replayed, restored] = [new KvMachine(), new KvMachine()]
  for (const [at, hex] of stored.log.entries()) replayed.apply(Buffer.from(hex, 'hex'), at + 1)
  restored.restore(Buffer.from(stored.snapshot, 'hex'))
  for (const machine of [replayed, restored]) {
    assert.equal(snapshotOf(machine).toString('hex'), stored.snapshot)
    assert.equal(machine.store.sequences.get('ids')!.last, 2n ** 62n + 10n)
    assert.deepEqual(machine.store.locks.get('job'), { key: 'job', token: 2, leases: ['2', '3'] })
  }
})
