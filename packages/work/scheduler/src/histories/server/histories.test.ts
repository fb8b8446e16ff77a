import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Firing } from '../../core/state.ts'
import { endedProblem, never, watchWaitMs } from '../../protocol/durable.ts'
import { type Effect } from '../protocol/history.ts'
import { callOf, idleJob, job, HistoryCluster } from '../../../test/support/server/histories.ts'
import { signalOf, startOf } from '../../../test/support/server/histories.ts'
import { stagedRef } from '../../protocol/marked-text.ts'

const codes = (name: string) => ({ code: `SETTEE_JOB_${name}` })
const next = (unread: number[] = []): Effect => ({
  kind: 'continue',
  job: 'workflow:order@2',
  payload: '[2]',
  unread,
})

it('a launch stores a firing once, with its signal, and compares a repeat with the first payload', async () => {
  const workflows = await HistoryCluster.start()
  const signal = (signalId: string) => ({ signalId, text: signalId })
  assert.equal(await workflows.launch('a', '[1]', signal('x')), 'stored')
  assert.equal(await workflows.launch('a', '[1]', signal('x')), 'duplicate')
  assert.equal(await workflows.launch('a', '[9]', signal('y')), 'different')
  assert.deepEqual(workflows.signalsOf('a'), ['x', 'y'])
  await workflows.end('a', { effects: [next()] })
  assert.equal(await workflows.launch('a', '[1]'), 'duplicate')
  await workflows.end('a')
  assert.equal(await workflows.launch('a', '[1]', signal('y')), 'duplicate')
  await assert.rejects(workflows.launch('a', '[1]', signal('z')), codes('CONFLICT'))
  await assert.rejects(workflows.signal('b', 'z'), codes('NOT_FOUND'))
  await assert.rejects(workflows.signal('a', 'z', '!ended t\n1'), codes('BAD_OPTION'))
  await workflows.checkRecovery()
})

it("an empty payload does not become the job's payload", async () => {
  const workflows = await HistoryCluster.start()
  await workflows.scheduler.catalog.edit(job, { payload: '"outline"' })
  await workflows.launch('a', '')
  assert.equal(workflows.attempts.get('a')!.start.payload, '')
})

it('effects apply once, also if an append is repeated with more entries and effects', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const first = { from: 0, entries: ['1'], effects: [startOf('b', { isDetached: true })] }
  const more = { from: 0, entries: ['1', '2'], effects: [...first.effects, signalOf('hi', 'b')] }
  await workflows.append('a', first)
  await workflows.checkRecovery()
  for (const checkpoint of [first, { ...more, summary: 'new' }, more, { ...first, summary: 'old' }])
    await workflows.append('a', checkpoint)
  assert.deepEqual(
    [workflows.signalsOf('a'), workflows.signalsOf('b')],
    [['b done', 'hi done'], ['hi']],
  )
  const { entries, summary } = workflows.firingOf('a').history!
  assert.deepEqual([entries, summary], [['1', '2'], 'new'])
  await assert.rejects(workflows.append('a', { ...first, entries: [] }), codes('BAD_OPTION'))
})

it('a delayed repeat does not replace the summary of a later checkpoint without entries', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const summaryOf = (token, count) => JSON.stringify({ revision: [token, count], page: count })
  const first = { from: 0, entries: ['1'], summary: summaryOf(7, 1) }
  const reportOf = (count, token = 7) => ({
    from: 1,
    entries: [],
    summary: summaryOf(token, count),
  })
  for (const checkpoint of [first, reportOf(9), reportOf(10)])
    await workflows.append('a', checkpoint)
  await workflows.checkRecovery()
  for (const repeat of [first, reportOf(9)]) {
    await workflows.append('a', repeat)
    assert.equal(workflows.firingOf('a').history!.summary, summaryOf(7, 10))
  }
  // The next attempt counts from the start.
  await workflows.append('a', reportOf(1, 8))
  assert.equal(workflows.firingOf('a').history!.summary, summaryOf(8, 1))
})

it('an effect that cannot apply gets a reply that says why', async () => {
  const workflows = await HistoryCluster.start({ maxOpen: 12 })
  for (const id of ['ended', 'a']) await workflows.launch(id)
  await workflows.end('ended')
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
  await workflows.scheduler.histories.attempts.append(
    'ann',
    workflows.tokenOf('a'),
    checkpoint,
    rights,
  )
  assert.equal(
    String(workflows.signalsOf('a').map((text) => text.split(' ', 2).join(' '))),
    'ended taken,late closed,lost missing,x denied,y denied,plain denied,forged denied,1 done,2 done,3 done,4 full',
  )
  await workflows.checkRecovery()
})

