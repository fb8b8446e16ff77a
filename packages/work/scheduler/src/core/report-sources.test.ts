import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Core, emptyCheckpoint } from '../../test/support/core/core.ts'
import { scheduleJobPrefix } from '../protocol/job-name.ts'
import { attachReport, scheduledIdOf } from '../protocol/reports.ts'
import { reportScheduledStart } from './report-sources.ts'
import { countReports } from './reports.ts'

const schedule = `${scheduleJobPrefix}bill`
const listReports = ({ state }: Core) =>
  state.reports.list('workflow:bill@').map((one) => [one.kind, one.firstKey, countReports(one)])

for (const [name, options, times, expected] of [
  [
    'all missed times are reported',
    { catchUp: 'all' },
    [40],
    [['missedTime', scheduledIdOf(10), 3]],
  ],
  [
    'the last missed time is reported',
    { catchUp: 'last' },
    [],
    [['missedTime', scheduledIdOf(30), 1]],
  ],
  ['a later start replaces the last missed time', { catchUp: 'last' }, [40], []],
  ['a schedule that never catches up reports nothing', { catchUp: 'none' }, [], []],
] as const) {
  it(name, () => {
    const core = new Core()
    const job = core.define(schedule, { fixedRateMs: 10, catchUpWindowMs: 60_000, ...options })
    core.fire(job, [...times], { missedCount: 3, missedFrom: 10, missedTo: 30 })
    assert.deepEqual(listReports(core), expected)
  })
}

it('a scheduled start that fails is reported until it succeeds', () => {
  const core = new Core()
  const firing = core.fire(core.define(schedule, { fixedRateMs: 10 }), [40])
  const failure = attachReport(emptyCheckpoint, { kind: 'start', cause: '', message: 'refused' })
  reportScheduledStart(core.state, firing, failure)
  assert.deepEqual(listReports(core), [['start', scheduledIdOf(40), 1]])
  reportScheduledStart(core.state, firing, emptyCheckpoint)
  assert.deepEqual(listReports(core), [])
})
