import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Scenario } from '../../test/support/core/fixtures.ts'
import { BranchType, GlobalStatus } from '../protocol/status.ts'
import type { CoordinatorOptions } from './limits.ts'

/** Begins a transaction with one branch, of the resource `db`. */
function begin(options: CoordinatorOptions = {}) {
  const scenario = new Scenario(options)
  const xid = scenario.begin()
  scenario.register(xid, { type: BranchType.TCC })
  const carry = (positions: Record<string, number>) => {
    const branches = Object.entries(positions).map(([resourceId, position], index) => ({
      branchId: 100 + index,
      resourceId,
      position,
      applicationData: '',
    }))
    const client = { clientId: 'shop:127.0.0.1:5000', isTrusted: false }
    return scenario.apply({ kind: 'carriedCommit', xid, now: scenario.now, branches, ...client })
  }
  const resources = () => scenario.transaction(xid).branches.map(({ resourceId }) => resourceId)
  return { scenario, xid, carry, resources }
}

for (const [positions, expected] of [
  [{ mail: 0, job: 1 }, ['mail', 'db', 'job']],
  [{ mail: 0, job: 0 }, ['mail', 'job', 'db']],
  [{ mail: 1, job: 0 }, ['db', 'mail', 'job']],
] as const) {
  it(`branches carried at ${JSON.stringify(positions)} keep their order, and are stored once`, () => {
    const { scenario, xid, carry, resources } = begin()
    for (let attempt = 0; attempt < 2; attempt++) {
      assert.equal(carry(positions).refusal, null)
      assert.deepEqual(resources(), expected)
    }
    assert.equal(scenario.status(xid), 'Committing')
    assert.equal(scenario.state.lastId, 101)
  })
}

for (const limits of [{ maxNameLength: 50 }, { maxBranchesPerTransaction: 2 }]) {
  it(`nothing is stored or committed if the last branch exceeds ${JSON.stringify(limits)}`, () => {
    const { scenario, xid, carry, resources } = begin(limits)
    assert.notEqual(carry({ mail: 1, ['x'.repeat(51)]: 1 }).refusal, null)
    assert.deepEqual(resources(), ['db'])
    assert.equal(scenario.status(xid), 'Begin')
    assert.equal(carry({ mail: 1 }).refusal, null)
  })
}

it('a client learns that its branches are lost if another client has committed', () => {
  const { scenario, xid, carry, resources } = begin()
  scenario.commit(xid)
  assert.equal(carry({ mail: 1 }).status, GlobalStatus.CommitFailed)
  assert.deepEqual(resources(), ['db'])
})
