import assert from 'node:assert/strict'
import { it } from 'node:test'
import { inspect } from 'node:util'
import { rolledBack, Scenario } from '../../test/support/core/fixtures.ts'
import { BranchStatus, GlobalStatus } from '../protocol/status.ts'

const erase = (scenario: Scenario, xid: string) =>
  scenario.apply({ kind: 'erase', xid, now: scenario.now }).status

it('the texts of a transaction are erased only after it has finished', () => {
  const scenario = new Scenario()
  const erasures: unknown[] = []
  scenario.state.onErased = (erasure) => void erasures.push(erasure)
  const xid = scenario.begin('purchase')
  const branchId = scenario.register(xid)
  scenario.rollback(xid, 'Kim has no money')
  scenario.end(xid, branchId, BranchStatus.PhaseTwo_RollbackFailed_Retryable, 'Kim is locked')
  assert.equal(erase(scenario, xid), GlobalStatus.Begin)
  assert.equal(scenario.transaction(xid).ending!.reason, 'Kim has no money')

  scenario.end(xid, branchId, rolledBack)
  const expected = scenario.trace(xid).map((line) => line.replace(/: .*/, ': (erased)'))
  assert.equal(erase(scenario, xid), GlobalStatus.Finished)
  assert.doesNotMatch(inspect(scenario.transaction(xid), { depth: null }), /Kim/)
  assert.deepEqual(scenario.trace(xid), expected)
  assert.equal(scenario.transaction(xid).name, 'purchase')
  assert.deepEqual(erasures, [{ subject: '1', at: scenario.now }])
})

it('the reason is also erased from an outcome that has left the history', () => {
  const scenario = new Scenario({ maxFinishedTransactions: 1 })
  const xid = scenario.begin()
  scenario.rollback(xid, 'Kim has no money')
  scenario.commit(scenario.begin())
  assert.equal(scenario.state.finished(xid), undefined)
  erase(scenario, xid)
  assert.equal(scenario.state.endOf(xid)!.ending!.reason, '(erased)')
})

it('the erasures of unknown transactions are kept for the archive, the latest one last', () => {
  const scenario = new Scenario()
  for (const id of [7, 8, 7]) erase(scenario, `127.0.0.1:8091:${id}`)
  assert.deepEqual([...scenario.state.erasures.keys()], ['8', '7'])
})
