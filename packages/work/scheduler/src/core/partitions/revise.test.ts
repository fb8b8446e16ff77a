import assert from 'node:assert/strict'
import { it } from 'node:test'
import { specOf, type Definition } from '../options.ts'
import { State, type Job } from '../state.ts'
import { countOwners, emptyLayout, type Layout } from './layout.ts'
import {
  reviseLayout,
  type PartitionReport,
  type RevisionInput,
  type UnitReport,
} from './revise.ts'

const three: Layout = { ...emptyLayout, version: 1, journalIds: ['', 'one', 'two'] }

function declare(definitions: Record<string, Definition>): Job[] {
  const state = new State(4)
  return Object.entries(definitions).map(([name, definition]) =>
    Object.assign(state.jobOf(name), specOf(name, { app: 'shop', ...definition }), {
      version: 1,
      declared: '{}',
    }),
  )
}

function revise(layout: Layout, jobs: Job[], reports: RevisionInput['reports'] = []): Layout {
  const findJob = (name: string) => jobs.find((job) => job.name === name)
  return reviseLayout({ layout, count: 3, jobs, findJob, reports }) ?? layout
}

function report(version: number, more: Partial<UnitReport> = {}, lastToken = 0): PartitionReport {
  const units = [{ unit: 'job pay', runningCount: 0, waitingSince: 0, ...more }]
  return { journalId: '', version, lastToken, units }
}

it('slots move only when every new journal has stated its id', () => {
  const [one, two] = ['one', 'two'].map((journalId) => ({ ...report(0), journalId }))
  const half = revise(revise(emptyLayout, []), [], [undefined, undefined, two])
  assert.deepEqual([half.journalIds, countOwners(half)], [['', '', 'two'], 1])
  const whole = revise(half, [], [undefined, one])
  assert.deepEqual([countOwners(whole), whole.grownIn], [3, whole.version])
  assert.equal(revise(whole, []), whole)
})

it('only independent jobs are spread, and one that gets a limit is gathered for good', () => {
  const others = {
    a: { concurrency: 2 },
    b: { group: 'g' },
    c: { overlap: 'queue' },
    d: { cron: '0 0 * * *' },
    'saga:s@1': {},
    'saga:s@2': { concurrency: 1 },
  } as const
  const describe = ({ families }: Layout) => families.map((one) => [one.name, one.isGathered])
  const spread = revise(three, declare({ pay: {}, ...others }))
  assert.deepEqual(describe(spread), [['pay', false]])
  const gathered = revise(spread, declare({ pay: { concurrency: 1 } }))
  assert.deepEqual(describe(revise(gathered, declare({ pay: {} }))), [['pay', true]])
})

it('a turn goes to the oldest waiting firing, when every partition is known to run none', () => {
  const jobs = declare({ pay: { concurrency: 1 } })
  const vacant = revise(revise(three, declare({ pay: {} })), jobs)
  const { version } = vacant
  const [idle, waiting] = [report(version), report(version, { waitingSince: 9 }, 700)]
  for (const last of [undefined, report(version - 1), report(version, { runningCount: 1 })])
    assert.equal(revise(vacant, jobs, [idle, waiting, last]), vacant)
  const held = revise(vacant, jobs, [idle, waiting, report(version, { waitingSince: 5 })])
  assert.deepEqual([held.turns[0]!.holder, held.minToken], [2, 700])
  assert.equal(revise(held, jobs, [idle, waiting, idle]), held)
  assert.equal(
    revise(held, jobs, [idle, waiting, report(held.version)]).turns[0]!.holder,
    undefined,
  )
})

it('a turn gets a holder while a new partition has never reported', () => {
  const jobs = declare({ pay: { concurrency: 1 } })
  const vacant = revise(
    revise({ ...three, journalIds: ['', '', 'two'] }, declare({ pay: {} })),
    jobs,
  )
  const reports = [report(vacant.version, {}, 64)]
  reports[2] = report(vacant.version)
  const { turns, minToken } = revise(vacant, jobs, reports)
  assert.deepEqual([turns[0]!.holder, minToken], [0, 64])
})

it('the follow-up of a job that was spread is placed too', () => {
  const jobs = declare({ pay: { next: ['mail'] }, mail: { concurrency: 1 } })
  const { families } = revise(revise(three, declare({ pay: {} })), jobs)
  assert.partialDeepStrictEqual(families, [{ name: 'pay' }, { name: 'mail', isGathered: true }])
})