it('the end of a child reaches its parent at a limit, across generations and after a termination', async () => {
  const workflows = await HistoryCluster.start({ maxUnseenSignals: 1 })
  await workflows.launch('a')
  await workflows.append('a', {
    effects: [startOf('b'), startOf('c', { job: idleJob }), startOf('d')],
  })
  await workflows.end('b', { effects: [next()] })
  await workflows.end('a', { effects: [next()] })
  await workflows.signal('a', 'event')
  await assert.rejects(workflows.signal('a', 'more'), {
    ...codes('FULL'),
    message: /^the signals of/,
  })
  await workflows.checkRecovery()
  await workflows.end('b', { result: 'B' })
  await workflows.terminate('c', idleJob)
  await workflows.end('d', { result: 'D', wakeAt: never, problemJson: endedProblem({}) })
  const replies = ['event', 'b ended B', 'c terminated', 'd ended D']
  assert.deepEqual(workflows.signalsOf('a'), replies)
  await workflows.terminate('d')
  assert.deepEqual(workflows.signalsOf('a'), replies)
  const outcomeOf = (name: string, id: string) => workflows.scheduler.histories.outcome(name, id)
  assert.deepEqual(await outcomeOf(job, 'd'), { isTerminated: false, result: 'D' })
  assert.deepEqual(await outcomeOf(idleJob, 'c'), { isTerminated: true, result: '' })
  await workflows.append('a', {})
  assert.equal(await workflows.signal('a', 'more'), true)
})

it('a firing with an unseen signal does not end, nor remain as an ended incident', async () => {
  for (const end of [{}, { wakeAt: never, problemJson: endedProblem({}) }]) {
    const workflows = await HistoryCluster.start()
    await workflows.launch('a')
    await workflows.signal('a', 'x')
    await workflows.end('a', { ...end, seen: 0 })
    assert.deepEqual(
      [workflows.firingOf('a').phase, workflows.firingOf('a').history!.problemJson],
      ['active', ''],
    )
    await workflows.end('a', end)
    await assert.rejects(workflows.signal('a', 'y'), codes('CONFLICT'))
  }
})

it('a checkpoint that leaves a gap does not end its firing', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  await workflows.end('a', { from: 1, entries: ['x'], result: 'lost' })
  assert.equal(workflows.firingOf('a').endedAt, 0)
})

it('a new generation gets the unread and the unseen signals, and the archive gets the old one', async () => {
  for (const send of ['append', 'end'] as const) {
    const workflows = await HistoryCluster.start()
    const ended: Firing[] = []
    workflows.scheduler.state.listeners.add({ onDurableEnded: (firing) => void ended.push(firing) })
    await workflows.launch('a')
    const outcome = workflows.scheduler.histories.outcome(job, 'a')
    for (const id of ['read', 'unread', 'unseen']) await workflows.signal('a', id)
    const { token } = workflows.attempts.get('a')!.start
    const continuing = workflows[send]('a', { seen: 2, effects: [next([1])] })
    await Promise.all([workflows.signal('a', 'racing'), continuing])
    assert.deepEqual(workflows.signalsOf('a'), ['unread', 'unseen', 'racing'])
    assert.equal(await workflows.signal('a', 'read'), false)
    assert.equal(await workflows.scheduler.histories.attempts.read('ann', token, 0, 0), undefined)
    const { job: name, payload, history } = workflows.attempts.get('a')!.start
    assert.deepEqual([name, payload, history!.generation], ['workflow:order@2', '[2]', 1])
    await workflows.end('a', { result: 'R' })
    assert.deepEqual(await outcome, { isTerminated: false, result: 'R' })
    assert.deepEqual(
      ended.map(({ history }) => [history!.isContinued, history!.entries.length]),
      [
        [true, 1],
        [false, 0],
      ],
    )
    assert.equal(workflows.scheduler.state.histories!.sizeBytes, 0)
    await workflows.checkRecovery()
  }
})

it('listen returns at a signal, after its wait, and when the attempt ends', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const listen = (seen: number) =>
    workflows.scheduler.histories.attempts.listen('ann', workflows.tokenOf('a'), seen)
  const [woken] = await Promise.all([listen(0), workflows.signal('a', 'x')])
  assert.deepEqual([woken!.signals[0]!.text, woken!.signalCount], ['x', 1])
  const [quiet] = await Promise.all([listen(1), workflows.cluster.pass(watchWaitMs)])
  assert.deepEqual(quiet!.signals, [])
  assert.equal(
    (await Promise.all([listen(1), workflows.end('a', { wakeAt: never })]))[0],
    undefined,
  )
})

