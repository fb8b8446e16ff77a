import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HistoryCore } from '../../test/support/core/histories.ts'
import { withAttributes } from '../protocol/attributes.ts'
import { findByAttributes } from './attributes.ts'

it('a search finds open firings, and skips one that is lost but still indexed', () => {
  const core = new HistoryCore()
  const attributes = { customer: 'ann' }
  for (const key of ['ended', 'lost', 'open'])
    core.launch(key, '[1]', { trace: withAttributes('', attributes) })
  core.cancel(core.find('ended'))
  core.state.firings.delete(core.find('lost').id)
  assert.deepEqual([...findByAttributes(core.state, core.job, attributes, 0)], [core.find('open')])
})
