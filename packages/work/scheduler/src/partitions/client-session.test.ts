/** Tests a real worker on all partitions. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom, openGuard, silentMeter, silentTracer } from '@settee/kit'
import { callOf } from '../../test/support/server/histories.ts'
import { findId, PartitionedCluster } from '../../test/support/server/partitioned.ts'
import { Worker } from '../client/worker.ts'
import { indexOf } from '../core/partitions/layout.ts'
import { jobError } from '../errors.ts'
import { ClientSession } from './client-session.ts'
import type { CallPartition } from './services.ts'

/** Starts a worker for the job `pay`. Its requests to one partition go through `link.carry`. */
async function startWorker(linked = 1) {
  const cluster = new PartitionedCluster()
  await cluster.grow(2)
  const { clock, log, state } = cluster.clusters[0]!.scheduler
  const random = createSeededRandom(1)
  const link = { carry: (send: () => Promise<unknown>) => send() }
  const call = ((partition, name, request) => {
    const send = () => cluster.call(partition, name, request)
    return partition === linked ? link.carry(send) : send()
  }) as CallPartition
  const session = new ClientSession({
    session: { id: 'one', worker: 'ann', caller: undefined },
    clock,
    random,
    call,
    readMap: () => indexOf(state.partition!.layout),
  })
  const identity = { name: 'app', namespace: '', zone: '', version: '', labels: {} }
  const ctx = { identity, clock, random, log, meter: silentMeter, tracer: silentTracer }
  const worker = new Worker({ ...ctx, guard: openGuard }, session.api, 10)
  const offer = { name: 'pay', concurrency: 4, options: '{"maxAttempts":1}', payload: '' }
  worker.add(offer, { name: 'pay' }, () => {})
  await worker.start()
  await cluster.pass(500)
  const enqueue = (partition: number) =>
    cluster.ask('enqueue', callOf(findId('pay', [partition]), '', 'pay'))
  const timelines = () => cluster.clusters.map((one) => one.timelineOf('pay'))
  return { cluster, link, session, worker, enqueue, timelines }
}

it('a stopping worker gives back a run that is on its way from another partition', async () => {
  const { cluster, link, session, worker, enqueue, timelines } = await startWorker()
  let arrival: PromiseWithResolvers<void> | undefined
  link.carry = (send) => send().finally(() => arrival?.promise)
  await cluster.pass(1000)
  arrival = Promise.withResolvers()
  await enqueue(1)
  await cluster.pass(1)
  assert.deepEqual(timelines(), [[], ['active: running']])
  const stopped = worker.stop(10_000).then(() => session.leave())
  await cluster.pass(1)
  arrival.resolve()
  await cluster.pass(6000)
  await stopped
  await cluster.clusters[1]!.addWorker('bob', { pay: [{ maxAttempts: 1 }, () => {}] })
  await cluster.pass(250)
  assert.deepEqual(timelines(), [[], ['succeeded: released succeeded']])
})

it('a partition that is away is asked with pauses, delays no other, and is polled when it is back', async () => {
  const { cluster, link, enqueue, timelines } = await startWorker()
  let requestCount = 0
  link.carry = async () => {
    requestCount++
    throw jobError('SETTEE_JOB_BUSY', 'it has no leader')
  }
  await cluster.pass(5000)
  assert.ok(requestCount > 1 && requestCount <= 20, String(requestCount))
  await cluster.restart(1)
  await enqueue(1)
  await enqueue(0)
  await cluster.pass(1)
  assert.deepEqual(
    timelines().map((one) => one.includes('succeeded: succeeded')),
    [true, false],
  )
  link.carry = (send) => send()
  await cluster.pass(1500)
  assert.deepEqual(timelines(), [['succeeded: succeeded'], ['succeeded: succeeded']])
})

for (const partition of [0, 1]) {
  it(`partition ${partition} runs a new handler, although an earlier join has arrived late`, async () => {
    const { cluster, link, worker } = await startWorker(partition)
    const addHandler = async (name: string): Promise<void> => {
      worker.add({ name, concurrency: 1, options: '{}', payload: '' }, { name }, () => {})
      await cluster.pass(1000)
    }
    const lateRequests: (() => Promise<unknown>)[] = []
    link.carry = async (send) => {
      lateRequests.push(send)
      throw jobError('SETTEE_JOB_UNCONFIRMED', 'the connection was lost')
    }
    await addHandler('book')
    link.carry = (send) => send()
    await addHandler('refund')
    const arrivals = lateRequests.map((send) => send())
    await cluster.pass(3000)
    await Promise.all(arrivals)
    await cluster.ask('enqueue', callOf(findId('refund', [partition]), '', 'refund'))
    await cluster.pass(1000)
    assert.deepEqual(cluster.clusters[partition]!.timelineOf('refund'), ['succeeded: succeeded'])
  })
}

it('partitions on one node share the limit of a worker without waiting for its polls', async () => {
  const { cluster, worker } = await startWorker()
  for (const one of cluster.partitions) cluster.led.set(one.index, one)
  const ends: (() => void)[] = []
  const offer = { name: 'book', concurrency: 4, options: '{}', payload: '' }
  worker.add(offer, { name: 'book' }, () => new Promise<void>((resolve) => ends.push(resolve)))
  await cluster.pass(1000)
  const enqueue = async (partition: number, prefixes: string) => {
    for (const prefix of prefixes)
      await cluster.ask('enqueue', callOf(findId('book', [partition], prefix), '', 'book'))
    await cluster.pass(1)
    return cluster.partitions.map((one) => one.scheduler.roster.members.get('ann')!.runs.size)
  }
  assert.deepEqual(await enqueue(0, 'ab'), [2, 0])
  assert.deepEqual(await enqueue(1, 'cd'), [2, 2])
  ends[0]!()
  await cluster.pass(1)
  assert.deepEqual(await enqueue(1, 'ef'), [1, 3])
})
