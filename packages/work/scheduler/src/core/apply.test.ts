import assert from 'node:assert/strict'
import { it } from 'node:test'
import { endedFiringsOf } from './ended-lists.ts'
import { keyOf } from './state.ts'
import { Core } from '../../test/support/core/core.ts'

it('an undeclared job keeps its enqueued firings until it is defined', () => {
  const core = new Core()
  const firing = core.call('pay')
  const { job } = firing
  assert.partialDeepStrictEqual(job, { id: 1, version: 0, isPaused: false, plan: 'none' })
  assert.equal(core.apply('pause', { job: 'pay', isPaused: true }), 0)
  assert.equal(firing.phase, 'queued')
  assert.equal(core.define('pay'), job)
  assert.deepEqual([firing.phase, job.version, core.observed], ['active', 1, ['job']])
  assert.equal(core.define('mail').id, 2)
})

it('a definition may pause its job, and never resumes it', () => {
  const core = new Core()
  const paused = [false, true, false].map((pauses) => core.define('pay', {}, { pauses }).isPaused)
  assert.deepEqual(paused, [false, true, true])
})

it('the cursor moves back before a fired time only on request', () => {
  const core = new Core()
  const job = core.define('pay', {}, { cursor: 50 })
  const move = (cursor: number, mayRewind: boolean) => [
    core.apply('move', { job: 'pay', version: job.version, cursor, mayRewind }),
    job.cursor,
    job.firedAt,
  ]
  assert.equal(core.define('pay').cursor, 50)
  core.fire(job, [100])
  assert.equal(core.define('pay', {}, { cursor: 60 }).cursor, 100)
  assert.deepEqual(move(70, false), [1, 100, 100])
  assert.deepEqual(move(170, false), [1, 170, 100])
  assert.deepEqual(move(70, true), [1, 70, 70])
})

it('each time fires, is skipped or is missed once', () => {
  const core = new Core()
  const job = core.define('pay', { overlap: 'skip' })
  const missed = { missedCount: 3, missedFrom: 10, missedTo: 30 }
  core.fire(job, [], missed)
  assert.deepEqual([core.observed, job.cursor, job.firedAt], [['missed', 'cursor'], 30, 30])
  core.fire(job, [30, 40, 50, 60], missed)
  core.fire(job, [60, 70], { mustQueue: true })
  const all = [...endedFiringsOf(core.state, job), ...job.backlog!.firings]
  assert.deepEqual(
    all.map((one) =>
      [one.id, one.cause, one.phase, one.scheduledAt, one.endedAt, one.count].join(' '),
    ),
    [
      '1 time missed 10 30 3',
      '3 time skipped 50 60 2',
      '2 time active 40 0 1',
      '5 time queued 70 0 1',
    ],
  )
  assert.deepEqual(all.slice(2).map(keyOf), [
    '1970-01-01T00:00:00.040Z',
    '1970-01-01T00:00:00.070Z',
  ])
})

it('an enqueue fires once per job and id, immediately or at its time', () => {
  const core = new Core()
  core.define('pay')
  const first = core.call('pay', { key: 'a' })
  assert.deepEqual([keyOf(first), first.scheduledAt], ['a', 1000])
  assert.equal(core.call('pay', { key: 'a' }), first)
  assert.notEqual(core.call('mail', { key: 'a' }), first)
  assert.equal(core.call('pay', { at: 1000 }).phase, 'active')
  const later = core.call('pay', { at: 1001 })
  assert.deepEqual([later.scheduledAt, core.observed], [1001, ['deferred']])
  const due = () => core.apply('due', { firing: later.id })
  assert.deepEqual([due(), due(), later.phase], [1, 0, 'active'])
})

it('a job is removed with its history, and not while a firing is open', () => {
  const core = new Core()
  const job = core.define('pay', { fixedRateMs: 10 })
  const firing = core.call('pay')
  assert.equal(core.apply('remove', { job: 'pay' }), 0)
  core.cancel(firing)
  assert.equal(core.apply('remove', { job: 'pay' }), 1)
  assert.deepEqual([core.state.jobs.size, core.state.ended.size, job.plan], [0, 0, 'none'])
})

