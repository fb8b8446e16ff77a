import assert from 'node:assert/strict'
import { it } from 'node:test'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { PhaseTwo } from './phase-two.ts'
import { Scenario } from '../../test/support/core/fixtures.ts'

const branchOf = (lane: string, filler = '') => ({
  type: BranchType.TCC,
  resourceId: 'mq:shop',
  applicationData: JSON.stringify({ orderKey: 'a","lane":"other', lane, filler }),
})

it('only the lane with too many waiting branches is full, also after a restart, until some are confirmed', () => {
  const scenario = new Scenario()
  const start = () => new PhaseTwo(scenario.state, { maxUnconfirmedPerLane: 3 })
  const [driver, restarted] = [start(), start()]
  const xid = scenario.begin()
  const first = scenario.register(xid, branchOf('mails'))
  scenario.register(xid, branchOf('mails', 'x'.repeat(5000)))
  driver.handle(scenario.commit(xid).effects, scenario.now)
  restarted.recover()
  const { effects } = scenario.end(xid, first, BranchStatus.PhaseTwo_Committed)
  for (const one of [driver, restarted]) {
    assert.match(one.lanes.shortageOf(branchOf('mails'))!, /mq:shop for mails/)
    assert.equal(one.lanes.shortageOf(branchOf('other')), undefined)
    one.handle(effects, scenario.now)
    assert.equal(one.lanes.shortageOf(branchOf('mails')), undefined)
  }
})

it('a lane whose branches are all confirmed accepts the full number again', () => {
  const scenario = new Scenario()
  const driver = new PhaseTwo(scenario.state, { maxUnconfirmedPerLane: 1 })
  for (let round = 0; round < 2; round++) {
    assert.equal(driver.lanes.isAnyFull!(), false)
    assert.equal(driver.lanes.shortageOf(branchOf('mails')), undefined)
    const xid = scenario.begin()
    const branchId = scenario.register(xid, branchOf('mails'))
    driver.handle(scenario.commit(xid).effects, scenario.now)
    assert.equal(driver.lanes.isAnyFull!(), true)
    assert.notEqual(driver.lanes.shortageOf(branchOf('mails')), undefined)
    driver.handle(
      scenario.end(xid, branchId, BranchStatus.PhaseTwo_Committed).effects,
      scenario.now,
    )
  }
})
