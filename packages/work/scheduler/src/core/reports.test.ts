import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { Core, emptyCheckpoint } from '../../test/support/core/core.ts'
import { endedProblem, never } from '../protocol/durable.ts'
import { attachReport } from '../protocol/reports.ts'
import { applyRecord } from './apply.ts'
import { countReports, maxCauses, maxReportedKeys, Reports } from './reports.ts'
import { readSnapshot, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'

const [job, family] = ['saga:pay@1', 'saga:pay@']
const report = { kind: 'failed', cause: 'charge', message: 'no answer' }

it('only ended work is reported, and a replay and a snapshot restore the reports', () => {
  const core = new Core()
  core.define(job)
  const withEvents = { wakeAt: never, problemJson: endedProblem({ events: [0] }) }
  for (const more of [{}, {}, withEvents, { wakeAt: 5000 }])
    core.stretch(core.call(job), attachReport({ ...emptyCheckpoint, ...more }, report))
  for (const text of ['{"report":', '{"report":null}', '{"report":{"kind":[]}}'])
    core.stretch(core.call(job), { problemJson: text })
  assert.equal(core.apply('dismiss', { family, key: 'k2', group: '' }), 1)
  const groups = core.state.reports.list(family)
  assert.deepEqual(
    groups.map(({ firings }) => [...firings.keys()]),
    [['k1', 'k3']],
  )

  const [replayed, restored, writer] = [new State(4), new State(4), new ByteWriter()]
  for (const record of core.records) applyRecord(replayed, record)
  writeSnapshot(writer, core.state)
  readSnapshot(new ByteReader(Buffer.from(writer.bytes())), restored)
  assert.deepEqual([replayed.reports.list(family), restored.reports.list(family)], [groups, groups])
})

it('reports beyond the limits on keys and causes are still counted', () => {
  const reports = new Reports()
  const add = (i: number, cause: string) =>
    reports.add({ family, key: `k${i}`, firing: i, at: 1 }, { ...report, cause })
  for (let i = 0; i < maxReportedKeys + 50; i++) add(i, String(i % 50))
  const groups = reports.list(family)
  assert.equal(groups.length, maxCauses + 1)
  assert.equal(
    groups.reduce((sum, { firings }) => sum + firings.size, 0),
    maxReportedKeys,
  )
  assert.equal(reports.dismiss({ family, key: '', group: groups[0]!.id }), 2001)
  assert.equal(reports.dismiss({ family, key: '', group: '' }), maxReportedKeys + 50 - 2001)
  assert.equal(reports.families.size, 0)
  add(1, '')
  assert.equal(reports.list(family)[0]!.firings.size, 1)
})

it('the retry of a generation does not end the report of an earlier one', () => {
  const reports = new Reports()
  for (const firing of [1, 2]) reports.add({ family, key: 'a', firing, at: 1 }, report)
  reports.withdraw({ family, key: 'a', firing: 2 })
  assert.deepEqual(reports.list(family).map(countReports), [1])
})
