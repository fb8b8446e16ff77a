import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Core } from '../../test/support/core/core.ts'
import { never } from '../protocol/durable.ts'

const job = 'saga:pay@1'
const stuck = { wakeAt: never, problemJson: JSON.stringify({ awaitsNewCode: true }) }

it('each worker gets each stuck firing once, the newest first and a thousand at a time', () => {
  const core = new Core()
  const join = (id: string, startedMs: number): void => {
    core.join(id, { concurrency: 2000 }, { '*': 2000 }).startedMs = startedMs
  }
  function sweep(): string {
    core.dispatcher.stuckFirings.sweep()
    core.flush('due')
    core.dispatcher.step(core.at)
    const starts = core.flush('start')
    for (const run of starts.map((one) => core.state.leases.open.get(one.run)!)) {
      core.save(run, stuck)
      core.end(run)
    }
    const byWorker = Map.groupBy(starts, ({ worker }) => worker)
    return Array.from(byWorker, ([id, { length }]) => `${id} ${length}`)
      .sort()
      .join()
  }
  core.define(job)
  join('ann', 1)
  for (let i = 0; i < 1500; i++) core.stretch(core.call(job), stuck)
  core.stretch(core.call(job), {
    ...stuck,
    problemJson: JSON.stringify({ quoted: stuck.problemJson }),
  })
  assert.equal(sweep(), '')
  join('cy', 3)
  join('bob', 2)
  assert.deepEqual(Array.from({ length: 4 }, sweep), ['cy 1000', 'bob 500,cy 500', 'bob 1000', ''])
})
