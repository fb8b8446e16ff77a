import assert from 'node:assert/strict'
import { it } from 'node:test'
import { readEntry } from '../core/entries.ts'
import { StepKeys } from './step-keys.ts'

const [oldStart, newStart] = ['{"is":"start","format":1}', '{"is":"start","format":1,"keyForm":2}']
const attempt = '{"is":"attempt","key":"扣款#1"}'

function load(...texts: string[]): StepKeys {
  const keys = new StepKeys({ name: 'order', id: 'a', generation: 0 })
  for (const text of texts) keys.onEntry(readEntry(text))
  return keys
}

it('keys stay plain if 0.3.0 has started the workflow, or has attempted such a step', () => {
  for (const keys of [load(oldStart), load(newStart, attempt)]) {
    assert.equal(keys.needsEntry('扣款#1'), false)
    assert.equal(keys.keyOf({ effectKey: '扣款#1' }), 'workflow order/a/0/扣款#1')
  }
})

it('in a new workflow, only a key that is not valid in a header changes', () => {
  assert.deepEqual(
    ['café#1', '扣款#1'].map((key) => load(newStart).needsEntry(key)),
    [false, true],
  )
  const keys = load(newStart, '{"is":"headerKeys"}', attempt)
  assert.equal(keys.keyOf({ effectKey: 'café#1' }), 'workflow order/a/0/café#1')
  assert.equal(keys.keyOf({ effectKey: '扣款#1' }), 'workflow order/a/0/_#1~oq9NuD0xWpDehsgdHcIda9')
})
