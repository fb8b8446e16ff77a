import assert from 'node:assert/strict'
import { it } from 'node:test'
import { makeFiring, makeRun } from './firings.ts'
import { addToEnded, endedCompleteSince, endedFiringsOf } from './ended-lists.ts'
import { mayHaveDroppedEnded, removeEndedOfJob } from './ended-lists.ts'
import { State, type Firing } from './state.ts'

function end(state: State, name: string, more: Partial<Firing> = {}, runCount = 0): Firing {
  const firing = makeFiring(++state.lastFiringId, state.jobOf(name), 'time', 0)
  const runs = Array.from({ length: runCount }, (_, i) => ({
    ...makeRun(i, firing, i, runCount, ''),
    result: 'r',
  }))
  addToEnded(state, Object.assign(firing, { phase: 'succeeded', runs }, more))
  return firing
}

function withLists(count: number): State {
  const state = new State(1)
  for (let i = 0; i < count; i++) end(state, `other-${i}`)
  return state
}

it("a job's history keeps the newest firings, and fewer with more jobs and more shards", () => {
  const cases = [
    [0, 0, 500],
    [0, 5, 100],
    [0, 60, 10],
    [99, 1, 100],
    [999, 1, 10],
    [1000, 1, 2000],
  ] as const
  for (const [others, runCount, length] of cases) {
    const state = withLists(others)
    for (let i = 0; i < length + 2; i++) end(state, 'pay', {}, runCount)
    const kept = endedFiringsOf(state, state.jobOf('pay'))
    assert.deepEqual([kept.length, kept[0]!.id], [length, others + 3])
    assert.equal(mayHaveDroppedEnded(state, state.jobOf('pay')), true)
    assert.equal(mayHaveDroppedEnded(state, state.jobOf('other-0')), false)
  }
})

it('beyond 1,000 jobs only declared ones get their own history, and the others stay distinguishable', () => {
  const state = withLists(1000)
  assert.deepEqual(endedFiringsOf(state, state.jobOf('coded')), [])
  state.jobOf('coded').declared = '{}'
  const firings = ['coded', 'a', 'b'].map((name) => end(state, name, { phase: 'skipped' }))
  assert.deepEqual([...state.ended.keys()].slice(1000), ['coded', ''])
  for (const firing of firings) {
    assert.deepEqual(endedFiringsOf(state, firing.job), [firing])
    removeEndedOfJob(state, firing.job)
    assert.deepEqual(endedFiringsOf(state, firing.job), [])
  }
})

it('times that are skipped in a row are one entry', () => {
  const state = new State(1)
  const phases = ['skipped', 'skipped', 'missed', 'missed', 'skipped'] as const
  for (const [endedAt, phase] of phases.entries()) end(state, 'pay', { phase, endedAt })
  assert.deepEqual(
    endedFiringsOf(state, state.jobOf('pay')).map(
      ({ count, endedAt }) => `${count} until ${endedAt}`,
    ),
    ['2 until 1', '1 until 2', '1 until 3', '1 until 4'],
  )
})

it('the history drops large payloads, results and traces', () => {
  const state = new State(1)
  const { payload, results, trace, runs } = end(
    state,
    'pay',
    { payload: 'x'.repeat(501), results: ['r'], trace: 't' },
    1,
  )
  assert.deepEqual([payload, results, trace, runs[0]!.result], ['(501 characters)', [], '', ''])
  assert.equal(end(state, 'pay', { payload: 'x'.repeat(500) }).payload.length, 500)
})

it('a history is complete from the start until it may have evicted a firing', () => {
  const state = withLists(1000)
  state.jobOf('saga:own').declared = '{}'
  for (const name of ['saga:own', 'shared']) {
    const since = () => endedCompleteSince(state, state.jobOf(name))
    const history = { entries: [], signals: [], entriesLength: 100_000, signalsLength: 0 }
    const more = name === 'shared' ? {} : { history }
    end(state, name, { ...more, endedAt: 1 } as Partial<Firing>)
    assert.equal(since(), 0)
    for (let endedAt = 2; endedAt <= 2500; endedAt++)
      end(state, name, { ...more, endedAt } as Partial<Firing>)
    assert.ok(since() > 1)
    assert.equal(since(), endedFiringsOf(state, state.jobOf(name))[0]!.endedAt)
  }
})

it('a removed job leaves no history', () => {
  const state = new State(1)
  removeEndedOfJob(state, end(state, 'pay').job)
  assert.equal(state.ended.size, 0)
})
