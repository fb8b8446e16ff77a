import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { failedOutcome, PhaseTwo, type BranchCall, type PhaseTwoOptions } from './phase-two.ts'
import { describeTransaction } from './read-model.ts'
import type { CommandResult } from './result.ts'
import { committed, rolledBack, Scenario } from '../../test/support/core/fixtures.ts'

/** A scenario with a driver that sees every effect. */
function start(options: Partial<PhaseTwoOptions> = {}): {
  scenario: Scenario
  driver: PhaseTwo
  calls: () => string[]
  pass: (result: CommandResult) => void
} {
  const scenario = new Scenario()
  const retry = { minMs: 1000, maxMs: 60_000, jitter: 0 }
  const driver = new PhaseTwo(scenario.state, { retry, ...options })
  return {
    scenario,
    driver,
    calls: () => driver.takeCalls(scenario.now).map((call) => `${call.direction} ${call.branchId}`),
    pass: (result) => driver.handle(result.effects, scenario.now),
  }
}

describe('phase two under load', () => {
  /** Returns the scenario after a second with `count` commits. */
  function startAfter(count: number) {
    const started = start()
    const { scenario, calls, pass } = started
    const end = (how: 'commit' | 'rollback', type: BranchType = BranchType.AT): number => {
      const xid = scenario.begin()
      scenario.register(xid, { type })
      pass(scenario[how](xid))
      return calls().length
    }
    for (let i = 0; i < count; i++) assert.equal(end('commit'), 1)
    scenario.now += 1000
    return { ...started, end }
  }

  it('batches the AT commits of a second', () => {
    const { scenario, driver, calls, end } = startAfter(2)
    for (let i = 0; i < 5; i++) {
      assert.equal(end('commit'), 0)
      scenario.now += 200
    }
    assert.equal(driver.nextDueAt, scenario.now)
    assert.equal(calls().length, 5)
    assert.equal(driver.nextDueAt, Infinity)
  })

  it('sends the batch when commits pause, and the rest of that second without delay', () => {
    const { scenario, driver, calls, end } = startAfter(2)
    assert.equal(end('commit'), 0)
    assert.equal(driver.nextDueAt, (scenario.now += 250))
    assert.equal(calls().length, 1)
    assert.equal(end('commit'), 1)
  })

  it('sends a full batch immediately', () => {
    const { end } = startAfter(4)
    for (let i = 1; i < 128; i++) assert.equal(end('commit'), 0)
    assert.equal(end('commit'), 128)
  })

  it('delays no call that a manager waits for', () => {
    const { end } = startAfter(4)
    assert.equal(end('rollback'), 1)
    assert.equal(end('commit', BranchType.TCC), 1)
  })

  it('delays nothing under low load, or after the load has dropped', () => {
    assert.equal(startAfter(1).end('commit'), 1)
    const { scenario, end } = startAfter(4)
    scenario.now += 1000
    assert.equal(end('commit'), 1)
  })

  it('sends the delayed calls after a restart', () => {
    const { scenario, end } = startAfter(4)
    assert.equal(end('commit'), 0)
    const restarted = new PhaseTwo(scenario.state)
    restarted.recover()
    assert.equal(restarted.takeCalls(scenario.now).length, 5)
  })
})

