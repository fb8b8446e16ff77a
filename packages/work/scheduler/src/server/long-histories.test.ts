import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Firing } from '../core/state.ts'
import { endedProblem, never, watchWaitMs } from '../protocol/durable.ts'
import { type Effect } from '../protocol/long-history.ts'
import { callOf, idleJob, job, LongCluster } from '../../test/support/server/long.ts'
import { signalOf, startOf } from '../../test/support/server/long.ts'
import { stagedRef } from '../protocol/marked-text.ts'

const codes = (name: string) => ({ code: `SETTEE_JOB_${name}` })
const next = (unread: number[] = []): Effect => ({
  kind: 'continue',
  job: 'workflow:order@2',
  payload: '[2]',
  unread,
})

it('a launch stores a firing once, with its signal, and compares a repeat with the first payload', async () => {
  const long = await LongCluster.start()
  const signal = (signalId: string) => ({ signalId, text: signalId })
  assert.equal(await long.launch('a', '[1]', signal('x')), 'stored')
  assert.equal(await long.launch('a', '[1]', signal('x')), 'duplicate')
  assert.equal(await long.launch('a', '[9]', signal('y')), 'different')
  assert.deepEqual(long.signalsOf('a'), ['x', 'y'])
  await long.end('a', { effects: [next()] })
  assert.equal(await long.launch('a', '[1]'), 'duplicate')
  await long.end('a')
  assert.equal(await long.launch('a', '[1]', signal('y')), 'duplicate')
  await assert.rejects(long.launch('a', '[1]', signal('z')), codes('CONFLICT'))
  await assert.rejects(long.signal('b', 'z'), codes('NOT_FOUND'))
  await assert.rejects(long.signal('a', 'z', '!ended t\n1'), codes('BAD_OPTION'))
  await long.checkRecovery()
})

it("an empty payload does not become the job's payload", async () => {
  const long = await LongCluster.start()
  await long.scheduler.catalog.edit(job, { payload: '"outline"' })
  await long.launch('a', '')
  assert.equal(long.attempts.get('a')!.start.payload, '')
})

it('effects apply once, also if an append is repeated with more entries and effects', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  const first = { from: 0, entries: ['1'], effects: [startOf('b', { isDetached: true })] }
  const more = { from: 0, entries: ['1', '2'], effects: [...first.effects, signalOf('hi', 'b')] }
  await long.append('a', first)
  await long.checkRecovery()
  for (const checkpoint of [first, { ...more, summary: 'new' }, more, { ...first, summary: 'old' }])
    await long.append('a', checkpoint)
  assert.deepEqual([long.signalsOf('a'), long.signalsOf('b')], [['b done', 'hi done'], ['hi']])
  const { entries, summary } = long.firingOf('a').memory!
  assert.deepEqual([entries, summary], [['1', '2'], 'new'])
  await assert.rejects(long.append('a', { ...first, entries: [] }), codes('BAD_OPTION'))
})

it('a delayed repeat does not replace the summary of a later checkpoint without entries', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  const summaryOf = (token, count) => JSON.stringify({ revision: [token, count], page: count })
  const first = { from: 0, entries: ['1'], summary: summaryOf(7, 1) }
  const reportOf = (count, token = 7) => ({
    from: 1,
    entries: [],
    summary: summaryOf(token, count),
  })
  for (const checkpoint of [first, reportOf(9), reportOf(10)]) await long.append('a', checkpoint)
  await long.checkRecovery()
  for (const repeat of [first, reportOf(9)]) {
    await long.append('a', repeat)
    assert.equal(long.firingOf('a').memory!.summary, summaryOf(7, 10))
  }
  // The next attempt counts from the start.
  await long.append('a', reportOf(1, 8))
  assert.equal(long.firingOf('a').memory!.summary, summaryOf(8, 1))
})

it('an effect that cannot apply gets a reply that says why', async () => {
  const long = await LongCluster.start({ maxOpen: 12 })
  for (const id of ['ended', 'a']) await long.launch(id)
  await long.end('ended')
  const secret = { job: 'workflow:secret@1' }
  const rights = (_: string, name: string) => (name === secret.job ? new Error('no') : undefined)
  const effects = [
    startOf('ended'),
    signalOf('late', 'ended'),
    signalOf('lost', 'nobody'),
    startOf('x', secret),
    signalOf('y', 'x', secret),
    startOf('plain', { job: 'mail' }),
    signalOf('forged', 'a', { text: '!ended x\n1' }),
    ...['1', '2', '3', '4'].map((id) => startOf(id, { job: idleJob, isDetached: true })),
  ]
  const checkpoint = { from: 0, entries: ['e'], seen: 0, wakeAt: 0, problemJson: '', effects }
  await long.scheduler.longHistories.attempts.append('ann', long.tokenOf('a'), checkpoint, rights)
  assert.equal(
    String(long.signalsOf('a').map((text) => text.split(' ', 2).join(' '))),
    'ended taken,late closed,lost missing,x denied,y denied,plain denied,forged denied,1 done,2 done,3 done,4 full',
  )
  await long.checkRecovery()
})

