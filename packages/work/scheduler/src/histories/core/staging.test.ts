import assert from 'node:assert/strict'
import { it } from 'node:test'
import { consumeText, resolveText, stage, stageKeyOf, takeStaged, unstage } from './staging.ts'
import { State } from '../../core/state.ts'

const job = 'workflow:w@1'
const stageKey = stageKeyOf(job, 'id')
const put = (state: State, from: number, text: string) =>
  stage(state, { stageKey, from, items: [{ at: 0, text }], expiresAt: 9 })

it('texts are staged without gaps or repeats, and a new first one replaces them', () => {
  const state = new State(4)
  assert.equal(put(state, 1, 'without a first'), 0)
  assert.equal(put(state, 0, 'replaced'), 1)
  assert.equal(put(state, 0, 'first'), 1)
  assert.equal(put(state, 2, 'after a gap'), 0)
  assert.equal(put(state, 1, 'second'), 1)
  assert.equal(put(state, 1, 'repeated'), 0)
  assert.equal(state.histories!.sizeBytes, 211)
  assert.deepEqual(
    takeStaged(state, stageKey).map(({ text }) => text),
    ['first', 'second'],
  )
  assert.equal(state.histories!.sizeBytes, 0)
})

it('a rollback removes the texts, and refuses those that arrive after it', () => {
  const state = new State(4)
  put(state, 0, 'early')
  assert.equal(unstage(state, { stageKey }), 1)
  assert.equal(put(state, 0, 'late'), 0)
  assert.equal(state.histories!.staged.size, 0)
})

it('a reference leads to its text in all versions of its workflow, until it is consumed', () => {
  const [state, reference] = [new State(4), '!staged id']
  assert.equal(resolveText(state, job, reference), undefined)
  put(state, 0, 'input')
  assert.equal(resolveText(state, job, 'id'), 'id')
  assert.equal(resolveText(state, 'workflow:w@2', reference), 'input')
  assert.equal(resolveText(state, 'workflow:other@1', reference), undefined)
  consumeText(state, job, reference)
  assert.equal(resolveText(state, job, reference), undefined)
})
