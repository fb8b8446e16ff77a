import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import { sleep, type SetteeError } from '@settee/kit'
import * as v from 'valibot'
import { TestCluster } from '../../test/support/server/cluster.ts'
import type { Run } from './run.ts'

const never = () => new Promise(() => {})
const buildReason = ({ signal }: Run<unknown>) =>
  (signal.reason as SetteeError | undefined)?.details['why']
const runOf = (cluster: TestCluster, job: string) => cluster.firingsOf(job)[0]!.runs[0]!

it('a handler that throws is retried with backoff, and then needs an operator', async () => {
  const cluster = await TestCluster.start()
  const starts: number[] = []
  const pay = () =>
    assert.ok(starts.push(cluster.clock.monotonic()) > 3, 'postgres://ann:hush@bank is down')
  await cluster.addWorker('a', { pay: [{ maxAttempts: 3, backoff: { jitter: 0 } }, pay] })
  await cluster.call('pay')
  await cluster.pass(20_000)
  assert.deepEqual(starts, [0, 1000, 3000])
  assert.equal(runOf(cluster, 'pay').reason, 'postgres://ann:***@bank is down')
  assert.match(cluster.logged.at(-1)!, /needs an operator/)
  await cluster.scheduler.writer.submit('retry', { job: 'pay', firing: 0 })
  await cluster.pass(0)
  assert.deepEqual(cluster.timelineOf('pay'), ['succeeded: failed failed failed succeeded'])
})

it('a handler that never ends is abandoned and not retried, and other jobs are not delayed', async () => {
  const cluster = await TestCluster.start()
  let ticks = 0
  await cluster.addWorker(
    'a',
    { hang: [{ timeoutMs: 1000 }, never], tick: [{ fixedRateMs: 1000 }, () => ticks++] },
    { concurrency: 5 },
  )
  for (let i = 0; i < 5; i++) await cluster.call('hang')
  await cluster.pass(40_000)
  assert.deepEqual(cluster.timelineOf('hang'), [
    ...Array<string>(4).fill('dead: abandoned'),
    'active: running',
  ])
  assert.match(runOf(cluster, 'hang').reason, /may still run; make it observe run.signal/)
  assert.equal(ticks, 40)
})

it('the run of a silent worker is taken over with a greater token, and its answer is refused', async () => {
  const cluster = await TestCluster.start()
  const runs: Run<unknown>[] = []
  await cluster.addWorker('a', {
    pay: [{}, (run) => runs.push(run) && sleep(10_000, cluster.clock)],
  })
  await cluster.call('pay')
  await cluster.addWorker('b', { pay: [{}, (run) => runs.push(run) && never()] })
  cluster.cut.add('a')
  await cluster.pass(30_000)
  assert.equal(runs.length, 1)
  await cluster.pass(1000)
  assert.ok(runs[1]!.fencingToken > runs[0]!.fencingToken)
  assert.equal(runs[1]!.idempotencyKey, runs[0]!.idempotencyKey)
  cluster.cut.clear()
  await cluster.pass(2000)
  assert.deepEqual(cluster.timelineOf('pay'), ['active: lost running'])
  assert.match(cluster.logged.at(-1)!, /refused the outcome of a run/)
})

it('an aborted handler gets the reason, and has failed even if it returns', async () => {
  const cluster = await TestCluster.start()
  const reasonTemplates: unknown[] = []
  const wait = (run: Run<unknown>) =>
    once(run.signal, 'abort').then(() => reasonTemplates.push(buildReason(run)))
  const worker = await cluster.addWorker('a', {
    wait: [{ overlap: 'replace', timeoutMs: 40_000 }, wait],
  })
  await cluster.call('wait')
  await cluster.scheduler.writer.submit('cancel', {
    job: 'wait',
    firing: await cluster.call('wait'),
    isDeadOnly: false,
  })
  await cluster.call('wait')
  await cluster.pass(42_000)
  cluster.cut.add('a')
  await cluster.pass(32_000)
  cluster.cut.clear()
  await cluster.pass(2000)
  await Promise.all([worker.stop(1000), cluster.pass(2000)])
  assert.deepEqual(reasonTemplates, ['replaced', 'cancelled', 'timeout', 'lost', 'closed'])
  assert.deepEqual(cluster.timelineOf('wait'), [
    'replaced: failed',
    'cancelled: failed',
    'active: failed lost released',
  ])
})

it('a run survives a scheduler restart, and one whose assignment was lost starts once', async () => {
  const cluster = await TestCluster.start()
  let count = 0
  await cluster.addWorker('a', { pay: [{}, () => ++count && sleep(5000, cluster.clock)] })
  await cluster.call('pay')
  cluster.cut.add('a')
  await cluster.call('pay')
  assert.deepEqual([count, cluster.scheduler.state.leases.leased.size], [1, 2])
  await cluster.restart()
  cluster.cut.clear()
  await cluster.pass(8000)
  assert.deepEqual(
    [count, ...cluster.timelineOf('pay')],
    [2, 'succeeded: succeeded', 'succeeded: succeeded'],
  )
})