it('the end of a child reaches its parent at a limit, across generations and after a termination', async () => {
  const long = await LongCluster.start({ maxUnseenSignals: 1 })
  await long.launch('a')
  await long.append('a', { effects: [startOf('b'), startOf('c', { job: idleJob }), startOf('d')] })
  await long.end('b', { effects: [next()] })
  await long.end('a', { effects: [next()] })
  await long.signal('a', 'event')
  await assert.rejects(long.signal('a', 'more'), { ...codes('FULL'), message: /^the signals of/ })
  await long.checkRecovery()
  await long.end('b', { result: 'B' })
  await long.terminate('c', idleJob)
  await long.end('d', { result: 'D', wakeAt: never, problemJson: endedProblem({}) })
  const replies = ['event', 'b ended B', 'c terminated', 'd ended D']
  assert.deepEqual(long.signalsOf('a'), replies)
  await long.terminate('d')
  assert.deepEqual(long.signalsOf('a'), replies)
  const outcomeOf = (name: string, id: string) => long.scheduler.longHistories.outcome(name, id)
  assert.deepEqual(await outcomeOf(job, 'd'), { isTerminated: false, result: 'D' })
  assert.deepEqual(await outcomeOf(idleJob, 'c'), { isTerminated: true, result: '' })
  await long.append('a', {})
  assert.equal(await long.signal('a', 'more'), true)
})

it('a firing with an unseen signal does not end, nor remain as an ended incident', async () => {
  for (const end of [{}, { wakeAt: never, problemJson: endedProblem({}) }]) {
    const long = await LongCluster.start()
    await long.launch('a')
    await long.signal('a', 'x')
    await long.end('a', { ...end, seen: 0 })
    assert.deepEqual(
      [long.firingOf('a').phase, long.firingOf('a').memory!.problemJson],
      ['active', ''],
    )
    await long.end('a', end)
    await assert.rejects(long.signal('a', 'y'), codes('CONFLICT'))
  }
})

it('a checkpoint that leaves a gap does not end its firing', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  await long.end('a', { from: 1, entries: ['x'], result: 'lost' })
  assert.equal(long.firingOf('a').endedAt, 0)
})

it('a new generation gets the unread and the unseen signals, and the archive gets the old one', async () => {
  for (const send of ['append', 'end'] as const) {
    const long = await LongCluster.start()
    const ended: Firing[] = []
    long.scheduler.state.listeners.add({ onDurableEnded: (firing) => void ended.push(firing) })
    await long.launch('a')
    const outcome = long.scheduler.longHistories.outcome(job, 'a')
    for (const id of ['read', 'unread', 'unseen']) await long.signal('a', id)
    const { token } = long.attempts.get('a')!.start
    const continuing = long[send]('a', { seen: 2, effects: [next([1])] })
    await Promise.all([long.signal('a', 'racing'), continuing])
    assert.deepEqual(long.signalsOf('a'), ['unread', 'unseen', 'racing'])
    assert.equal(await long.signal('a', 'read'), false)
    assert.equal(await long.scheduler.longHistories.attempts.read('ann', token, 0, 0), undefined)
    const { job: name, payload, history } = long.attempts.get('a')!.start
    assert.deepEqual([name, payload, history!.generation], ['workflow:order@2', '[2]', 1])
    await long.end('a', { result: 'R' })
    assert.deepEqual(await outcome, { isTerminated: false, result: 'R' })
    assert.deepEqual(
      ended.map(({ memory }) => [memory!.isContinued, memory!.entries.length]),
      [
        [true, 1],
        [false, 0],
      ],
    )
    assert.equal(long.scheduler.state.long!.sizeBytes, 0)
    await long.checkRecovery()
  }
})

