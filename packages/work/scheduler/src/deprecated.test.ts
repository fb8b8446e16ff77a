/** Names and forms of earlier releases keep working. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createApp, type AppContext } from '@settee/boot'
import { TestCluster } from '../test/support/server/cluster.ts'
import { createHandlers } from './admin/handlers.ts'
import { JobMonitor } from './admin/monitor.ts'
import { formatTimes, standingWords, statusLabels, tellTimes } from '@settee/scheduler/api'
import { endedProblem, endedTrouble, HandledRun, type DurableDesk, type Letter } from './durable.ts'
import { schedule } from './index.ts'
import { messageCatalog } from './message-catalog.ts'
import { noHooks } from './server/partitioning.ts'
import { incidentDelayMs, patienceMs, scheduler as schedulerModule, schedulerOf } from './module.ts'

it('former exports and members of the scheduler are aliases of the new ones', async () => {
  assert.deepEqual(
    [standingWords, tellTimes, patienceMs, endedTrouble],
    [statusLabels, formatTimes, incidentDelayMs, endedProblem],
  )
  const cluster = await TestCluster.start()
  const { scheduler } = cluster
  assert.equal(scheduler.rounds, scheduler.writer)
  assert.equal(await scheduler.rounds.ask('remove', { job: 'unknown' }), 0)
  assert.equal(scheduler.notebook, scheduler.attemptLogs)
  const heldRuns = { running: [], ending: [], isDraining: false }
  assert.equal((await scheduler.deskOf('new').poll(heldRuns)).isUnknown, true)
  await cluster.addWorker('a', {
    'pay@1': [{}, (run) => HandledRun.attemptOf(run).say('info', 'paying')],
  })
  await cluster.call('pay@1', { id: 'one' })
  assert.ok(cluster.logged.includes('paying'))
  const durables: Pick<DurableDesk, 'watch'> = scheduler.durables
  assert.equal((await durables.watch('pay@1', 'one')).hasEnded, true)
  const signals: readonly Letter[] = cluster.firingsOf('pay@1')[0]!.memory!.signals
  assert.deepEqual(signals, [])
  assert.equal(scheduler.state.troubled, scheduler.state.blocked)
  assert.equal(scheduler.state.history, scheduler.state.ended)
  assert.equal(
    scheduler.rounds.isTaken('call', () => true),
    false,
  )
  const [member] = scheduler.roster.members.values()
  assert.equal(member!.bornMs, member!.startedMs)
  scheduler.catalog.checkRoom('new')
  scheduler.durables.tell(cluster.firingsOf('pay@1')[0]!)
  const note = { token: 99, traceId: '', done: 1, total: 2, linesBefore: 0, lines: [] }
  scheduler.notebook.take('pay@1', note)
  assert.equal(scheduler.attemptLogs.pageOf(99)?.total, 2)
})

it('schedulerOf accepts parts in place of modules', async () => {
  const { scheduler } = await TestCluster.start()
  const running: object = { module: schedulerModule, instance: { engine: scheduler } }
  assert.equal(schedulerOf({ parts: [running] as AppContext['parts'] }), scheduler)
})

it('responses have standing beside status, and sentence beside message', async () => {
  const cluster = await TestCluster.start()
  await cluster.call('pay')
  const { list } = createHandlers(cluster.scheduler, new JobMonitor(cluster.scheduler))
  const call = { by: '', why: '', describe() {} }
  const { counts, items } = await list({ match: '', limit: 1, spanMs: 1000 }, call)
  const { status, standing, why, marks } = items[0]!
  assert.deepEqual([status, standing, counts[0]!.standing], ['blocked', 'blocked', 'blocked'])
  assert.equal(marks[0]!.standing, 'waiting')
  assert.equal(why!.sentence, why!.message)
})

it('schedule accepts { create } in place of fromContext', async () => {
  const create = (): never => assert.fail('create was called')
  const app = createApp({ name: 'billing' }).use(schedule('pay', {}, { create }))
  await assert.rejects(app.start({ argv: [] }), /create was called/)
})

it('reasons that earlier releases have stored are recognised', () => {
  assert.equal(messageCatalog.identify('its worker is gone')?.code, 'job.workerGone')
})

it('the former callbacks are called beside the listeners', async () => {
  const cluster = await TestCluster.start()
  const { state } = cluster.scheduler
  const events: string[] = []
  const record = (event: string) => (): void => void events.push(event)
  cluster.scheduler.partitionObserver = { onJob: record('job'), onMessage() {}, onLayout() {} }
  state.observer = { onJob() {}, onCursor() {}, onRun() {}, onFiring: record('firing') }
  state.onDurableEnqueued = record('enqueued')
  state.onDurableEnded = record('ended')
  state.listeners.add({ onDurableEnded: record('listener') })
  await cluster.addWorker('a', { 'saga:pay@1': [{}, () => {}] })
  await cluster.call('saga:pay@1')
  assert.deepEqual(events, ['job', 'enqueued', 'listener', 'ended', 'firing'])
})

it('partitionPeers and partitioning can be assigned, as in 0.3.0', async () => {
  const { scheduler } = await TestCluster.start()
  const peers = { index: 7 } as never
  scheduler.partitioning = { ...noHooks }
  assert.equal(scheduler.partitionPeers, undefined)
  scheduler.partitionPeers = peers
  assert.deepEqual([scheduler.partitionPeers, scheduler.peers], [peers, undefined])
  scheduler.state.partition = {} as never
  assert.equal(scheduler.peers, peers)
  delete scheduler.state.partition
})