it('a calendar changes the jobs that use it', () => {
  const core = new Core()
  const [user, other] = [core.define('pay', { calendar: 'bank' }), core.define('mail')]
  assert.equal(core.apply('calendar', { name: 'bank', isRemoved: false, except: ['sat'] }), 1)
  assert.deepEqual([user.version, other.version, core.state.calendars.get('bank')], [2, 1, ['sat']])
  core.apply('calendar', { name: 'bank', isRemoved: true, except: [] })
  assert.equal(core.state.calendars.size, 0)
})

it('the outcome of an attempt determines the phase of its run', () => {
  const fates = [
    ['succeeded', 'done', 1],
    ['failed', 'waiting', 1],
    ['lost', 'waiting', 1],
    ['released', 'waiting', 0],
    ['running', 'waiting', 0],
    ['hopeless', 'dead', 1],
    ['abandoned', 'dead', 1],
  ] as const
  for (const [ending, phase, attempt] of fates) {
    const core = new Core()
    core.define('pay', { timeoutMs: 500 })
    const run = core.start(core.call('pay'))
    assert.deepEqual(
      [run.dueMs, run.graceMs, run.attempts[0]!.ending, core.observed],
      [550, 7, 'running', ['run leased']],
    )
    core.at = 1200
    assert.equal(core.end(run, ending, 'why'), 1)
    assert.deepEqual([run.phase, run.attempt, core.observed[0]], [phase, attempt, `run ${phase}`])
    const reason = ending === 'succeeded' ? '' : 'why'
    assert.deepEqual(run.attempts, [
      { token: 2, worker: 'ann', startedAt: 1000, endedAt: 1200, ending, reason, traceId: 't' },
    ])
  }
})

it('a run dies with its last attempt, and keeps the last ten', () => {
  for (const ending of ['failed', 'lost'] as const) {
    const core = new Core()
    core.define('pay', { maxAttempts: 12 })
    const firing = core.call('pay')
    for (let i = 0; i < 13; i++) core.end(core.start(firing), ending)
    const { attempts } = firing.runs[0]!
    assert.deepEqual([firing.phase, attempts.length, attempts[0]!.token], ['dead', 10, 6])
  }
})

it('only the newest attempt can end a run, and tokens only increase', () => {
  const core = new Core()
  core.define('pay')
  const run = core.start(core.call('pay'))
  const start = (token: number) =>
    core.apply('start', { run: 1, token, worker: 'bob', silenceMs: 1 })
  const timeout = (token: number) => core.apply('timeout', { run: 1, token })
  assert.deepEqual([start(3), timeout(1), timeout(2), run.stop], [0, 0, 1, 'timeout'])
  core.end(run, 'failed')
  assert.deepEqual([run.stop, run.dueMs, core.end(run), start(2), start(3)], ['', 70, 0, 0, 1])
  assert.deepEqual([core.end({ ...run, token: 2 }), core.end(run), core.end(run)], [0, 1, 0])
})

it('an operator cancels or retries one firing or all firings of the named job', () => {
  const core = new Core()
  core.define('pay')
  const firings = [1, 2, 3].map(() => core.call('pay'))
  for (const firing of firings.slice(1)) core.end(core.start(firing), 'hopeless')
  const retry = (job: string, firing: number) => core.apply('retry', { job, firing })
  const cancel = (isDeadOnly: boolean) =>
    core.apply('cancel', { job: 'pay', firing: 0, isDeadOnly })
  assert.deepEqual(
    [retry('mail', 2), retry('mail', 0), retry('pay', 1), retry('pay', 9), retry('pay', 2)],
    [0, 0, 0, 0, 1],
  )
  assert.deepEqual([cancel(true), cancel(false), cancel(false)], [1, 2, 0])
  for (const { phase } of firings) assert.equal(phase, 'cancelled')
})
