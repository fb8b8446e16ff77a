import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Core, every } from '../../test/support/core/core.ts'
import type { Definition } from './options.ts'
import { findRepeatedTime, lastFiredAt } from './reschedule.ts'

const dayMs = 86_400_000

it('the last fired time is no call, no missed time and no time in the future', () => {
  const core = new Core()
  const job = core.define('pay', { fixedRateMs: 100 })
  core.fire(job, [100])
  core.fire(job, [], { missedCount: 1, missedFrom: 200, missedTo: 200 })
  core.call('pay')
  assert.equal(lastFiredAt(core.state, job, 5000), 100)
  assert.equal(lastFiredAt(core.state, job, 99), 0)
})

it('a daily time that moves by a minute would repeat its day, unless the job gets a fixed delay', () => {
  const find = (given: Definition) => {
    const [job, before] = [new Core().define('pay', given), every(dayMs)]
    const after = { next: (at: number) => before.next(at - 60_000) + 60_000 }
    const times = { before, after, now: dayMs, doneAt: dayMs }
    return findRepeatedTime({ job, timing: job.timing, ...times, remainingFirings: 9 }, dayMs)
  }
  assert.equal(find({ cron: '1 0 * * *' }), dayMs + 60_000)
  assert.equal(find({ fixedDelayMs: dayMs }), undefined)
})
