import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { put, snapshotOf, TestRange } from '../../test/support/kv-machine.ts'
import { KvMachine } from './machine.ts'
import type { Command, Condition, Operation, Transaction } from '../protocol/messages.ts'

interface Expiring {
  ttlMs: number
  deadlineMs: number
}
type Entry = Expiring & { value: string; created: number; modified: number; lease: string }

/** The rules of a range, without indexes, limits or encodings. */
class Model {
  revision = 0
  lastToken = 0
  readonly entries = new Map<string, Entry>()
  /** In the order of their grants, so the first one with a lock holds it. */
  readonly leases = new Map<string, Expiring & { lock: string; token: number }>()

  /** Returns false for a refusal. */
  run(command: Command): boolean {
    if (command.type === 'put') return this.#write([command])
    if (command.type === 'transaction') {
      const isTrue = command.conditions.every((condition) => this.#holds(condition))
      return this.#write(isTrue ? command.success : command.failure)
    }
    if (command.type === 'deleteSome') return this.#write([{ ...command, type: 'deleteRange' }])
    if (command.type === 'grant') {
      const { lease, ttlMs, lock, waits } = command
      if (this.leases.has(lease)) return false
      if (this.holder(lock) !== undefined && !waits) return true
      this.leases.set(lease, { ttlMs, deadlineMs: 0, lock, token: 0 })
      this.#passLock(lock)
    } else if (command.type === 'renew') {
      if (!this.leases.has(command.lease)) return false
      this.leases.get(command.lease)!.deadlineMs = 0
    } else if (command.type === 'revoke') this.#revoke(command.lease)
    return true
  }

  tick(clockMs: number): void {
    const timed = [...this.entries].filter(([, entry]) => entry.ttlMs > 0)
    const all = [...this.leases, ...timed].toSorted(
      ([a, one], [b, other]) => one.deadlineMs - other.deadlineMs || (a < b ? -1 : 1),
    )
    for (const [id, expiring] of all) {
      if (expiring.deadlineMs === 0) expiring.deadlineMs = clockMs + expiring.ttlMs + 1
      if (expiring.deadlineMs > clockMs) continue
      if (this.leases.has(id)) this.#revoke(id)
      else this.#write([{ type: 'delete', key: id }])
    }
  }

  holder(lock: string) {
    return lock === '' ? undefined : [...this.leases.values()].find((one) => one.lock === lock)
  }

  #passLock(lock: string): void {
    const holder = this.holder(lock)
    if (holder?.token === 0) holder.token = ++this.lastToken
  }

  #revoke(id: string): void {
    const lock = this.leases.get(id)?.lock ?? ''
    const leased = [...this.entries].filter(([, { lease }]) => lease === id)
    this.#write(leased.map(([key]) => ({ type: 'delete', key })))
    this.leases.delete(id)
    this.#passLock(lock)
  }

  #holds(condition: Condition): boolean {
    const entry = this.entries.get(condition.key)
    switch (condition.type) {
      case 'lock':
        return this.holder(condition.key)?.token === condition.token
      case 'exists':
        return this.entries.has(condition.key) === condition.exists
      case 'value':
        return entry?.value === condition.value
      default:
        return (entry?.[condition.type] ?? 0) === condition.revision
    }
  }

  #write(operations: readonly Operation[]): boolean {
    const leases = operations.flatMap((one) => (one.type === 'put' && one.lease) || [])
    if (!leases.every((id) => this.leases.has(id))) return false
    const modified = this.revision + 1
    for (const one of operations) {
      if (one.type === 'put') {
        const created = this.entries.get(one.key)?.created ?? modified
        this.entries.set(one.key, { ...one, created, modified, deadlineMs: 0 })
        this.revision = modified
      }
      for (const key of this.entries.keys()) {
        const isInside = one.type === 'deleteRange' && key >= one.start && key < one.end
        if (!isInside && !(one.type === 'delete' && one.key === key)) continue
        this.entries.delete(key)
        this.revision = modified
      }
    }
    return true
  }
}

const is = fc.constant
const key = fc.constantFrom('a', 'a\0', 'b', 'c')
const value = fc.constantFrom('', 'x', '\xFF\0')
const lease = fc.constantFrom('1', '2', '3')
const ttlMs = fc.integer({ min: 1, max: 6 })
const puts = fc.oneof(
  fc.tuple(key, value).map(([k, v]) => put(k, v)),
  fc.tuple(key, ttlMs).map(([k, ttl]) => put(k, 'x', ttl)),
  fc.tuple(key, lease).map(([k, id]) => put(k, 'x', 0, id)),
)
const operations = fc.array(
  fc.oneof(
    puts,
    fc.record({ type: fc.constantFrom('get', 'delete'), key }),
    fc.record({ type: is('deleteRange'), start: key, end: key }),
  ),
  { maxLength: 4 },
)
const condition = fc.oneof(
  fc.record({ type: is('exists'), key, exists: fc.boolean() }),
  fc.record({ type: is('value'), key, value }),
  fc.record({ type: fc.constantFrom('created', 'modified'), key, revision: fc.nat(4) }),
  fc.record({ type: is('lock'), key: is('l'), token: fc.nat(2) }),
)
const transaction: fc.Arbitrary<Transaction> = fc.record({
  type: is('transaction'),
  conditions: fc.array(condition, { maxLength: 2 }),
  success: operations,
  failure: operations,
})
const lock = fc.constantFrom('', 'l', 'l')
const step = fc.oneof(
  puts,
  transaction,
  fc.record({ type: is('deleteSome'), start: key, end: key }),
  fc.record({ type: is('grant'), lease, ttlMs, lock, owner: lease, waits: fc.boolean() }),
  fc.record({ type: fc.constantFrom('renew', 'revoke'), lease }),
  fc.nat(4),
)

test('a range follows the model, ignores repetitions, and equals a replica that restores', async () => {
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 40 }), (steps) => {
    const range = new TestRange()
    const model = new Model()
    let replica = new KvMachine()
    let [clockMs, replicated] = [0, 0]
    for (const [at, command] of steps.entries()) {
      if (typeof command === 'number') {
        clockMs += command
        range.tick(clockMs)
        model.tick(clockMs)
      } else {
        const reply = range.call(command)
        assert.equal(reply.type !== 'refused', model.run(command))
        assert.equal(range.apply(range.log.at(-1)!), reply)
      }
      const { store } = range.machine
      assert.deepEqual(
        Array.from(store.items.scan('', 'z'), (item) =>
          [item.key, item.value, item.createRevision, item.modifyRevision].join(),
        ),
        [...model.entries]
          .map(([k, e]) => [k, e.value, e.created, e.modified])
          .toSorted(([a], [b]) => (a! < b! ? -1 : 1))
          .map(String),
      )
      assert.equal(store.revision, model.revision)
      assert.equal(store.locks.get('l')?.token, model.holder('l')?.token)
      while (replicated < range.log.length) replica.apply(range.log[replicated]!, ++replicated)
      if (at % 7 !== 0) continue
      const snapshot = snapshotOf(replica)
      replica = new KvMachine()
      replica.restore(snapshot)
    }
    assert.deepEqual(snapshotOf(replica), snapshotOf(range.machine))
    assert.equal(replica.store.sizeBytes, range.machine.store.sizeBytes)
  })
  await fc.assert(property, { seed: 1, numRuns: 60 })
})
