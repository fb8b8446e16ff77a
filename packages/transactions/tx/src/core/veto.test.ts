import assert from 'node:assert/strict'
import { it } from 'node:test'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import { encodeSnapshot, restoreSnapshot } from './snapshot.ts'
import { rolledBack, Scenario } from '../../test/support/core/fixtures.ts'

for (const [type, reportsPhaseOne, report, status] of [
  ['TCC', true, 'Registered', 'Rollbacking'],
  ['TCC', true, 'PhaseOne_Done', 'Committing'],
  ['TCC', false, 'Registered', 'Committing'],
  ['TCC', false, 'PhaseOne_Failed', 'Rollbacking'],
  ['XA', true, 'Registered', 'Rollbacking'],
  ['XA', true, 'PhaseOne_RDONLY', 'Committed'],
  ['XA', false, 'Registered', 'Committing'],
  ['XA', false, 'PhaseOne_Timeout', 'Rollbacking'],
  ['XA', false, 'PhaseOne_Failed', 'Rollbacked'],
  ['AT', false, 'PhaseOne_Failed', 'Committed'],
] as const) {
  it(`a commit with ${type} in ${report}${reportsPhaseOne ? ', report promised,' : ''} is ${status}`, () => {
    const scenario = new Scenario()
    const xid = scenario.begin()
    const applicationData = JSON.stringify({ reportsPhaseOne })
    const branchId = scenario.register(xid, { type: BranchType[type], applicationData })
    const { now, state } = scenario
    scenario.apply({
      kind: 'reportBranch',
      xid,
      branchId,
      status: BranchStatus[report],
      applicationData: '{}',
      now,
    })
    restoreSnapshot(state, encodeSnapshot(state))
    const first = scenario.commit(xid)
    assert.equal(scenario.status(xid), status)
    if (status.startsWith('Commit')) return assert.equal(first.veto, undefined)
    assert.match(scenario.trace(xid).join('\n'), /^rollbackRequested → Rollbacking: /m)
    // A repeated commit gets the same response, even after a late report or the end.
    scenario.report(xid, branchId, BranchStatus.PhaseOne_Done)
    const second = scenario.commit(xid)
    scenario.end(xid, branchId, rolledBack)
    assert.equal(scenario.status(xid), 'Rollbacked')
    for (const answer of [first, second, scenario.commit(xid)]) {
      assert.equal(answer.status, GlobalStatus.TimeoutRollbacking)
      assert.match(answer.veto!.explanation, /branch 2 of db has not succeeded/)
    }
  })
}

it('a repeated commit is still vetoed when only the status of its transaction is remembered', () => {
  const scenario = new Scenario({ maxFinishedTransactions: 1, maxRememberedEnds: 1 })
  const xid = scenario.begin()
  const branchId = scenario.register(xid, { type: BranchType.XA })
  scenario.report(xid, branchId, BranchStatus.PhaseOne_Failed)
  const first = scenario.commit(xid)
  for (let count = 0; count < 2; count++) scenario.commit(scenario.begin())
  const second = scenario.commit(xid)
  assert.equal(second.status, first.status)
  assert.match(second.veto!.explanation, /a branch did not report success/)
})
