import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BranchStatus, ExceptionCode } from '../protocol/status.ts'
import { findLockConflict } from './coordinator.ts'
import { describeLockWaits } from './lock-wait-view.ts'
import { viewTransaction } from './read-model.ts'
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts'
import { rolledBack } from '../../test/support/core/fixtures.ts'
import { LockFixture } from '../../test/support/core/lock-waits.ts'

/** Transaction `a` holds the value v. */
function start(options?: ConstructorParameters<typeof LockFixture>[0]) {
  const fixture = new LockFixture(options)
  const { scenario } = fixture
  const [a, b, c, d] = [
    scenario.begin('a'),
    scenario.begin('b'),
    scenario.begin('c'),
    scenario.begin('d'),
  ]
  fixture.ask('a', a, '', { holds: 'v' })
  const answers = (...names: string[]): string => names.map((name) => fixture.answer(name)).join()
  const isFree = (lockKeys = '#await,,t(c):v', xid = '', resourceId = 'db'): boolean =>
    findLockConflict(scenario.state, { xid, resourceId, lockKeys }) === null
  return { fixture, scenario, answers, isFree, a, b, c, d }
}

describe('a constraint lock', () => {
  it('has several holders, and lets all waiters pass when the last has ended', () => {
    const { fixture, scenario, answers, a, b, c, d } = start()
    fixture.ask('c', c, '', { awaits: 'v' })
    fixture.ask('d', d, '', { awaits: 'v' })
    fixture.ask('b', b, '', { holds: 'v' })
    fixture.end(a)
    assert.equal(answers('b', 'c', 'd'), 'granted,waits,waits')
    fixture.end(b)
    assert.equal(answers('c', 'd'), 'granted,granted')
    assert.equal(scenario.state.locks.size, 0)
  })

  it('blocks only other transactions that await the same value', () => {
    const { isFree, a } = start()
    assert.equal(isFree(), false)
    assert.ok(isFree(undefined, a) && isFree(undefined, '', 'other'))
    assert.ok(isFree('#await,,t(c):w;#await,,t(d):v;#hold,,t(c):v;t(c):v;#await t(c):v'))
  })

  it('does not keep a row from others while its waiter cannot use the row', () => {
    const { fixture, answers, a, b, c } = start()
    fixture.ask('b', b, '1', { awaits: 'v' })
    fixture.ask('c', c, '1')
    fixture.end(a)
    assert.equal(answers('b', 'c'), 'waits,granted')
    fixture.end(c)
    assert.equal(answers('b'), 'granted')
  })

  it('refuses waiters with database locks as soon as any holder rolls back', () => {
    const { fixture, answers, b, c, d } = start()
    fixture.ask('b', b, '', { holds: 'v' })
    fixture.ask('early', c, '', { awaits: 'v', holdsRowLocks: true })
    fixture.ask('patient', d, '', { awaits: 'v' })
    fixture.end(b, 'rollback')
    fixture.ask('late', c, '', { awaits: 'v', holdsRowLocks: true })
    const refusal = `${ExceptionCode.LockKeyConflictFailFast}: row t(c):v of db is held by xid = ${b} `
    for (const name of ['early', 'late'])
      assert.equal(answers(name).slice(0, refusal.length), refusal)
    assert.equal(answers('patient'), 'waits')
  })

  for (const joinsLast of [false, true]) {
    it(`is part of a deadlock through a second holder that joins ${joinsLast ? 'last' : 'first'}`, () => {
      const { fixture, answers, b, c } = start()
      fixture.ask('row', c, '1')
      if (!joinsLast) fixture.ask('hold', b, '', { holds: 'v' })
      fixture.ask('c', c, '', { awaits: 'v' })
      fixture.ask('b', b, '1')
      if (joinsLast) fixture.ask('hold', b, '', { holds: 'v' })
      assert.match(answers('c'), /deadlock: .*waits for row t\(c\):v /)
      assert.equal(answers('b'), 'waits')
    })
  }

  it('stays with a failed branch until a later branch that needs it is undone', () => {
    const { fixture, scenario, isFree, a } = start()
    fixture.ask('again', a, '', { holds: 'v' })
    const [failed, later] = scenario.transaction(a).branches
    scenario.report(a, failed!.branchId, BranchStatus.PhaseOne_Failed)
    scenario.rollback(a)
    assert.equal(isFree(), false)
    scenario.end(a, later!.branchId, rolledBack)
    assert.equal(isFree(), true)
  })

  it('keeps its holders through a snapshot', () => {
    const { fixture, scenario, isFree, a, b } = start()
    fixture.ask('b', b, '', { holds: 'v' })
    restoreSnapshot(scenario.state, encodeSnapshot(scenario.state))
    fixture.end(a)
    assert.equal(isFree(), false)
    fixture.end(b)
    assert.equal(isFree(), true)
  })

  it('is journaled and applied as release 0.3.0 applies a row', () => {
    const { fixture, scenario, b, c } = start()
    fixture.ask('b', b, '1', { holds: 'v', awaits: 'w' })
    assert.partialDeepStrictEqual(scenario.commands.at(-1), { lockKeys: 't:1;#hold,2,t(c):v' })
    // A leader of 0.3.0 also journals the awaited locks that a follower forwards.
    scenario.register(c, { lockKeys: '#await,3,t(c):v' })
    assert.equal(scenario.state.locks.size, 4)
  })

  it('appears by its name among the locks and the waits, and in the refusal at the deadline', () => {
    const { fixture, scenario, answers, a, b } = start()
    fixture.ask('b', b, '', { awaits: 'v' })
    assert.partialDeepStrictEqual(describeLockWaits(scenario.state, fixture.registrar.queue, 9), [
      { table: 't(c)', key: 'v', xid: b, holder: { xid: a } },
    ])
    const { locks } = viewTransaction(scenario.transaction(a), {
      nextAttemptAt: () => null,
      breakerOpenSince: () => null,
    })
    assert.partialDeepStrictEqual(locks, [{ table: 't(c)', key: 'v' }])
    fixture.registrar.expire((scenario.now += 2000))
    assert.match(answers('b'), /row t\(c\):v of db is held/)
  })

  it('counts towards the limits of the queue and of a branch', () => {
    const { fixture, answers, b } = start({ maxWaitingRows: 2 })
    fixture.ask('queue', b, '1', { awaits: 'v,w' })
    assert.match(answers('queue'), /is held/)
    fixture.ask('branch', b, '1', { awaits: 'w,'.repeat(500_000) })
    assert.match(answers('branch'), /too many rows/)
  })
})
