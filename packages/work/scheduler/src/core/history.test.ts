import assert from 'node:assert/strict'
import { it } from 'node:test'
import { maxEntriesLength, never } from '../protocol/durable.ts'
import { Core } from '../../test/support/core/core.ts'
import { isSaga } from '../protocol/job-name.ts'

function begin() {
  const core = new Core()
  core.define('ship@1')
  const firing = core.call('ship@1', { key: 'one' })
  return { core, state: core.state, firing, history: firing.history! }
}

it('entries are added once, without a gap, within their limit, and by the newest attempt alone', () => {
  const { core, state, firing, history } = begin()
  const old = { ...core.start(firing) }
  core.save(old, { entries: ['a'] })
  core.end(old, 'lost')
  const run = core.start(firing)
  const answers = [
    core.save(old, { from: 1, entries: ['stale'] }),
    core.save(run, { from: 2, entries: ['gap'] }),
    core.save(run, { entries: ['a', 'b'] }),
    core.save(run, { from: 2, entries: ['x'.repeat(maxEntriesLength - 4)] }),
  ]
  assert.deepEqual([answers, history.entries, state.sizeBytes], [[0, 0, 1, 0], ['a', 'b'], 4])
  assert.equal(core.save(run, { from: 2, entries: ['x'.repeat(maxEntriesLength - 5)] }), 1)
})

it('a plain firing has no memory', () => {
  const { core } = begin()
  core.define('plain')
  const run = core.start(core.call('plain'))
  assert.deepEqual([core.save(run), core.signal(run.firing, 's')], [0, 0])
})

it('a durable firing is suspended and reports a problem as its last checkpoint says', () => {
  const { core, state, firing } = begin()
  core.stretch(firing, { wakeAt: 2000 })
  core.signal(firing, 's')
  core.stretch(firing, { wakeAt: 3000, seen: 1, problemJson: 'why' })
  core.planner.step(2999, 10)
  assert.deepEqual([core.flush('due'), firing.phase, state.blocked.size], [[], 'deferred', 1])
  core.planner.step(3000, 10)
  core.flush('due')
  core.stretch(firing)
  assert.deepEqual([firing.phase, state.blocked.size, state.sizeBytes], ['succeeded', 0, 0])
})

it('an unseen signal wakes a suspended or dead firing, but not one whose start is delayed', () => {
  const { core, firing } = begin()
  core.signal(firing, 'a')
  assert.equal(core.stretch(firing, { wakeAt: never }).phase, 'active')
  core.end(core.start(firing), 'hopeless')
  core.signal(firing, 'b')
  const later = core.call('ship@1', { at: 9000 })
  core.signal(later, 'b')
  assert.deepEqual(
    [firing.phase, later.phase, later.history!.signals.length],
    ['active', 'deferred', 1],
  )
})

it('a signal is stored within the limit, and only once however many enqueues follow', () => {
  const { core, state, firing, history } = begin()
  const send = (ids: string[], max: number) => ids.map((id) => core.signal(firing, id, max))
  assert.deepEqual(send(['a', 'b'], 102), [1, 0])
  assert.deepEqual(
    [history.signals.map(({ at, text }) => [at, text]), state.sizeBytes],
    [[[1000, 'a!']], 102],
  )
  for (let i = 0; i < 20; i++) core.call('other')
  assert.deepEqual(send(['a', 'b'], 1000), [0, 1])
})

it('a firing that is cancelled while it is being suspended has not succeeded', () => {
  const { core, state, firing } = begin()
  const run = core.start(firing)
  core.cancel(firing)
  core.save(run, { wakeAt: 2000, problemJson: 'why' })
  core.end(run)
  assert.deepEqual([firing.phase, state.blocked.size], ['cancelled', 0])
})

it('the id of a durable firing applies to all versions, however many enqueues follow', () => {
  const { core, firing } = begin()
  for (let i = 0; i < 20; i++) core.call('other')
  assert.equal(core.call('ship@2', { key: 'one' }), firing)
})

it('ended durable firings are kept whole, up to a total size, until their job is removed', () => {
  const { core, state, firing } = begin()
  const payload = 'p'.repeat(2 ** 18)
  core.stretch(firing)
  for (let i = 0; i < 20; i++)
    core.stretch(core.call('ship@1', { payload }), { entries: [payload] })
  assert.equal(state.durables.size, 15)
  assert.ok(state.durables.values().every((one) => one.payload === payload))
  core.apply('remove', { job: 'ship@1' })
  assert.equal(state.durables.size, 0)
})

it('the size of ended durable firings is recomputed after a restart', () => {
  const { core, state } = begin()
  const payload = 'p'.repeat(2 ** 20)
  for (let i = 0; i < 7; i++) core.stretch(core.call('ship@1', { payload }))
  // The state as a snapshot restores it.
  state.ended.set('ship@1', [...state.ended.get('ship@1')!])
  core.stretch(core.call('ship@1', { payload }))
  assert.equal(state.ended.get('ship@1')!.length, 7)
})

it('a saga has both the prefix and a version', () => {
  assert.deepEqual(['saga:ship@1', 'saga:ship', 'ship@1'].map(isSaga), [true, false, false])
})

it('a large durable firing evicts no more than its own size', () => {
  const { core, state, firing } = begin()
  for (let i = 0; i < 100; i++) core.stretch(core.call('ship@1'))
  core.stretch(firing, { entries: ['p'.repeat(2 ** 19)] })
  assert.equal(state.durables.size, 101)
})

it('stale wake times of signalled firings do not accumulate', () => {
  const { core, firing } = begin()
  for (let i = 0; i < 1100; i++)
    core.signal(core.stretch(firing, { wakeAt: 2000, seen: i }), `s${i}`, 2 ** 20)
  core.stretch(firing, { wakeAt: 3000, seen: 1100 })
  core.planner.sweep()
  assert.equal(core.planner.nextAt, 3000)
})
