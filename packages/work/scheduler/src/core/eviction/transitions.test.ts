import assert from 'node:assert/strict'
import { it } from 'node:test'
import { eraseRecord } from '../../../test/support/core/erased.ts'
import { liveEvicted } from '../../../test/support/core/evicted.ts'
import { applyRecord } from '../apply.ts'
import { stageKeyOf } from '../../histories/core/staging.ts'

const job = 'workflow:w@1'

it('an evicted firing is still open, so it is neither erased nor reopened', () => {
  const core = liveEvicted()
  assert.deepEqual(applyRecord(core.state, eraseRecord('workflow:w@/b', 0)), [0])
  const stageKey = stageKeyOf(job, 'r')
  core.apply('stage', { stageKey, from: 0, items: [{ at: 0, text: '[1]' }], expiresAt: 9000 })
  const previous = { job, key: 'b', previousId: 2, generation: 0, parent: undefined, summary: '' }
  const history = { stageKey, entryCount: 0, signalCount: 0 }
  assert.equal(core.apply('reopen', { ...previous, ...history, signalId: 'w', text: 'go' }), 0)
})

it('the cancellation of all firings counts the evicted ones', () => {
  const core = liveEvicted()
  assert.equal(core.state.stubs.size, 1)
  assert.equal(core.apply('cancel', { job, firing: 0, isDeadOnly: false }), 3)
})
