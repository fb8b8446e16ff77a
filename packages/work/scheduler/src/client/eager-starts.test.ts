import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { it } from 'node:test'
import { currentContext, runWithContext } from '@settee/kit/internal'
import { TestCluster } from '../../test/support/server/cluster.ts'
import type { JobOptions } from '../core/options.ts'
import { allRights } from '../core/roster.ts'
import { jobError } from '../errors.ts'
import type { EagerApi } from '../protocol/eager.ts'
import type { Call } from '../protocol/worker-api.ts'
import { EagerStarts } from './eager-starts.ts'
import { HandledRun, type Handler } from './run.ts'

const job = 'pay@1'
const foreignStore = new AsyncLocalStorage<string>()

/** The handler saves one entry, calls a step that waits for the test, and ends with a second entry. */
async function setUp(options: JobOptions = {}, concurrency = 100) {
  const cluster = await TestCluster.start({}, 50)
  const steps: { id: string; how: string; inherited: unknown[]; end: () => void }[] = []
  const link = {
    send: (send: () => ReturnType<EagerApi['start']>) => send(),
    beforeSave: (): Promise<void> | undefined => undefined,
  }
  const handler: Handler<unknown> = async (run) => {
    const attempt = HandledRun.attemptOf(run)
    const { key: id, sagaHistory } = attempt.start
    const first = { from: 0, entries: ['begin'], seen: 0, wakeAt: 0, problemJson: '' }
    run.log(`preparing ${id}`)
    await link.beforeSave()
    if ((await attempt.eager?.propose(first)) === undefined) {
      attempt.signal.throwIfAborted()
      await cluster.scheduler.durables.save('ann', attempt.start.token, first)
    }
    attempt.eager?.savedEntries.push('begin')
    const ordinary = sagaHistory!.entries.length > 0 ? 'interrupted' : 'ordinary'
    const { xid, deadlineMs } = currentContext()
    const inherited = [xid, deadlineMs, foreignStore.getStore()].filter((one) => one !== undefined)
    const how = attempt.eager ? 'eager' : ordinary
    await new Promise<void>((end) => steps.push({ id, how, inherited, end }))
    attempt.checkpoint = { ...first, from: 1, entries: ['end'] }
  }
  const worker = await cluster.addWorker('ann', { [job]: [options, handler] }, { concurrency })
  const server = () => cluster.scheduler.eagerStarts.apiOf('ann', allRights)
  const api: EagerApi = {
    time: () => server().time(),
    start: (request) => link.send(() => server().start(request)),
    finish: (report) => server().finish(report),
  }
  const eager = new EagerStarts(worker, api, cluster.clock)
  eager.allow(job)
  await cluster.pass(1000)
  const start = async (id: string, more: Partial<Call> = {}) => {
    const call = { job, id, payload: '', trace: '', at: 0, delayMs: 0, priority: 0, ...more }
    const verdict = await eager.start(call, () => cluster.scheduler.receipts.enqueue(call))
    await cluster.pass(0)
    return verdict
  }
  const listSteps = () => steps.map(({ id, how }) => `${id} ${how}`)
  return { cluster, worker, eager, link, steps, start, listSteps }
}

type Fixture = Awaited<ReturnType<typeof setUp>>

it('stores the enqueue, the start and the first checkpoint in one flush, and the end in another', async () => {
  const { cluster, eager, steps, start, listSteps } = await setUp()
  assert.equal(await cluster.countFlushes(() => start('a')), 1)
  assert.deepEqual(listSteps(), ['a eager'])
  const ending = eager.waitForEnd(job, 'a')
  assert.equal(await cluster.countFlushes(() => steps[0]!.end()), 1)
  assert.deepEqual(await ending, { entries: ['begin', 'end'], result: '' })
  assert.deepEqual(cluster.timelineOf(job), ['succeeded: succeeded'])
})

it('gives no local result if a signal or an operator has kept the firing from ending', async () => {
  const { cluster, eager, steps, start } = await setUp()
  for (const id of ['a', 'b']) await start(id)
  const endings = ['a', 'b'].map((id) => eager.waitForEnd(job, id)!)
  await cluster.scheduler.durables.signal({ job, id: 'a', signalId: 's', text: '' })
  await cluster.scheduler.writer.submit('cancel', { job, firing: 2, isDeadOnly: false })
  await cluster.pass(0)
  for (const { end } of steps) end()
  assert.deepEqual(await Promise.all(endings), [undefined, undefined])
})

it('returns to its caller before the first step is called', async () => {
  const { cluster, eager, steps } = await setUp()
  const call = { job, id: 'a', payload: '', trace: '', at: 0, delayMs: 0, priority: 0 }
  await eager.start(call, () => assert.fail('the start is not eager'))
  for (let i = 0; i < 20; i++) await Promise.resolve()
  assert.equal(steps.length, 0)
  await cluster.pass(0)
  assert.equal(steps.length, 1)
})

it('inherits nothing from the async context of its starter', async () => {
  const { steps, start } = await setUp()
  const context = { xid: 'xid', deadlineMs: 1 }
  await foreignStore.run('request', () => runWithContext(context, () => start('a')))
  assert.deepEqual([steps[0]!.how, steps[0]!.inherited], ['eager', []])
})

