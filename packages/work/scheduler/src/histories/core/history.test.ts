import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Core } from '../../../test/support/core/core.ts'
import type { Content } from '../../core/commands.ts'
import { historyResults } from './commands.ts'
import type { ShardRun } from '../../core/state.ts'

const job = 'workflow:w@1'
const limits = { maxUnseen: 9, maxLength: 900 }

function createFixture() {
  const core = new Core()
  core.define(job)
  const find = (key: string) => core.state.durables.get(`workflow:w@/${key}`)!
  const launch = (key: string, payload = '[1]', signalId?: string) => {
    const signal = signalId ? { signalId, text: signalId, isAction: false, limits } : undefined
    const origin = { job, cause: 'call', key, payload, trace: '', at: 0, priority: 0 } as const
    return historyResults[core.apply('launch', { ...origin, signal })]
  }
  const append = ({ offset: run, token }: ShardRun, more: Partial<Content<'append'>>) => {
    const progress = { seen: 0, wakeAt: 0, problemJson: '', summary: undefined, result: undefined }
    core.apply('append', {
      run,
      token,
      from: 0,
      entries: [],
      effects: [],
      limits,
      ...progress,
      ...more,
    })
  }
  return { core, find, launch, append }
}

it('a repeated start says whether its input differs, or its workflow was cancelled', () => {
  const { core, find, launch } = createFixture()
  assert.equal(launch('a'), 'stored')
  assert.equal(launch('a'), 'duplicate')
  assert.equal(launch('a', '[2]'), 'different')
  core.cancel(find('a'))
  assert.equal(launch('a'), 'cancelled')
})

it('a start stores its signal once, and is refused if the workflow has ended', () => {
  const { core, find, launch } = createFixture()
  assert.equal(launch('a', '[1]', 'first'), 'stored')
  assert.equal(launch('a', '[2]', 'first'), 'different')
  assert.equal(launch('a', '[1]', 'second'), 'duplicate')
  assert.deepEqual(
    find('a').history!.signals.map(({ text }) => text),
    ['first', 'second'],
  )
  core.cancel(find('a'))
  assert.equal(launch('a', '[1]', 'third'), 'closed')
})

it('a workflow cannot end with an incident while it has an unseen signal', () => {
  const { core, find, launch, append } = createFixture()
  launch('a', '[1]', 'signal')
  const [run, ended] = [core.start(find('a')), '{"hasEnded":true}']
  append(run, { wakeAt: 5000, problemJson: 'stuck' })
  assert.partialDeepStrictEqual(find('a').history, { wakeAt: 5000, problemJson: 'stuck' })
  append(run, { wakeAt: 5000, problemJson: ended })
  assert.partialDeepStrictEqual(find('a').history, { wakeAt: 1, problemJson: '' })
  append(run, { wakeAt: 5000, problemJson: ended, seen: 1 })
  assert.partialDeepStrictEqual(find('a').history, { wakeAt: 5000, problemJson: ended })
})

it('the summary, the result and the problem count towards the size of the histories', () => {
  const { core, find, launch, append } = createFixture()
  launch('a')
  const before = core.state.histories!.sizeBytes
  append(core.start(find('a')), { summary: 's', result: 'rr', problemJson: 'tttt' })
  assert.equal(core.state.histories!.sizeBytes - before, 7)
})

it('the oldest large result leaves memory when all exceed 64 Mi characters', () => {
  const { core, find, launch, append } = createFixture()
  const [keys, result] = [['a', 'b', 'c'], 'x'.repeat(2 ** 25)]
  for (const key of keys) {
    launch(key)
    const run = core.start(find(key))
    append(run, { result })
    core.end(run)
  }
  assert.deepEqual(keys.filter(find), ['b', 'c'])
  assert.equal(launch('a'), 'duplicate')
})
