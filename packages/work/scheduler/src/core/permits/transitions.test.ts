import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HistoryCore } from '../../../test/support/core/histories.ts'

function setUp() {
  const core = new HistoryCore()
  core.launch('a')
  const run = core.start(core.find('a'))
  const claim = (isHeld: boolean, more = {}) =>
    core.apply('claim', {
      job: core.job.name,
      firing: run.firing.id,
      token: run.token,
      sequence: 1,
      statedAt: 0,
      claims: [{ isHeld }],
      ...more,
    })
  function suspend(): number {
    core.append(run, { wakeAt: 5000 })
    core.end(run)
    return core.state.claims.size
  }
  return { core, run, claim, suspend }
}

it('only the running attempt can store or withdraw claims', () => {
  const { core, run, claim } = setUp()
  assert.deepEqual([claim(false, { token: run.token + 1 }), claim(false, { firing: 99 })], [0, 0])
  assert.deepEqual([claim(false), core.state.claims.size], [1, 1])
  assert.deepEqual([claim(false, { claims: [] }), core.state.claims.size], [1, 0])
})

it('a waiting claim outlasts the attempt that has listed it, but not the next', () => {
  const { core, run, claim, suspend } = setUp()
  claim(false)
  assert.equal(suspend(), 1)
  core.apply('due', { firing: run.firing.id })
  const next = core.start(run.firing)
  core.append(next, { wakeAt: 6000 })
  core.end(next)
  assert.equal(core.state.claims.size, 0)
})

it('a held permit ends with its attempt', () => {
  const { claim, suspend } = setUp()
  assert.deepEqual([claim(true), suspend()], [1, 0])
})