describe('phase two', () => {
  it('commits all AT branches concurrently, each only once', () => {
    const { scenario, calls, pass } = start()
    const xid = scenario.begin()
    const [a, b] = [scenario.register(xid), scenario.register(xid)]
    pass(scenario.commit(xid))
    assert.deepEqual(calls(), [`commit ${a}`, `commit ${b}`])
    pass(scenario.end(xid, b, committed))
    assert.deepEqual(calls(), [])
    pass(scenario.end(xid, a, committed))
    assert.equal(scenario.status(xid), 'Committed')
  })

  it('commits TCC one after the other, then AT', () => {
    const { scenario, calls, pass } = start()
    const xid = scenario.begin()
    const at = scenario.register(xid)
    const [a, b] = [1, 2].map(() => scenario.register(xid, { type: BranchType.TCC }))
    pass(scenario.commit(xid))
    assert.deepEqual(calls(), [`commit ${a}`])
    pass(scenario.end(xid, a!, committed))
    assert.deepEqual(calls(), [`commit ${b}`])
    pass(scenario.end(xid, b!, committed))
    assert.deepEqual(calls(), [`commit ${at}`])
  })

  it('rolls back strictly one by one, the last first', () => {
    const { scenario, calls, pass } = start()
    const xid = scenario.begin()
    const [a, b, c] = [1, 2, 3].map(() => scenario.register(xid))
    pass(scenario.rollback(xid))
    assert.deepEqual(calls(), [`rollback ${c}`])
    assert.deepEqual(calls(), [])
    pass(scenario.end(xid, c!, rolledBack))
    assert.deepEqual(calls(), [`rollback ${b}`])
    pass(scenario.end(xid, b!, BranchStatus.PhaseTwo_RollbackFailed_Retryable))
    assert.deepEqual(calls(), [], 'the first must wait for the second')
    scenario.now += 1000
    assert.deepEqual(calls(), [`rollback ${b}`])
    pass(scenario.end(xid, b!, rolledBack))
    assert.deepEqual(calls(), [`rollback ${a}`])
  })

  it('tries again after a growing delay up to the limit', () => {
    const { scenario, driver, calls, pass } = start()
    const xid = scenario.begin()
    const branchId = scenario.register(xid)
    pass(scenario.rollback(xid))
    const delays: number[] = []
    for (let i = 0; i < 8; i++) {
      assert.equal(calls().length, 1)
      pass(scenario.end(xid, branchId, BranchStatus.PhaseTwo_RollbackFailed_Retryable))
      const nextAt = driver.nextAttemptAt(xid, branchId)!
      assert.equal(driver.nextDueAt, 0, 'it checks once more, and finds nothing')
      assert.deepEqual(calls(), [])
      assert.equal(driver.nextDueAt, nextAt)
      delays.push(nextAt - scenario.now)
      scenario.now = nextAt
    }
    assert.deepEqual(delays, [1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000])
  })

  it('retries immediately when a resource manager of the resource connects', () => {
    const { scenario, driver, calls, pass } = start()
    const xid = scenario.begin()
    const branchId = scenario.register(xid, { resourceId: 'account' })
    pass(scenario.rollback(xid))
    const [call] = driver.takeCalls(scenario.now)
    pass(scenario.endAll([failedOutcome(call!, 'rm client is not connected')]))
    driver.resourceAvailable('stock', scenario.now)
    assert.deepEqual(calls(), [])
    driver.resourceAvailable('account', scenario.now)
    assert.deepEqual(calls(), [`rollback ${branchId}`])
    driver.resourceAvailable('account', scenario.now)
    assert.deepEqual(calls(), [], 'one call at a time')
  })

  it('tries again without delay when one connects before the failure is recorded', () => {
    const { scenario, driver, calls, pass } = start()
    const xid = scenario.begin()
    const branchId = scenario.register(xid, { resourceId: 'account' })
    pass(scenario.rollback(xid))
    const [call] = driver.takeCalls(scenario.now)
    driver.resourceAvailable('account', scenario.now)
    assert.deepEqual(calls(), [], 'one call at a time')
    pass(scenario.endAll([failedOutcome(call!, 'rm client is not connected')]))
    assert.deepEqual(calls(), [`rollback ${branchId}`])
    pass(scenario.endAll([failedOutcome(call!, 'the database is away')]))
    assert.deepEqual(calls(), [], 'once for each connection')
  })

  it('ignores an answer that comes twice', () => {
    const { scenario, calls, pass } = start()
    const xid = scenario.begin()
    const [a, b] = [scenario.register(xid), scenario.register(xid)]
    pass(scenario.rollback(xid))
    assert.deepEqual(calls(), [`rollback ${b}`])
    pass(scenario.end(xid, b, rolledBack))
    pass(scenario.end(xid, b, BranchStatus.PhaseTwo_RollbackFailed_Unretryable))
    assert.equal(scenario.status(xid), 'Rollbacking')
    assert.deepEqual(calls(), [`rollback ${a}`])
  })

  it('keeps to the limit of calls in flight', () => {
    const { scenario, driver, calls, pass } = start({ maxCallsInFlight: 2 })
    const xid = scenario.begin()
    const branches = [1, 2, 3].map(() => scenario.register(xid))
    pass(scenario.commit(xid))
    assert.equal(calls().length, 2)
    assert.equal(driver.nextDueAt, Infinity)
    pass(scenario.end(xid, branches[0]!, committed))
    assert.deepEqual(calls(), [`commit ${branches[2]}`])
  })

  it('finds transactions past their timeout, and forgets those that ended in time', () => {
    const { scenario, driver, pass } = start()
    const slow = scenario.begin('slow', 1000)
    const quick = scenario.begin('quick', 1000)
    driver.recover()
    const later = scenario.begin('later', 1000)
    const timesOutAt = scenario.now + 1001
    driver.handle([{ kind: 'begun', xid: later, timesOutAt }], scenario.now)
    pass(scenario.commit(quick))
    scenario.now += 1000
    assert.deepEqual(driver.takeTimeouts(scenario.now), [])
    scenario.now += 1
    assert.deepEqual(driver.takeTimeouts(scenario.now), [slow, later])
    assert.equal(scenario.timeOut(slow).refusal, null)
    assert.equal(scenario.status(slow), 'TimeoutRollbacked')
  })

  it('resumes pending work after a restart', () => {
    const { scenario } = start()
    const ending = scenario.begin()
    const branchId = scenario.register(ending)
    scenario.commit(ending)
    const open = scenario.begin('open', 500)
    const driver = new PhaseTwo(scenario.state)
    driver.recover()
    const calls: BranchCall[] = driver.takeCalls(scenario.now)
    assert.deepEqual(calls, [
      {
        xid: ending,
        branchId,
        direction: 'commit',
        branchType: BranchType.AT,
        resourceId: 'db',
        marks: {},
        clientId: 'shop:127.0.0.1:5000',
        applicationData: '',
      },
    ])
    assert.deepEqual(driver.takeTimeouts(scenario.now + 501), [open])
  })

  it('ends a saga by one call that carries the status', () => {
    const { scenario, driver, pass } = start()
    const xid = scenario.begin('$Saga_buy')
    scenario.register(xid, { type: BranchType.SAGA })
    scenario.now += 60_001
    pass(scenario.timeOut(xid))
    const [call] = driver.takeCalls(scenario.now)
    assert.equal(call?.branchId, -1)
    assert.equal(call.resourceId, 'shop#default')
    assert.equal(call.applicationData, 'TimeoutRollbacking')
    pass(scenario.end(xid, -1, rolledBack))
    assert.equal(scenario.status(xid), 'TimeoutRollbacked')
  })
})

