/** Tests the features of jobs where they meet each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@settee/kit/internal'
import { hourMs, minuteMs, recording, start, untilAborted } from '../test/support/jobs.ts'
import { defineLimit, refuse, schedule } from './index.ts'

test('an enqueue never joins a firing that an earlier part of its transaction cancels', async (t) => {
  const shop = await start(t)
  const options = { key: 'k', unique: 'waiting', delayMs: hourMs }
  let { id } = await shop.enqueue('remind', 0, options)
  for (const round of [1, 2, 3, 4]) {
    await shop.commit(async () => {
      await shop.cancel('remind', round % 2 === 0 ? id : { status: 'deferred' })
      ;({ id } = await shop.enqueue('remind', round, options))
    })
    assert.partialDeepStrictEqual(await shop.status('remind', id), {
      status: 'deferred',
      payload: round,
    })
  }
  await shop.commit(async () => shop.cancel('remind', (await shop.enqueue('remind', 5)).id))
  await shop.advance(500)
  assert.partialDeepStrictEqual(await shop.counts('remind'), {
    deferred: 1,
    waiting: 0,
    cancelled: 5,
  })
})

test('an enqueue with another mode or limit key gets a firing of its own', async (t) => {
  const [module, seen] = recording(
    'sync',
    { limit: defineLimit('api', { perKey: 1 }) },
    untilAborted,
  )
  const shop = await start(t, module)
  await shop.enqueue('sync', 'running', { key: 'k', unique: 'unfinished', limitKey: 'a' })
  await shop.advance(500)
  const change = await shop.enqueue('sync', 'change', {
    key: 'k',
    unique: 'waiting',
    limitKey: 'a',
  })
  assert.equal(change.isDuplicate, undefined)
  for (const limitKey of ['b', 'a'])
    await shop.enqueue('sync', limitKey, { key: 'd', debounce: { delayMs: 100 }, limitKey })
  await shop.advance(2000)
  assert.deepEqual(seen, ['running', 'b'])
  await shop.cancel('sync', { status: 'all' })
})

test('neither a replacement nor a cancellation of the waiting firings removes a call of onFailure', async (t) => {
  const failures: string[] = []
  async function onFailure({ id, signal }) {
    await sleep(1000, shop.clock)
    if (!signal.aborted) failures.push(id)
  }
  const shop = await start(
    t,
    schedule('pay', { overlap: 'replace', onFailure }, ({ id }) => {
      if (id !== 'good') throw refuse('no')
    }),
  )
  await shop.enqueue('pay', undefined, { id: 'first' })
  await shop.advance(500)
  await shop.enqueue('pay', undefined, { id: 'good' })
  await shop.advance(2000)
  await shop.pause('pay')
  await shop.scheduler.enqueue(
    { job: 'pay', id: 'second', payload: '', trace: '', at: 0, delayMs: 0, priority: 0 },
    'person',
  )
  await shop.advance(500)
  assert.equal(await shop.cancel('pay', { status: 'waiting' }), 0)
  await shop.commit(() => shop.cancel('pay', { status: 'waiting' }))
  await shop.resume('pay')
  await shop.advance(2000)
  assert.deepEqual(failures, ['first', 'second'])
  assert.partialDeepStrictEqual(await shop.counts('pay'), { dead: 2, succeeded: 1 })
})

test('onFailure is tried again although the job has one attempt, but not after a retry of its firing', async (t) => {
  const [calls, broken] = [[], new Set(['a', 'b'])]
  const onFailure = ({ id }) => {
    calls.push(id)
    throw new Error('the database is away')
  }
  const shop = await start(
    t,
    schedule('pay', { maxAttempts: 1, onFailure }, ({ id }) => {
      if (broken.delete(id)) throw new Error('no')
    }),
  )
  for (const id of ['a', 'b']) await shop.enqueue('pay', undefined, { id })
  await shop.advance(500)
  assert.equal(await shop.retry('pay', 'a'), 1)
  await shop.advance(4500)
  assert.deepEqual(calls, ['a', 'b', 'b', 'b'])
  assert.equal(await shop.statusOf('pay', 'a'), 'succeeded')
})

test('a debounced firing is found by its key while it runs, and is not retried after a newer one', async (t) => {
  const gate = Promise.withResolvers()
  const [module, seen] = recording('index', { backoff: { minMs: 10_000 } }, ({ payload }) =>
    payload === 'old' ? gate.promise : undefined,
  )
  const shop = await start(t, module)
  const options = { key: 'k', debounce: { delayMs: 1000 } }
  const { id } = await shop.enqueue('index', 'old', options)
  await shop.advance(1500)
  assert.equal(await shop.statusOf('index', { key: 'k' }), 'running')
  await shop.enqueue('index', 'new', options)
  gate.reject(new Error('no'))
  await shop.advance(minuteMs)
  assert.deepEqual(seen, ['old', 'new'])
  assert.equal(await shop.statusOf('index', id), 'cancelled')
  await shop.enqueue('index', 'next', options)
  await shop.advance(2000)
  assert.deepEqual(seen, ['old', 'new', 'next'])
  assert.partialDeepStrictEqual(await shop.counts('index'), { waiting: 0, running: 0 })
})

test('cancelling the waiting firings leaves the deferred ones', async (t) => {
  const shop = await start(t)
  await shop.enqueue('mail', 1)
  const { id } = await shop.enqueue('mail', 2, { delayMs: hourMs })
  assert.equal(await shop.cancel('mail', { status: 'waiting' }), 1)
  assert.equal(await shop.statusOf('mail', id), 'deferred')
  assert.equal(await shop.cancel('mail', { status: 'deferred' }), 1)
})

test('the id of a scheduled firing from a list can be used', async (t) => {
  const shop = await start(
    t,
    schedule('tick', { fixedRateMs: 60_000 }, () => Promise.reject(refuse('no'))),
  )
  await shop.advance(61_000)
  const [{ id }] = (await shop.list('tick', { status: 'dead' })).items
  assert.equal(await shop.cancel('tick', id), 1)
  assert.equal(await shop.statusOf('tick', id), 'cancelled')
})

test('a schedule keeps its overdue times and its count when another option changes', async (t) => {
  const [module, seen] = recording('report')
  const shop = await start(t, module)
  const endAt = new Date(shop.clock.now() + 3000)
  const schedules = { ending: { endAt }, counted: { count: 3 } }
  const upsertAll = async (more) => {
    for (const [key, end] of Object.entries(schedules))
      await shop.upsertSchedule('report', key, {
        fixedRateMs: 1000,
        catchUp: 'all',
        payload: key,
        ...end,
        ...more,
      })
  }
  await shop.pause('report')
  await upsertAll({})
  await shop.advance(10_000)
  await upsertAll({ priority: 7 })
  await assert.rejects(
    shop.scheduler.catalog.edit('schedule:report:ending', { cron: '@daily' }),
    /upsertSchedule/,
  )
  await shop.resume('report')
  await shop.advance(10_000)
  assert.deepEqual(
    Object.values(Object.groupBy(seen, String)).map(({ length }) => length),
    [3, 3],
  )
})

test('a schedule does not overlap itself when its times change, or when it is created again', async (t) => {
  const [module, seen] = recording('poll', {}, untilAborted)
  const shop = await start(t, module)
  await shop.upsertSchedule('poll', 'a', { fixedRateMs: 1000, catchUp: 'all' })
  await shop.advance(8000)
  await shop.upsertSchedule('poll', 'a', { fixedRateMs: 700, catchUp: 'all' })
  await shop.advance(3000)
  await shop.removeSchedule('poll', 'a')
  await shop.upsertSchedule('poll', 'a', { fixedRateMs: 1000 })
  await shop.advance(3000)
  assert.equal(seen.length, 1)
  await shop.removeSchedule('poll', 'a')
  await shop.cancel('poll', { status: 'all' })
})

test('a batch does not repeat work whose result looks like a rejection, and a timeout in the wait counts', async (t) => {
  let callCount = 0
  const declined = { status: 'rejected', reason: 'no funds' }
  const shop = await start(
    t,
    schedule('charge', { batch: { size: 2, maxWaitMs: 5000 } }, (runs) =>
      runs.map(() => (++callCount <= 2 ? declined : Promise.resolve(declined))),
    ),
  )
  await shop.enqueueMany(
    'charge',
    ['a', 'b', 'c', 'd'].map((id) => ({ id })),
  )
  await assert.rejects(shop.result('charge', 'a'), /may mean a failure or a result \(no funds\)/)
  assert.deepEqual(await shop.result('charge', 'c'), declined)
  await shop.enqueue('charge', undefined, { id: 'hasty', timeoutMs: 1000, maxAttempts: 2 })
  await shop.advance(10_000)
  assert.deepEqual([callCount, await shop.statusOf('charge', 'hasty')], [4, 'dead'])
})
