import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BranchStatus, ExceptionCode } from '../protocol/status.ts'
import { txError } from '../errors.ts'
import { LockFixture } from '../../test/support/core/lock-waits.ts'

function begin(fixture: LockFixture, ...names: string[]): string[] {
  return names.map((name) => fixture.scenario.begin(name))
}

describe('registrations that wait for rows', () => {
  it('get a row in the order of arrival', () => {
    const fixture = new LockFixture()
    const [holder, ...others] = begin(fixture, 'holder', 'a', 'b', 'c') as [string, ...string[]]
    fixture.ask('holder', holder, '1')
    for (const [i, xid] of others.entries()) fixture.ask(`w${i}`, xid, '1')
    fixture.end(holder)
    for (const [i, xid] of others.entries()) {
      assert.equal(fixture.answer(`w${i}`), 'granted')
      assert.equal(fixture.registrar.waiterCount, others.length - i - 1)
      fixture.end(xid)
    }
  })

  it('take all their rows or none, in whichever order they name them', () => {
    const fixture = new LockFixture()
    const [holder, one, other] = begin(fixture, 'holder', 'one', 'other') as [
      string,
      string,
      string,
    ]
    fixture.ask('holder', holder, '1,2')
    fixture.ask('one', one, '1,2')
    fixture.ask('other', other, '2,1')
    fixture.end(holder)
    assert.deepEqual([fixture.answer('one'), fixture.answer('other')], ['granted', 'waits'])
    fixture.end(one)
    assert.equal(fixture.answer('other'), 'granted')
  })

  it('are not overtaken for ever at a row while another row is held', () => {
    const fixture = new LockFixture({ maxOvertakes: 3 })
    const [holder, waiter] = begin(fixture, 'holder', 'waiter') as [string, string]
    fixture.ask('holder', holder, 'b')
    fixture.ask('waiter', waiter, 'a,b', { waitMs: 60_000 })
    for (let i = 0; i < 3; i++) {
      const [later] = begin(fixture, 'later') as [string]
      fixture.ask(`later ${i}`, later, 'a', { waitMs: i % 2 === 0 ? 0 : 1000 })
      assert.equal(fixture.answer(`later ${i}`), 'granted')
      fixture.end(later)
    }
    const [fourth, poller] = begin(fixture, 'fourth', 'poller') as [string, string]
    fixture.ask('fourth', fourth, 'a')
    assert.equal(fixture.answer('fourth'), 'waits')
    fixture.scenario.now += 40
    fixture.ask('poller', poller, 'a', { waitMs: 0 })
    assert.equal(
      fixture.answer('poller'),
      `${ExceptionCode.LockKeyConflict}: row t:a of db is next for xid = ${waiter} ` +
        '(transaction "waiter" of "shop"), which has waited 40 ms',
    )
    fixture.end(holder)
    assert.deepEqual([fixture.answer('waiter'), fixture.answer('fourth')], ['granted', 'waits'])
    fixture.end(waiter)
    assert.equal(fixture.answer('fourth'), 'granted')
  })

  for (const { when, isHeld, earlyCount } of [
    { when: 'the row is held', isHeld: true, earlyCount: 1 },
    { when: 'the row is kept free', isHeld: false, earlyCount: 1 },
    { when: 'there are more of them than one search breaks cycles', isHeld: true, earlyCount: 110 },
  ]) {
    it(`keep their turn at a single row if a later one overtakes to avoid a deadlock, when ${when}`, () => {
      const fixture = new LockFixture({ maxOvertakes: 1 })
      const [holder, wide, late] = begin(fixture, 'holder', 'wide', 'late') as string[]
      const early = Array.from({ length: earlyCount }, () => fixture.scenario.begin('early'))
      fixture.ask('late b', late!, 'b')
      fixture.ask('wide', wide!, 'a,b')
      // This is the one overtaking that the limit allows.
      fixture.ask('holder', holder!, 'a')
      if (!isHeld) fixture.end(holder!)
      for (const xid of early) fixture.ask(xid, xid, 'a')
      fixture.ask('late a', late!, 'a')
      if (isHeld) fixture.end(holder!)
      for (const xid of early) {
        assert.deepEqual([fixture.answer(xid), fixture.answer('late a')], ['granted', 'waits'])
        fixture.end(xid)
      }
      assert.deepEqual([fixture.answer('late a'), fixture.answer('wide')], ['granted', 'waits'])
      fixture.end(late!)
      assert.equal(fixture.answer('wide'), 'granted')
    })
  }

  it('do not stay in a deadlock that closes while another waiter of their transaction tries', () => {
    const fixture = new LockFixture()
    const [holder, old, young] = begin(fixture, 'holder', 'old', 'young') as string[]
    fixture.ask('holder', holder!, 'c')
    fixture.ask('young b', young!, 'b')
    fixture.ask('first', young!, 'a,c')
    fixture.ask('second', young!, 'a,c')
    fixture.ask('old b', old!, 'b')
    fixture.ask('old a', old!, 'a', { isApplied: false })
    fixture.end(holder!)
    assert.equal(fixture.answer('old a'), 'granted')
    assert.match(fixture.answer('first'), /deadlock/)
    assert.match(fixture.answer('second'), /deadlock/)
  })

  it('do not reserve rows while they wait for a transaction that needs an operator', () => {
    const fixture = new LockFixture({ maxOvertakes: 0 })
    const [failed, waiter, later] = begin(fixture, 'failed', 'waiter', 'later') as string[]
    fixture.ask('failed', failed!, 'b')
    fixture.ask('waiter', waiter!, 'a,b', { waitMs: 60_000 })
    fixture.ask('later', later!, 'a')
    assert.equal(fixture.answer('later'), 'waits')
    fixture.take(fixture.scenario.rollback(failed!))
    const { branchId } = fixture.scenario.transaction(failed!).branches[0]!
    const status = BranchStatus.PhaseTwo_RollbackFailed_Unretryable
    fixture.take(fixture.scenario.end(failed!, branchId, status))
    fixture.apply()
    assert.deepEqual([fixture.answer('waiter'), fixture.answer('later')], ['waits', 'granted'])
  })

  it('are refused immediately when their own transaction ends', () => {
    const fixture = new LockFixture()
    const [holder, waiter] = begin(fixture, 'holder', 'waiter') as [string, string]
    fixture.ask('holder', holder, '1')
    fixture.ask('waiter', waiter, '1')
    fixture.end(waiter, 'rollback')
    assert.match(fixture.answer('waiter'), /^10: the transaction manager "shop" rolled it back/)
    const [another] = begin(fixture, 'another') as [string]
    fixture.ask('its first branch', another, '2')
    fixture.ask('another', another, '1')
    fixture.end(another, 'rollback')
    assert.equal(fixture.scenario.status(another), 'Rollbacking')
    assert.match(fixture.answer('another'), /^11: the transaction manager "shop" rolled it back/)
    assert.equal(fixture.registrar.waiterCount, 0)
  })

  it('record on the timeline how long they have waited, whatever the clock does', () => {
    for (const [elapsedMs, expected] of [
      [40, 'waited 40 ms for a row of db'],
      [-40, undefined],
    ] as const) {
      const fixture = new LockFixture()
      const [holder, waiter] = begin(fixture, 'holder', 'waiter') as [string, string]
      fixture.ask('holder', holder, '1')
      fixture.ask('waiter', waiter, '1')
      fixture.scenario.now += elapsedMs
      fixture.end(holder)
      const entry = fixture.scenario
        .transaction(waiter)
        .timeline.find(({ kind }) => kind === 'lockWaited')
      assert.equal(entry?.reason, expected)
    }
  })

  it('are refused when another request was faster and they time out or their caller is gone', () => {
    for (const [elapsedMs, isCallerOpen, answer] of [
      [999, true, /^waits$/],
      [1000, true, /^2: row t:1 of db is held by xid/],
      [999, false, /^2: row t:1 of db is held by xid/],
    ] as const) {
      const fixture = new LockFixture()
      const [holder, waiter, quicker] = begin(fixture, 'holder', 'waiter', 'quicker') as string[]
      fixture.ask('holder', holder!, '1')
      fixture.ask('waiter', waiter!, '1')
      // The waiter has been woken, but the journal has not written its command yet.
      fixture.take(fixture.scenario.commit(holder!))
      fixture.scenario.register(quicker!, { lockKeys: 't:1' })
      fixture.scenario.now += elapsedMs
      fixture.isCallerOpen = isCallerOpen
      fixture.apply()
      assert.match(fixture.answer('waiter'), answer)
      assert.equal(fixture.registrar.waiterCount, fixture.answer('waiter') === 'waits' ? 1 : 0)
    }
  })

  it('are all refused when the journal fails, the one that is being written by its own error', () => {
    const fixture = new LockFixture()
    const [holder, first, second] = begin(fixture, 'holder', 'first', 'second') as string[]
    fixture.ask('holder', holder!, '1')
    fixture.ask('first', first!, '1')
    fixture.ask('second', second!, '1')
    fixture.take(fixture.scenario.commit(holder!))
    const failure = txError('SETTEE_TX_STORE_FAILED', 'the disk is gone')
    fixture.registrar.refuseAll(failure)
    assert.deepEqual([fixture.answer('first'), fixture.answer('second')], ['waits', 'failed'])
    fixture.apply(failure)
    assert.equal(fixture.answer('first'), 'failed')
    assert.equal(fixture.registrar.waiterCount, 0)
  })

  it('may name a row twice', () => {
    const fixture = new LockFixture()
    const [holder, waiter] = begin(fixture, 'holder', 'waiter') as [string, string]
    fixture.ask('holder', holder, '1')
    fixture.ask('waiter', waiter, '1,1')
    fixture.end(holder)
    assert.equal(fixture.answer('waiter'), 'granted')
  })

  it('are limited for each transaction and for all', () => {
    const limits = { maxWaiters: 3, maxWaitersPerTransaction: 2, maxWaitingRows: 4 }
    const fixture = new LockFixture(limits)
    const [holder, a, b] = begin(fixture, 'holder', 'a', 'b') as [string, string, string]
    fixture.ask('holder', holder, '1,2,3')
    for (const name of ['a1', 'a2', 'a3']) fixture.ask(name, a, '1')
    fixture.ask('b1', b, '1,2,3')
    fixture.ask('b2', b, '1')
    fixture.ask('b3', b, '1')
    const waiting = ['a1', 'a2', 'a3', 'b1', 'b2', 'b3'].filter(
      (name) => !fixture.answers.has(name),
    )
    assert.deepEqual(waiting, ['a1', 'a2', 'b2'])
  })
})

