import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import { CommitPauses } from './commit-pauses.ts'

function setUp() {
  const transactions = new Map()
  const pauses = new CommitPauses({ transactions }, 0)
  /** Adds a transaction that is decided to commit. */
  function decide(xid, shards = ['a', 'b']) {
    const branches = shards.map((shard) => ({
      type: BranchType.XA,
      resourceId: `dbproxy:shop/${shard}`,
      status: BranchStatus.PhaseOne_Done,
      isEnded: false,
    }))
    const transaction = { xid, status: GlobalStatus.Committing, ending: { by: 'commit' }, branches }
    transactions.set(xid, transaction)
    return transaction
  }
  function finish(xid, now) {
    transactions.delete(xid)
    pauses.update(xid, now)
  }
  const request = (id, now, shards = ['a', 'b']) =>
    pauses.request(id, { ruleSet: 'shop', shards, waitMs: 5000, holdMs: 1000 }, now)
  const advance = (now) => pauses.advance(now).map((one) => `${one.kind} ${one.pauseId ?? one.xid}`)
  return { transactions, pauses, decide, finish, request, advance }
}

test('readers share a pause, which waits for started commits and delays new ones', () => {
  const { pauses, decide, finish, request, advance } = setUp()
  assert.equal(pauses.mayStart(decide('old'), 0), true)
  request('one', 1)
  assert.deepEqual(advance(1), [])
  assert.equal(pauses.mayStart(decide('new'), 2), false)
  request('two', 3)
  finish('old', 4)
  assert.deepEqual(advance(4), ['granted one', 'granted two'])
  assert.equal(pauses.release('shop', 'one'), true)
  assert.deepEqual(advance(5), [])
  assert.equal(pauses.release('shop', 'two'), true)
  assert.deepEqual(advance(6), ['resumed new'])
})

test('readers that never stop leave the writers three quarters of the time', () => {
  const { pauses, decide, finish, request, advance } = setUp()
  const grantedAt = new Map()
  let openCount = 0
  for (let now = 0; now < 10_000; now++) {
    request(`reader${now}`, now)
    for (const [id, since] of grantedAt) if (now - since === 5) pauses.release('shop', id)
    for (const event of advance(now))
      if (event.startsWith('granted')) grantedAt.set(event.slice(8), now)
    if (pauses.mayStart(decide(`writer${now}`), now)) openCount++
    finish(`writer${now}`, now)
  }
  assert.ok(openCount >= 7400, String(openCount))
  assert.ok(grantedAt.size > 9900, String(grantedAt.size))
})

test('a reader that does not return delays commits only for its limit, and then learns that', () => {
  const { pauses, decide, request, advance } = setUp()
  request('slow', 0)
  assert.deepEqual(advance(0), ['granted slow'])
  assert.equal(pauses.mayStart(decide('new'), 9000), false)
  assert.deepEqual(advance(9999), [])
  assert.deepEqual(advance(10_000), ['resumed new'])
  assert.equal(pauses.release('shop', 'slow'), false)
})

test('a stuck commit fails the readers of its shard, and delays neither writers nor other readers', () => {
  const { pauses, decide, finish, request, advance } = setUp()
  const stuck = decide('stuck', ['a', 'c'])
  pauses.mayStart(stuck, 0)
  stuck.branches[0].isEnded = true
  request('all', 1000, ['a', 'b', 'c'])
  assert.deepEqual(advance(1000), ['awaited stuck'])
  assert.equal(pauses.mayStart(decide('new'), 1001), true)
  finish('new', 1002)
  request('others', 1003)
  assert.deepEqual(advance(1003), ['awaited stuck', 'granted others'])
  assert.deepEqual(pauses.advance(6000).at(-1), {
    kind: 'refused',
    pauseId: 'all',
    blockingXid: 'stuck',
  })
})

test('a new leader assumes that each decided transaction has started', () => {
  const { transactions, decide } = setUp()
  decide('inherited')
  const pauses = new CommitPauses({ transactions }, 100)
  pauses.request('one', { ruleSet: 'shop', shards: ['b'], waitMs: 5000, holdMs: 1000 }, 100)
  assert.deepEqual(pauses.advance(100), [])
  assert.equal(pauses.idleMs('shop', 110), 0)
  assert.equal(pauses.idleMs('other', 110), 10)
  transactions.clear()
  pauses.update('inherited', 120)
  assert.deepEqual(pauses.advance(120), [{ kind: 'granted', pauseId: 'one' }])
  assert.equal(pauses.idleMs('shop', 150), 30)
})

test('a rollback in AT mode concerns readers only once it has reached the shards', () => {
  const { transactions, pauses, request, advance } = setUp()
  const branches = [
    [BranchType.TCC, 'dbproxy-commit:shop', 'orders'],
    [BranchType.AT, 'jdbc:a', 'orders'],
    [BranchType.AT, 'jdbc:b', 'orders'],
    [BranchType.AT, 'jdbc:stock', 'stock'],
  ].map(([type, resourceId, name], order) => ({
    type,
    resourceId,
    order,
    clientId: `${name}:10.0.0.1:1`,
  }))
  const transaction = { xid: 'undone', status: GlobalStatus.RollbackRetrying, branches }
  transactions.set('undone', transaction)
  assert.equal(pauses.mayStart(transaction, 0), true)
  request('one', 1)
  assert.deepEqual(advance(1), ['granted one'])
  branches[3].isEnded = true
  assert.equal(pauses.mayStart(transaction, 2), false)
})
