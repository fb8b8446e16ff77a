import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HistoryCore } from '../../../test/support/core/histories.ts'
import { addRunHead, readRunFacts } from '../protocol/runs.ts'
import { countRuns, findRunOfRequest } from './run-numbers.ts'

const restart = (requestHash: number, input = '[1]') => addRunHead({ requestHash }, input)
const runsOf = ({ state, job }: HistoryCore) => countRuns(state, job.name, 'a')

it('a restart follows a run that was started without a head', () => {
  const core = new HistoryCore()
  assert.equal(runsOf(core), 0)
  core.launch('a')
  assert.equal(runsOf(core), 1)
  core.cancel(core.find('a'))
  assert.equal(core.launch('a', addRunHead({ requestHash: 7, timeoutMs: 500 }, '[2]')), 'stored')
  const { payload, history } = core.find('a')
  assert.equal(payload, '[2]')
  assert.partialDeepStrictEqual(readRunFacts(history!.entries), { number: 2, deadlineAt: 1500 })
})

it('a call that has started or found a run starts no other when it is repeated later', () => {
  const core = new HistoryCore()
  const callAll = () =>
    [restart(1), restart(2), restart(3, '[2]')].map((one) => core.launch('a', one))
  assert.deepEqual(callAll(), ['stored', 'duplicate', 'different'])
  core.cancel(core.find('a'))
  assert.deepEqual(callAll(), ['duplicate', 'duplicate', 'duplicate'])
  assert.equal(core.launch('a', restart(4)), 'stored')
  assert.deepEqual(
    [1, 2, 3, 4, 5].map((hash) => findRunOfRequest(core.state, core.job.name, 'a', hash)),
    [1, 1, 1, 2, undefined],
  )
})

it('a restart waits for the last attempt of a cancelled run', () => {
  const core = new HistoryCore()
  core.launch('a', restart(1))
  const run = core.start(core.find('a'))
  core.cancel(run.firing)
  assert.equal(core.launch('a', restart(2)), 'ending')
  core.end(run)
  assert.equal(core.launch('a', restart(2)), 'stored')
})

it('the numbers continue after the run that the leader has read, unless that is outdated', () => {
  const core = new HistoryCore()
  const prepare = (number: number, wasUsed: boolean) =>
    core.apply('prepareRun', {
      job: core.job.name,
      key: 'a',
      wasUsed,
      latest: { number, requestHash: 1 },
    })
  assert.equal(prepare(5, false), 1)
  assert.equal(core.launch('a', restart(1)), 'duplicate')
  assert.equal(core.launch('a', restart(2)), 'stored')
  assert.deepEqual([prepare(5, true), prepare(9, false), runsOf(core)], [0, 0, 6])
})