const obstacles: Record<string, [JobOptions, number, (fixture: Fixture) => unknown]> = {
  'a pause': [{}, 100, ({ cluster }) => cluster.scheduler.catalog.pause(job)],
  'the limit of the job': [{ concurrency: 1 }, 100, ({ start }) => start('first')],
  'the limit of the worker': [{}, 1, ({ start }) => start('first')],
  'the limit of the handler': [
    {},
    100,
    ({ start }) => Promise.all(['1', '2', '3', '4'].map((id) => start(id))),
  ],
  'the zone of the job': [{ zone: 'east' }, 100, () => {}],
}

for (const [name, [options, concurrency, arrange]] of Object.entries(obstacles)) {
  it(`is stored without an attempt or a log line because of ${name}`, async () => {
    const fixture = await setUp(options, concurrency)
    await arrange(fixture)
    assert.equal(await fixture.start('a'), 'stored')
    assert.equal(fixture.cluster.timelineOf(job).at(-1), 'active:')
    assert.deepEqual(fixture.cluster.scheduler.durables.firingOf(job, 'a').history!.entries, [])
    assert.ok(!fixture.cluster.logged.includes('preparing a'))
  })
}

it('does not overtake an older firing', async () => {
  const { cluster, start, listSteps } = await setUp()
  cluster.cut.add('ann')
  await cluster.pass(1000)
  await cluster.call(job, { id: 'older' })
  await start('a')
  cluster.cut.delete('ann')
  await cluster.pass(2000)
  assert.deepEqual(listSteps(), ['older ordinary', 'a ordinary'])
})

it('keeps the order of the starts of one turn, and runs a repeated id once', async () => {
  const { cluster, start, listSteps } = await setUp()
  const verdicts = await Promise.all(['a', 'b', 'a'].map((id) => start(id)))
  assert.deepEqual(verdicts, ['stored', 'stored', 'duplicate'])
  assert.deepEqual(
    cluster.firingsOf(job).map(({ key }) => key),
    ['a', 'b'],
  )
  assert.deepEqual(listSteps(), ['a ordinary', 'b ordinary'])
})

it('does not wait for a handler that is slow to reach its first checkpoint', async () => {
  const { link, start } = await setUp()
  link.beforeSave = () => new Promise(() => {})
  assert.equal(await start('a'), 'stored')
})

it('gets its grant again if the response is lost in a restart of the scheduler', async () => {
  const { cluster, link, start, listSteps } = await setUp()
  link.send = async (send) => {
    await send()
    await cluster.restart()
    return send()
  }
  assert.equal(await start('a'), 'duplicate')
  await cluster.pass(4000)
  assert.deepEqual([listSteps(), cluster.timelineOf(job)], [['a eager'], ['active: running']])
})

it('continues with the run from a poll if no response ever arrives', async () => {
  const { cluster, link, start, listSteps } = await setUp()
  link.send = async (send) => {
    await send()
    throw jobError('SETTEE_JOB_UNCONFIRMED', 'no response')
  }
  await assert.rejects(start('a'), { code: 'SETTEE_JOB_UNCONFIRMED' })
  await cluster.pass(2000)
  assert.deepEqual([listSteps(), cluster.timelineOf(job)], [['a eager'], ['active: running']])
})

/** The first response is lost, and the scheduler declares the worker dead but cannot store that. */
async function startWithUnstoredLoss(): Promise<Fixture> {
  const fixture = await setUp()
  const { cluster, link, start, listSteps } = fixture
  link.send = async (send) => {
    await send()
    cluster.cut.add('ann')
    cluster.scheduler.leave('ann')
    cluster.journal.setFull(true)
    await cluster.pass(6000)
    const response = await send()
    assert.equal(response.grant, undefined)
    return response
  }
  assert.equal(await start('a'), 'duplicate')
  assert.deepEqual(listSteps(), [])
  return fixture
}

it('continues with the run from a poll if a crash undoes the loss that withheld its grant', async () => {
  const { cluster, listSteps } = await startWithUnstoredLoss()
  await cluster.restart()
  cluster.cut.delete('ann')
  await cluster.pass(4000)
  assert.deepEqual([listSteps(), cluster.timelineOf(job)], [['a eager'], ['active: running']])
})

it('gives way to the next attempt if the loss that withheld its grant is stored', async () => {
  const { cluster, listSteps } = await startWithUnstoredLoss()
  cluster.journal.setFull(false)
  cluster.cut.delete('ann')
  await cluster.pass(4000)
  assert.deepEqual(
    [listSteps(), cluster.timelineOf(job)],
    [['a interrupted'], ['active: lost running']],
  )
})

it('a shutdown waits for a grant that is on its way, and starts nothing ahead', async () => {
  const { cluster, worker, link, steps, start, listSteps } = await setUp()
  let hasStopped = false
  link.send = async (send) => {
    const response = await send()
    cluster.cut.add('ann')
    void worker.stop(10_000).then(() => (hasStopped = true))
    await cluster.pass(0)
    cluster.cut.delete('ann')
    return response
  }
  await start('a')
  await cluster.pass(1000)
  await start('b')
  assert.deepEqual([listSteps(), hasStopped], [['a eager'], false])
  steps[0]!.end()
  await cluster.pass(0)
  assert.deepEqual(
    [cluster.timelineOf(job), hasStopped],
    [['succeeded: succeeded', 'active:'], true],
  )
})