it('listen returns at a signal, after its wait, and when the attempt ends', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  const listen = (seen: number) =>
    long.scheduler.longHistories.attempts.listen('ann', long.tokenOf('a'), seen)
  const [woken] = await Promise.all([listen(0), long.signal('a', 'x')])
  assert.deepEqual([woken!.signals[0]!.text, woken!.signalCount], ['x', 1])
  const [quiet] = await Promise.all([listen(1), long.cluster.pass(watchWaitMs)])
  assert.deepEqual(quiet!.signals, [])
  assert.equal((await Promise.all([listen(1), long.end('a', { wakeAt: never })]))[0], undefined)
})

it('as histories fill their memory, starts are refused, then growth, then clean-up', async () => {
  const long = await LongCluster.start({ maxHistoryBytes: 100_000, maxOpenBytes: 100 })
  const entries = ['x'.repeat(20_000)]
  await long.launch('a', 'x'.repeat(74_000 - 1000))
  await assert.rejects(long.launch('b', '1'.repeat(100)), {
    ...codes('FULL'),
    message: /history-size/,
  })
  assert.match(long.scheduler.longHistories.describeShortage(job), /limit for starts/)
  await long.append('a', { entries })
  await assert.rejects(long.append('a', { entries }), codes('TOO_LARGE'))
  await assert.rejects(long.signal('a', 'event', entries[0]), codes('FULL'))
  assert.ok(await long.append('a', { from: 0, entries }), 'a repeat is not refused')
  await long.append('a', { entries, usesReserve: true })
  await assert.rejects(long.append('a', { entries, usesReserve: true }), codes('TOO_LARGE'))
  assert.equal(await long.signal('a', 'cancel', 'cancel', true), true)
  await long.cluster.call('mail')
  await long.end('a', { entries, wakeAt: never })
  assert.match(long.firingOf('a').runs[0]!.reason, /history-size/)
  await long.cluster.pass(2000)
  await long.end('a', { entries, wakeAt: 1, followsWork: true })
  assert.equal(long.firingOf('a').memory!.entries.length, 3, 'work that is done is recorded')
  await long.cluster.pass(2000)
  await long.end('a', { entries })
  assert.equal(await long.launch('b'), 'stored')
})

it('a staged text is consumed by the call that is accepted, and is never staged after its removal', async () => {
  const long = await LongCluster.start()
  const staging = () => long.scheduler.longHistories.staging
  for (const id of ['p', 's', 'gone']) await staging().stage(job, id, `text ${id}`)
  await staging().stage(job, 'temporary', 'text', true)
  await staging().unstage(job, 'gone')
  await long.checkRecovery()
  await assert.rejects(staging().stage(job, 'gone', 'late'), codes('CONFLICT'))
  await assert.rejects(long.launch('a', stagedRef('gone')), codes('BAD_PAYLOAD'))
  const foreign = callOf('a', stagedRef('p'), idleJob)
  await assert.rejects(long.scheduler.longHistories.launch(foreign), codes('BAD_PAYLOAD'))
  const start = () => long.launch('a', stagedRef('p'))
  const send = () => long.signal('a', 'id', stagedRef('s'))
  const results = [await start(), await start(), await send(), await send()]
  assert.deepEqual(results, ['stored', 'duplicate', true, false])
  assert.deepEqual([long.firingOf('a').payload, long.signalsOf('a')], ['text p', ['text s']])
  await long.end('a')
  await long.cluster.jump(601_000)
  assert.equal(long.scheduler.state.long!.sizeBytes, 0)
})

it('a reopened firing has its history, and the replies of children that ended meanwhile', async () => {
  const long = await LongCluster.start()
  const entries = ['x'.repeat(300_000), 'y'.repeat(300_000)]
  const retry = { signalId: 'retry', text: 'retry' }
  await long.launch('a', '[1]', { signalId: 'x', text: 'x' })
  await assert.rejects(long.scheduler.durables.reopen(long.firingOf('a'), retry), codes('CONFLICT'))
  await long.end('a', { entries, effects: [startOf('b')], wakeAt: never })
  await long.terminate('a')
  await long.end('b', { result: 'B' })
  await long.checkRecovery()
  const { durables } = long.scheduler
  const ended = long.firingOf('a')
  const firing = await durables.reopen(ended, retry)
  assert.equal(await durables.reopen(ended, retry), firing)
  await assert.rejects(durables.reopen(ended, { ...retry, signalId: 'other' }), codes('CONFLICT'))
  const history = await durables.readHistory(firing)
  assert.deepEqual([history.payload, history.entries], ['[1]', entries])
  assert.deepEqual(long.signalsOf('a'), ['x', 'b ended B', 'retry'])
  await long.cluster.pass(0)
  await long.checkRecovery()
})
