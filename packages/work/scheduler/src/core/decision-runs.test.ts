import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HistoryCore } from '../../test/support/core/histories.ts'
import { longRunMs } from '../protocol/worker-api.ts'
import { DecisionRuns } from './decision-runs.ts'

/** The steps that hold the slots have these ages. Returns the ids that get a decision run. */
function decideBehind(agesMs: readonly number[]): string[] {
  const core = new HistoryCore()
  const member = core.join('ann', { deciders: [core.job.name] })
  const now = 10 * longRunMs
  for (const [i, ageMs] of agesMs.entries()) {
    core.at = now - ageMs
    core.launch(`busy ${i}`)
    const run = core.start(core.find(`busy ${i}`))
    member.runs.set(run.token, run)
  }
  for (const key of ['first', 'second', 'signalled']) core.launch(key)
  core.post('signalled', 's', '{}')
  const started: string[] = []
  new DecisionRuns(core, ({ firing }) => started.push(firing.key)).step(now, 0)
  return started
}

it('if half of the steps are long, waiting workflows get a decision run, those with a signal first', () => {
  assert.deepEqual(decideBehind([longRunMs, 0]), ['signalled', 'first', 'second'])
})

it('behind mostly short steps, workflows wait for a slot', () => {
  assert.deepEqual(decideBehind([longRunMs, longRunMs - 1, 0]), [])
})