it('a stopping worker finishes its runs, and accepts no new ones', async () => {
  const cluster = await TestCluster.start()
  const worker = await cluster.addWorker('a', { pay: [{}, () => sleep(3000, cluster.clock)] })
  await cluster.call('pay')
  const stopped = worker.stop(10_000)
  await cluster.call('pay')
  await Promise.all([stopped, cluster.pass(3000)])
  assert.deepEqual(cluster.timelineOf('pay'), ['succeeded: succeeded', 'active:'])
})

it('a stopping worker waits until its lingering outcomes are durable, failures too', async () => {
  const cluster = await TestCluster.start({}, 50)
  const fail = () => sleep(3000, cluster.clock).then(() => Promise.reject(new Error('declined')))
  const worker = await cluster.addWorker('a', {
    pay: [{}, () => sleep(3010, cluster.clock)],
    refund: [{ maxAttempts: 1 }, fail],
  })
  await cluster.call('pay')
  await cluster.call('refund')
  const timelines = worker
    .stop(10_000)
    .then(() => ['pay', 'refund'].map((job) => cluster.timelineOf(job)))
  await cluster.pass(4000)
  assert.deepEqual(await timelines, [['succeeded: succeeded'], ['dead: failed']])
})

it('a failure that a retry cannot fix makes the run dead immediately', async () => {
  const cluster = await TestCluster.start()
  await cluster.addWorker('a', {
    factory: [{}, () => () => {}],
    large: [{ next: ['factory'] }, () => 'é'.repeat(2 ** 21)],
  })
  const reasons = {
    factory: /write fromContext/,
    large: /has done its work.*4194304 bytes/,
  }
  for (const [job, reason] of Object.entries(reasons)) {
    await cluster.call(job, { payload: '{"iban":"DE1"}' })
    assert.deepEqual(cluster.timelineOf(job), ['dead: hopeless'])
    assert.match(runOf(cluster, job).reason, reason)
  }
})

it('a payload that fails its schema waits, and the reason does not quote it', async () => {
  const cluster = await TestCluster.start()
  await cluster.addWorker('a', { typed: [{}, () => {}, v.object({ iban: v.number() })] })
  await cluster.call('typed', { payload: '{"iban":"DE1"}' })
  await cluster.pass(5000)
  assert.deepEqual(cluster.timelineOf('typed'), ['active: released'])
  const { reason } = runOf(cluster, 'typed').attempts[0]!
  assert.match(reason, /iban.* does not match its schema, which expects number$/)
})

it('an id of 64 bits is refused, not rounded', async () => {
  const cluster = await TestCluster.start()
  await cluster.addWorker('a', { pay: [{}, () => {}] })
  for (const id of [
    '1234567890123456789',
    '"1234567890123456789"',
    '9007199254740991',
    '12345678901234.56789',
  ])
    await cluster.call('pay', { payload: `{"account":${id}}` })
  assert.deepEqual(
    cluster.firingsOf('pay').map(({ phase }) => phase),
    ['dead', 'succeeded', 'succeeded', 'dead'],
  )
  assert.match(runOf(cluster, 'pay').reason, /^"account" has more digits/)
})

it('log and progress are visible during a run, and a flood keeps its last lines with their numbers', async () => {
  const cluster = await TestCluster.start()
  const talk = async ({ log, progress }: Run<unknown>) => {
    log('begins', { rows: 3, password: 'hush' })
    progress(1, 3)
    await sleep(1000, cluster.clock)
    for (let i = 2; i <= 5000; i++) log(`line ${i}`)
  }
  await cluster.addWorker('a', { talk: [{}, talk] })
  await cluster.call('talk')
  await cluster.pass(250)
  const page = cluster.scheduler.attemptLogs.pageOf(runOf(cluster, 'talk').token)!
  assert.deepEqual(
    [page.done, page.total, page.lines[0]!.text],
    [1, 3, 'begins rows=3 password=***'],
  )
  await cluster.pass(1000)
  assert.deepEqual(
    [page.lineCount, page.lines.length, page.lines[0]!.text],
    [5000, 200, 'line 4801'],
  )
})

it('a handler that is added after the start is declared, and runs', async () => {
  const cluster = await TestCluster.start()
  const worker = await cluster.addWorker('a', { first: [{}, () => {}] })
  const offer = { name: 'late', concurrency: 4, options: '{}', payload: '' }
  worker.add(offer, { name: 'late' }, () => {})
  await cluster.pass(0)
  await cluster.call('late')
  await cluster.pass(0)
  assert.deepEqual(cluster.timelineOf('late'), ['succeeded: succeeded'])
})
