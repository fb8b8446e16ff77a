/** Tests that large counts and sizes cannot bring down the control plane. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Call } from '../protocol/worker-api.ts'
import { TestCluster } from '../../test/support/server/cluster.ts'

const nothing = (): void => {}
const profile = { app: 'app', zone: '', labels: [], ageMs: 0, concurrency: 4000 }
const callMany = (cluster: TestCluster, count: number, more?: Partial<Call>) =>
  Promise.all(Array.from({ length: count }, () => cluster.call('pay', more)))

/** Work is counted, not timed. */
function countReads<Value extends object>(value: Value, name: keyof Value): () => number {
  const kept = value[name]
  let count = 0
  Object.defineProperty(value, name, { get: () => ++count && kept })
  return () => count
}

it('the scheduler yields to the event loop even if times become due as fast as they are processed', async () => {
  const cluster = await TestCluster.start()
  await cluster.addWorker('a', { tick: [{ fixedRateMs: 10 }, nothing] })
  const from = cluster.clock.now()
  let callCount = 0
  cluster.clock.now = () => from + 10 * Math.min(++callCount, 1000)
  cluster.scheduler.wake()
  await turn()
  assert.ok(callCount < 1000)
})

it('firings that were accepted before their shard count was known get their runs gradually', async () => {
  const cluster = await TestCluster.start()
  const { catalog, state, writer } = cluster.scheduler
  const [first] = await callMany(cluster, 102)
  await catalog.edit('pay', { app: 'app', shards: 1000 })
  assert.equal(state.leases.size, 100_000)
  await writer.submit('cancel', { job: 'pay', firing: first!, isDeadOnly: false })
  assert.deepEqual(cluster.timelineOf('pay').slice(-2), ['active:', 'queued:'])
})

it('enqueues with ever new job names are refused at the job limit', async () => {
  const cluster = await TestCluster.start({ maxOpenBytes: 1000 })
  await cluster.call('invoice-1', { payload: '1'.repeat(1000) })
  await assert.rejects(cluster.call('invoice-2'), { code: 'SETTEE_JOB_FULL' })
})

it('a replacing enqueue does not scan the deferred firings', async () => {
  const cluster = await TestCluster.start()
  await cluster.scheduler.catalog.edit('pay', { app: 'app', overlap: 'replace' })
  await cluster.call('pay', { delayMs: 1000 })
  const readCount = countReads(cluster.firingsOf('pay')[0]!, 'phase')
  await callMany(cluster, 50)
  assert.deepEqual([readCount(), cluster.scheduler.state.firings.size], [1, 2])
})

it("a run that waits for its job's concurrency limit does not scan the runs before it", async () => {
  const cluster = await TestCluster.start()
  await cluster.scheduler.catalog.edit('pay', { app: 'app', concurrency: 1 })
  await cluster.call('pay')
  const readCount = countReads(cluster.firingsOf('pay')[0]!, 'priority')
  await callMany(cluster, 50)
  assert.equal(readCount(), 0)
})

it('many starts on an executor with a long address make no record that the journal refuses for ever', async () => {
  const cluster = await TestCluster.start()
  const { catalog, writer, state } = cluster.scheduler
  await catalog.edit('pay', { app: 'app', shards: 1000 })
  await callMany(cluster, 4)
  const api = cluster.scheduler.workerApiOf(encodeURI(`app@http://10.0.0.7/${'付'.repeat(235)}`))
  const handlers = [{ name: 'pay', concurrency: 4000, options: '', payload: '' }]
  await api.join({ ...profile, handlers })
  void api.poll({ running: [], ending: [], isDraining: false })
  await cluster.pass(0)
  assert.deepEqual([writer.refusal?.message, state.leases.leased.size], [undefined, 4000])
})

it('an exclusion that is longer than a text of the journal is refused', async () => {
  const { catalog } = (await TestCluster.start()).scheduler
  await assert.rejects(catalog.setCalendar('bank', ['sat'.padEnd(2 ** 16)]), {
    code: 'SETTEE_JOB_BAD_OPTION',
  })
})

it("the refusals of one worker's declarations fit into the responses to the other workers", async () => {
  const { scheduler } = await TestCluster.start()
  const join = (worker: string, names: string[]) => {
    const handlers = names.map((name) => ({ name, concurrency: 1, options: '{}', payload: '' }))
    return scheduler.workerApiOf(worker).join({ ...profile, handlers })
  }
  await join('long', ['x'.repeat(65_500)])
  await join(
    'many',
    Array.from({ length: 1000 }, (_, i) => `?${i}`),
  )
  const messages = await join('good', ['pay'])
  assert.deepEqual([messages.length, messages[0]!.length], [1000, 4000])
})

it('jobs of which a calendar excludes all times share one search to the end of time', async (t) => {
  const { catalog } = (await TestCluster.start()).scheduler
  const daily = { app: 'app', fixedRateMs: 86_400_000, calendar: 'bank' }
  await catalog.setCalendar('bank', ['23:50-00:10'])
  await catalog.edit('first', daily)
  const steps = t.mock.method(Math, 'ceil', { times: 100 })
  await catalog.edit('second', daily)
  assert.ok(steps.mock.callCount() < 100)
  await catalog.setCalendar('bank', [])
  assert.notEqual(catalog.jobOf('second').dueAt, Infinity)
})

it('a truncated line or reason does not keep the original string in memory', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => undefined
  const heapBytes = () => collectGarbage() ?? process.memoryUsage().heapUsed
  const cluster = await TestCluster.start()
  await cluster.addWorker('a', { pay: [{}, () => new Promise(nothing)] })
  await callMany(cluster, 20)
  const before = heapBytes()
  for (const { runs } of cluster.firingsOf('pay')) {
    const text = 'x'.repeat(5e6)
    const about = { token: runs[0]!.token, traceId: text }
    await cluster.scheduler.workerApiOf('a').report({
      notes: [{ ...about, done: 0, total: 0, linesBefore: 0, lines: [{ at: 0, text }] }],
      outcomes: [{ ...about, kind: 'hopeless', text }],
    })
    await cluster.pass(0)
  }
  assert.ok(heapBytes() - before < 40e6)
  assert.equal(cluster.scheduler.state.leases.dead.size, 20)
})

it('an id is recognised for ten minutes however many follow, and new ones are refused at the limit', async () => {
  const cluster = await TestCluster.start({ rememberedCalls: 2, maxDisplacedIds: 4 })
  const first = await cluster.call('pay', { id: 'first' })
  for (let i = 0; i < 5; i++) await cluster.call('pay')
  await cluster.restart()
  await assert.rejects(cluster.call('pay'), { code: 'SETTEE_JOB_FULL', message: /max-remembered/ })
  cluster.clock.advance(599_000)
  assert.equal(await cluster.call('pay', { id: 'first' }), first)
  cluster.clock.advance(62_000)
  await cluster.call('pay')
  assert.notEqual(await cluster.call('pay', { id: 'first' }), first)
})
