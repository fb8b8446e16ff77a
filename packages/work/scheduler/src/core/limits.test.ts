import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defaultLimits, hasMemoryPressure, shortageOf } from './limits.ts'
import type { Definition } from './options.ts'
import { Core } from '../../test/support/core/core.ts'

const shortage = ({ state }: Core, name: string) =>
  shortageOf(state, { maxJobs: 9, maxOpen: 16, maxOpenBytes: 400 }, state.jobOf(name))

it('one job has a quarter of the runs and of the bytes', () => {
  const cases: [Definition, bytes: number, room: number][] = [
    [{}, 0, 4],
    [{ shards: 'all' }, 0, 4],
    [{ shards: 2 }, 0, 2],
    [{}, 50, 2],
  ]
  for (const [given, bytes, room] of cases) {
    const core = new Core()
    core.define('pay', given)
    for (let i = 0; i < room; i++) {
      assert.equal(shortage(core, 'pay'), '')
      core.call('pay', { payload: 'x'.repeat(bytes) })
    }
    assert.match(shortage(core, 'pay'), /^job "pay" .* limit for one job$/)
  }
})

it('when firings, runs or bytes are at their limit, only a job without open firings may fire', () => {
  const floods: ((core: Core) => unknown)[] = [
    (core) => Array.from({ length: 15 }, () => core.call('flood')),
    (core) => core.call(core.define('flood', { shards: 16 }).name),
    (core) => core.call('flood', { payload: 'x'.repeat(400) }),
  ]
  for (const flood of floods) {
    const core = new Core()
    flood(core)
    assert.equal(shortage(core, 'pay'), '')
    core.call('pay')
    assert.match(shortage(core, 'pay'), /which is the limit$/)
  }
})

it('a job is refused at its own limit and at that of each follow-up job', () => {
  const core = new Core()
  core.define('pay', { next: ['unknown', 'bill'] })
  core.define('bill', { next: ['mail'] })
  // A follow-up job below its limit must not hide a later one at its limit.
  core.call('bill')
  for (const name of ['mail', 'pay']) {
    core.call(name, { payload: 'x'.repeat(100) })
    assert.match(shortage(core, 'pay'), new RegExp(`job "${name}" `))
  }
})

it('a job has 32 MiB of payloads by default', () => {
  const core = new Core()
  const { job } = core.call('pay', { payload: 'x'.repeat(2 ** 25 - 1) })
  assert.equal(shortageOf(core.state, defaultLimits, job), '')
  core.call('pay', { payload: 'x' })
  assert.notEqual(shortageOf(core.state, defaultLimits, job), '')
})

it('memory is under pressure above a sixteenth of the firings, or an eighth of the bytes', () => {
  const core = new Core()
  core.call('pay', { payload: 'x'.repeat(50) })
  const limits = { maxJobs: 9, maxOpen: 16, maxOpenBytes: 400 }
  assert.equal(hasMemoryPressure(core.state, limits), false)
  assert.equal(hasMemoryPressure(core.state, { ...limits, maxOpen: 15 }), true)
  assert.equal(hasMemoryPressure(core.state, { ...limits, maxOpenBytes: 399 }), true)
})
