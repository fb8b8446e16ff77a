import assert from 'node:assert/strict'
import { test } from 'node:test'
import { put, snapshotOf, TestRange } from '../../test/support/kv-machine.ts'
import { Commands, maxInt64 } from './commands.ts'
import { KvMachine } from './machine.ts'
import { numbersPerMs, startHistory } from './new-history.ts'

/** Passes the new state through a snapshot, as a recovery does. */
function recover(range: TestRange, history: number): TestRange {
  const { store, commands, sessions } = range.machine
  const machine = Object.assign(new KvMachine(), { store: startHistory(store, history), sessions })
  machine.commands = new Commands(machine.store, commands!.config)
  range.machine.restore(snapshotOf(machine))
  return range
}

function reserve(range: TestRange, name: string, above = 0n): bigint {
  const reply = range.call({ type: 'reserve', name, count: 1, above })
  assert.equal(reply.type, 'long')
  return reply.value
}

const grant = (lease: string, lock = '') =>
  ({ type: 'grant', lease, ttlMs: 100, lock, owner: lease, waits: true }) as const

test('only the snapshot of a later history needs version 2', () => {
  assert.equal(snapshotOf(new TestRange().machine)[0], 1)
  assert.equal(snapshotOf(recover(new TestRange(), 1).machine)[0], 2)
})

test('sequences pass what an ended history has issued, whatever their name and lower bound', () => {
  const bounds = { known: 0n, large: 2n ** 62n, unknown: 0n, unknownLarge: 2n ** 62n }
  const highest = new Map<string, bigint>()
  for (const history of [0, 1, 2]) {
    const range = new TestRange()
    for (const name of ['known', 'large'] as const) reserve(range, name, bounds[name])
    if (history > 0) recover(range, history)
    for (const [name, above] of Object.entries(bounds)) {
      assert.ok(reserve(range, name, above) > (highest.get(name) ?? above), `${name} in ${history}`)
      for (let count = 2; count < numbersPerMs - 1; count++) reserve(range, name, above)
      highest.set(name, reserve(range, name, above))
    }
  }
})

test('a sequence jumps once for each history, and an exhausted one stays exhausted', () => {
  const range = new TestRange()
  reserve(range, 'ids')
  reserve(range, 'last', maxInt64 - 10n)
  recover(recover(range, 10), 12)
  const first = reserve(range, 'ids')
  assert.equal(first, BigInt(12 * numbersPerMs + 2))
  assert.equal(reserve(range, 'ids', first), first + 1n)
  assert.equal(range.call({ type: 'reserve', name: 'last', count: 1, above: 0n }).type, 'refused')
})

test('leases and locks last one more time to live, and cannot be renewed or relied on', () => {
  const range = new TestRange()
  for (const command of [grant('worker'), grant('holder', 'job'), grant('waiter', 'job')])
    range.call(command)
  range.call(put('leased', '', 0, 'worker'))
  range.call(put('timed', '', 1000))
  range.tick(0)
  range.tick(90)
  const { store } = recover(range, 1).machine
  assert.deepEqual([store.items.get('leased')!.modifyRevision, store.revision], [500, 500])
  assert.deepEqual([store.locks.get('job')!.token, store.locks.get('job')!.leases.length], [501, 1])
  for (const lease of ['worker', 'holder', 'waiter'])
    assert.equal(range.call({ type: 'renew', lease }).type, 'refused')
  const countAt = (clockMs: number): number[] => {
    range.tick(clockMs)
    return [store.items.size, store.locks.size]
  }
  assert.deepEqual([90, 190, 191, 1001].map(countAt), [
    [2, 1],
    [2, 1],
    [1, 0],
    [0, 0],
  ])
  assert.equal(store.sizeBytes, 0)
})