it('as histories fill their memory, starts are refused, then growth, then clean-up', async () => {
  const workflows = await HistoryCluster.start({ maxHistoryBytes: 100_000, maxOpenBytes: 100 })
  const entries = ['x'.repeat(20_000)]
  await workflows.launch('a', 'x'.repeat(74_000 - 1000))
  await assert.rejects(workflows.launch('b', '1'.repeat(100)), {
    ...codes('FULL'),
    message: /history-size/,
  })
  assert.match(workflows.scheduler.histories.describeShortage(job), /limit for starts/)
  await workflows.append('a', { entries })
  await assert.rejects(workflows.append('a', { entries }), codes('TOO_LARGE'))
  await assert.rejects(workflows.signal('a', 'event', entries[0]), codes('FULL'))
  assert.ok(await workflows.append('a', { from: 0, entries }), 'a repeat is not refused')
  await workflows.append('a', { entries, usesReserve: true })
  await assert.rejects(workflows.append('a', { entries, usesReserve: true }), codes('TOO_LARGE'))
  assert.equal(await workflows.signal('a', 'cancel', 'cancel', true), true)
  await workflows.cluster.call('mail')
  await workflows.end('a', { entries, wakeAt: never })
  assert.match(workflows.firingOf('a').runs[0]!.reason, /history-size/)
  await workflows.cluster.pass(2000)
  await workflows.end('a', { entries, wakeAt: 1, followsWork: true })
  assert.equal(workflows.firingOf('a').history!.entries.length, 3, 'work that is done is recorded')
  await workflows.cluster.pass(2000)
  await workflows.end('a', { entries })
  assert.equal(await workflows.launch('b'), 'stored')
})

it('a staged text is consumed by the call that is accepted, and is never staged after its removal', async () => {
  const workflows = await HistoryCluster.start()
  const staging = () => workflows.scheduler.histories.staging
  for (const id of ['p', 's', 'gone']) await staging().stage(job, id, `text ${id}`)
  await staging().stage(job, 'temporary', 'text', true)
  await staging().unstage(job, 'gone')
  await workflows.checkRecovery()
  await assert.rejects(staging().stage(job, 'gone', 'late'), codes('CONFLICT'))
  await assert.rejects(workflows.launch('a', stagedRef('gone')), codes('BAD_PAYLOAD'))
  const foreign = callOf('a', stagedRef('p'), idleJob)
  await assert.rejects(workflows.scheduler.histories.launch(foreign), codes('BAD_PAYLOAD'))
  const start = () => workflows.launch('a', stagedRef('p'))
  const send = () => workflows.signal('a', 'id', stagedRef('s'))
  const results = [await start(), await start(), await send(), await send()]
  assert.deepEqual(results, ['stored', 'duplicate', true, false])
  assert.deepEqual(
    [workflows.firingOf('a').payload, workflows.signalsOf('a')],
    ['text p', ['text s']],
  )
  await workflows.end('a')
  await workflows.cluster.jump(601_000)
  assert.equal(workflows.scheduler.state.histories!.sizeBytes, 0)
})

it('a reopened firing has its history, and the replies of children that ended meanwhile', async () => {
  const workflows = await HistoryCluster.start()
  const entries = ['x'.repeat(300_000), 'y'.repeat(300_000)]
  const retry = { signalId: 'retry', text: 'retry' }
  await workflows.launch('a', '[1]', { signalId: 'x', text: 'x' })
  await assert.rejects(
    workflows.scheduler.durables.reopen(workflows.firingOf('a'), retry),
    codes('CONFLICT'),
  )
  await workflows.end('a', { entries, effects: [startOf('b')], wakeAt: never })
  await workflows.terminate('a')
  await workflows.end('b', { result: 'B' })
  await workflows.checkRecovery()
  const { durables } = workflows.scheduler
  const ended = workflows.firingOf('a')
  const firing = await durables.reopen(ended, retry)
  assert.equal(await durables.reopen(ended, retry), firing)
  await assert.rejects(durables.reopen(ended, { ...retry, signalId: 'other' }), codes('CONFLICT'))
  const history = await durables.readHistory(firing)
  assert.deepEqual([history.payload, history.entries], ['[1]', entries])
  assert.deepEqual(workflows.signalsOf('a'), ['x', 'b ended B', 'retry'])
  await workflows.cluster.pass(0)
  await workflows.checkRecovery()
})