describe('branches with an order key', () => {
  function startOrdered() {
    const started = start()
    const open = (...keys: string[]) => {
      const xid = started.scenario.begin()
      const ids = keys.map((orderKey) => {
        const applicationData = JSON.stringify({ orderKey })
        return started.scenario.register(xid, { type: BranchType.TCC, applicationData })
      })
      return { xid, ids, id: ids[0]! }
    }
    const restarted = (): number[] => {
      const driver = new PhaseTwo(started.scenario.state)
      driver.recover()
      return driver.takeCalls(started.scenario.now).map(({ branchId }) => branchId)
    }
    return { ...started, open, restarted }
  }

  it('wait for an earlier commit that is tried again, also after a restart; others do not', () => {
    const { scenario, driver, calls, pass, open, restarted } = startOrdered()
    const [later, earlier, other, undone] = [open('a"1'), open('a"1'), open('a"2'), open('a"1')]
    pass(scenario.rollback(undone.xid))
    pass(scenario.commit(earlier.xid))
    scenario.now++
    for (const { xid } of [later, other]) pass(scenario.commit(xid))
    assert.deepEqual(calls(), [
      `rollback ${undone.id}`,
      `commit ${earlier.id}`,
      `commit ${other.id}`,
    ])
    assert.equal(driver.order.isDelayedByOthers(later.xid), false)
    pass(scenario.end(earlier.xid, earlier.id, BranchStatus.PhaseTwo_CommitFailed_Retryable))
    assert.equal(driver.order.isDelayedByOthers(later.xid), true)
    const { waitingFor } = describeTransaction(scenario.state, later.xid, driver)!
    assert.ok(waitingFor?.startsWith(`waiting for ${earlier.xid},`))
    assert.deepEqual(restarted(), [earlier.id, other.id, undone.id])
    scenario.now += 1000
    assert.deepEqual(calls(), [`commit ${earlier.id}`])
    pass(scenario.end(earlier.xid, earlier.id, committed))
    assert.deepEqual(calls(), [`commit ${later.id}`])
  })

  it('never wait for each other, whichever keys they share', () => {
    const { scenario, calls, pass, open } = startOrdered()
    const [first, second] = [open('a', 'b', 'a'), open('b', 'a')]
    for (const { xid } of [first, second]) pass(scenario.commit(xid))
    const after = ({ xid, ids }: typeof first, i: number): string[] => {
      pass(scenario.end(xid, ids[i]!, committed))
      return calls()
    }
    assert.deepEqual(calls(), [`commit ${first.id}`])
    assert.deepEqual(after(first, 0), [`commit ${first.ids[1]}`])
    assert.deepEqual(after(first, 1), [`commit ${first.ids[2]}`, `commit ${second.id}`])
    assert.deepEqual(after(second, 0), [])
    assert.deepEqual(after(first, 2), [`commit ${second.ids[1]}`])
  })

  it('wait behind a failed transaction until an operator forgets it', () => {
    const { scenario, calls, pass, open, restarted } = startOrdered()
    const [{ xid, id }, next] = [open('a'), open('a')]
    for (const one of [xid, next.xid]) pass(scenario.commit(one))
    calls()
    pass(scenario.end(xid, id, BranchStatus.PhaseTwo_CommitFailed_Unretryable))
    assert.deepEqual([calls(), restarted()], [[], []])
    pass(scenario.apply({ kind: 'forget', xid, reason: '', now: scenario.now }))
    assert.deepEqual(calls(), [`commit ${next.id}`])
  })
})