describe('a deadlock of transactions', () => {
  for (const [name, youngerCloses] of [
    ['the younger closes', true],
    ['the older closes', false],
  ] as const) {
    it(`that ${name} ends immediately by a refusal of the younger, naming both`, () => {
      const fixture = new LockFixture()
      const [older, younger] = begin(fixture, 'older', 'younger') as [string, string]
      fixture.ask('older 1', older, '1')
      fixture.ask('younger 2', younger, '2')
      const asks = [
        () => fixture.ask('older', older, '2'),
        () => fixture.ask('younger', younger, '1'),
      ] as const
      for (const ask of youngerCloses ? asks : asks.toReversed()) ask()
      assert.equal(fixture.answer('older'), 'waits')
      const refusal = fixture.answers.get('younger')
      assert.ok(typeof refusal === 'object')
      assert.equal(refusal.code, ExceptionCode.LockKeyConflictFailFast)
      assert.match(refusal.text, new RegExp(`^Global lock acquire failed xid = ${younger} branch`))
      const waits = (xid: string, what: string, key: string, holder: string): string =>
        `xid = ${xid} (transaction "${what}" of "shop") waits for row t:${key} of db, ` +
        `held by xid = ${holder}`
      assert.match(refusal.explanation, /^deadlock: /)
      assert.ok(refusal.explanation.includes(waits(older, 'older', '2', younger)))
      assert.ok(refusal.explanation.includes(waits(younger, 'younger', '1', older)))
      fixture.end(younger, 'rollback')
      assert.equal(fixture.scenario.status(younger), 'Rollbacking')
    })
  }

  it('is found through three of them, and through several branches of one', () => {
    const fixture = new LockFixture()
    const [a, b, c] = begin(fixture, 'a', 'b', 'c') as [string, string, string]
    fixture.ask('a', a, '1')
    fixture.ask('b', b, '2')
    fixture.ask('c', c, '3')
    fixture.ask('a waits', a, '2')
    fixture.ask('b waits for none of them', b, '9')
    fixture.ask('b waits', b, '3')
    fixture.ask('c waits', c, '1')
    assert.deepEqual(
      ['a waits', 'b waits'].map((name) => fixture.answer(name)),
      ['waits', 'waits'],
    )
    assert.match(
      fixture.answer('c waits'),
      /deadlock: .*transaction "a" .*transaction "b" .*xid = /,
    )
  })

  for (const [count, isCut] of [
    [8, false],
    [9, true],
  ] as const) {
    it(`of ${count} names ${isCut ? 'only the first 8' : 'all of them'}`, () => {
      const fixture = new LockFixture()
      const xids = Array.from({ length: count }, (_, i) => fixture.scenario.begin(`t${i}`))
      for (const [i, xid] of xids.entries()) fixture.ask(`has ${i}`, xid, `${i}`)
      for (const [i, xid] of xids.entries()) fixture.ask(`wants ${i}`, xid, `${(i + 1) % count}`)
      const answer = fixture.answer(`wants ${count - 1}`)
      assert.equal(answer.match(/ waits for row /g)?.length, 8)
      assert.equal(answer.includes('; …; '), isCut)
    })
  }

  it('is resolved by overtaking if it only goes through a queue position', () => {
    const fixture = new LockFixture({ maxOvertakes: 0 })
    const [holder, waiter] = begin(fixture, 'holder', 'waiter') as [string, string]
    fixture.ask('holder', holder, 'a')
    fixture.ask('waiter', waiter, 'a,b')
    fixture.ask('holder again', holder, 'b')
    assert.deepEqual(
      [fixture.answer('holder again'), fixture.answer('waiter')],
      ['granted', 'waits'],
    )
    fixture.end(holder)
    assert.equal(fixture.answer('waiter'), 'granted')
  })
})

it('a cycle is found through a queue that does not contain its newest waiter', () => {
  const fixture = new LockFixture({ maxOvertakes: 0 })
  const [root, ahead, behind] = begin(fixture, 'root', 'ahead', 'behind') as [
    string,
    string,
    string,
  ]
  fixture.ask('root holds', root, '2')
  fixture.ask('behind holds', behind, '3')
  fixture.ask('ahead', ahead, '1,2')
  fixture.ask('behind', behind, '1')
  assert.equal(fixture.answer('behind'), 'waits')
  fixture.ask('root', root, '3')
  assert.deepEqual([fixture.answer('behind'), fixture.answer('root')], ['granted', 'waits'])
})
