/** Tests `jobs(ctx)` as applications use it. */
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { sleep } from '@settee/kit/internal'
import * as v from 'valibot'
import { hourMs, minuteMs, quiet, range, recording } from '../test/support/jobs.ts'
import { start, untilAborted } from '../test/support/jobs.ts'
import { createApp, job, schedule } from './index.ts'

suite('the client', () => {
  test('follows a firing from its delay to its typed result', async (t) => {
    const exportJob = job<{ userId: bigint }, { at: Date; id: string }>('export')
    const finish = Promise.withResolvers<void>()
    const shop = await start(
      t,
      schedule(exportJob, {}, async ({ id, progress }) => {
        progress(3, 7)
        await finish.promise
        return { at: new Date(5), id }
      }),
    )
    const payload = { userId: 2n ** 63n }
    const { id } = await shop.enqueue(exportJob, payload, { id: '订单/1', delayMs: 1000 })
    const scheduledAt = new Date(shop.clock.now() + 1000)
    const result = shop.result(exportJob, id)
    const info = { id, payload, scheduledAt }
    assert.deepEqual(await shop.status(exportJob, id), { ...info, status: 'deferred', attempts: 0 })
    await shop.advance(7000)
    const running = { ...info, status: 'running', attempts: 1, progress: { done: 3, total: 7 } }
    assert.deepEqual(await shop.status(exportJob, id), running)
    assert.deepEqual(await shop.list(exportJob, { status: 'running' }), { items: [running] })
    finish.resolve()
    assert.deepEqual(await result, { at: new Date(5), id })
    assert.deepEqual(await shop.result(exportJob, id), { at: new Date(5), id })
    assert.equal(await shop.statusOf(exportJob, id), 'succeeded')
    assert.equal(await shop.status(exportJob, 'other'), undefined)
    await assert.rejects(shop.result(exportJob, 'other'), { code: 'SETTEE_JOB_NOT_FOUND' })
  })

  test('cancels, retries, counts and lists by id and by status', async (t) => {
    let isBroken = true
    const [module, seen] = recording('mail', { maxAttempts: 1 }, (run) => {
      if (run.payload === 'hang') return untilAborted(run)
      if (isBroken) throw new Error('no such user')
      return 'sent'
    })
    const shop = await start(t, module)
    const items = [...range(3), 'hang'].map((payload) => ({ payload, id: `m${payload}` }))
    await shop.enqueueMany('mail', [...items, { payload: 'later', id: 'later', delayMs: hourMs }])
    await shop.advance(1000)
    const none = {
      deferred: 0,
      waiting: 0,
      running: 0,
      dead: 0,
      succeeded: 0,
      cancelled: 0,
      isPaused: false,
    }
    assert.deepEqual(await shop.counts('mail'), { ...none, deferred: 1, running: 1, dead: 3 })
    const first = await shop.list('mail', { status: 'dead', limit: 2 })
    const second = await shop.list('mail', { status: 'dead', limit: 2, after: first.next })
    assert.deepEqual(
      [...first.items, ...second.items].map(({ id }) => id),
      ['m0', 'm1', 'm2'],
    )
    assert.equal(second.next, undefined)
    assert.match(first.items[0].error, /no such user/)
    await assert.rejects(shop.result('mail', 'm0'), {
      code: 'SETTEE_JOB_FAILED',
      message: /no such user/,
    })

    isBroken = false
    assert.equal(await shop.retry('mail', 'm0'), 1)
    assert.equal(await shop.result('mail', 'm0'), 'sent')
    assert.equal(await shop.retry('mail', 'm0'), 0)
    assert.equal(await shop.cancel('mail', 'm1'), 1)
    assert.equal(await shop.retry('mail', { status: 'dead' }), 1)
    assert.equal(await shop.cancel('mail', { status: 'dead' }), 0)
    await shop.advance(1000)
    assert.equal(await shop.cancel('mail', { status: 'deferred' }), 1)
    assert.equal(await shop.statusOf('mail', 'mhang'), 'running')
    const cancelled = assert.rejects(shop.result('mail', 'mhang'), {
      details: { id: 'mhang', status: 'cancelled' },
    })
    assert.equal(await shop.cancel('mail', { status: 'all' }), 1)
    await cancelled
    assert.deepEqual(await shop.counts('mail'), { ...none, succeeded: 2, cancelled: 3 })
    assert.deepEqual(seen.slice(4), [0, 2])
  })

  test('refuses a selection that may be a mistake, and the firings of workflows', async (t) => {
    const shop = await start(t)
    for (const firings of [
      undefined,
      '',
      {},
      { id: 'a' },
      { key: undefined },
      { status: 'running' },
    ])
      await assert.rejects(shop.cancel('mail', firings), { code: 'SETTEE_JOB_BAD_OPTION' })
    await assert.rejects(shop.cancel('workflow:pay@1', 'a'), /use workflows\(ctx\)/)
    await assert.rejects(shop.list('mail', {}), /needs a status/)
  })

  test('pauses a job, and changes its concurrency', async (t) => {
    const [module, seen] = recording('scan', {}, untilAborted)
    const shop = await start(t, module)
    await shop.pause('scan')
    await shop.enqueueMany(
      'scan',
      range(5).map((payload) => ({ payload })),
    )
    await shop.advance(1000)
    assert.partialDeepStrictEqual(await shop.counts('scan'), { waiting: 5, isPaused: true })
    await shop.setConcurrency('scan', 2)
    await shop.resume('scan')
    await shop.advance(1000)
    assert.deepEqual(seen, [0, 1])
    await shop.cancel('scan', { status: 'all' })
  })

  test('enqueueMany stores nothing if an item is invalid, and names what remains after a refusal', async (t) => {
    const typed = job('typed', { schema: v.number() })
    const shop = await start(t)
    await assert.rejects(shop.enqueueMany(typed, [{ payload: 1 }, { payload: 'x' }]), /schema/)
    await assert.rejects(shop.enqueueMany(typed, [1, 2]), /\[\{ payload \}/)
    assert.equal((await shop.counts(typed)).waiting, 0)
    await shop.enqueue(typed, -1, { id: 'taken' })
    const items = range(2000).map((payload) => ({
      payload,
      ...(payload === 700 && { id: 'taken' }),
    }))
    const error = await shop.enqueueMany(typed, items).then(assert.fail, (one) => one)
    assert.equal(error.code, 'SETTEE_ID_CONFLICT')
    assert.doesNotMatch(JSON.stringify(error.details), /payload/)
    const rest = error.details.remaining.filter(({ id }) => id !== 'taken')
    for (const _ of range(2)) await shop.enqueueMany(typed, rest)
    assert.equal((await shop.counts(typed)).waiting, 2000)
  })

  test('a payload and a result may have 4 MiB, also in a transaction and for a follow-up job', async (t) => {
    const largest = '"'.repeat(2 ** 21 - 1)
    const [last, seen] = recording('last', {}, ({ results }) => void seen.push(...results))
    const echo = schedule<unknown>('echo', { next: ['last'] }, ({ payload }) => payload)
    const shop = await start(t, echo, last)
    const { id } = await shop.commit(() => shop.enqueue('echo', largest))
    assert.ok((await shop.result('echo', id)) === largest)
    await shop.advance(1000)
    assert.ok(seen.length === 2 && seen.every((one) => one === largest))
    await assert.rejects(shop.enqueue('echo', `${largest}x`), { code: 'SETTEE_JOB_TOO_LARGE' })
  })

  test('a result that cannot be stored fails only the caller that asks for it', async (t) => {
    const shop = await start(
      t,
      schedule('leak', {}, () => ({ close() {} })),
    )
    const { id } = await shop.enqueue('leak')
    await assert.rejects(shop.result('leak', id), /has succeeded, but its result cannot be sent/)
    assert.equal(await shop.statusOf('leak', id), 'succeeded')
  })

  test('3,000 callers wait for results at once, and a signal ends one wait', async (t) => {
    const shop = await start(
      t,
      schedule<number>('double', {}, ({ payload }) => 2 * payload),
    )
    await shop.pause('double')
    const enqueued = await shop.enqueueMany(
      'double',
      range(3000).map((payload) => ({ payload })),
    )
    const results = Promise.all(enqueued.map(({ id }) => shop.result('double', id)))
    const signal = AbortSignal.timeout(10)
    await assert.rejects(shop.result('double', enqueued[0].id, { signal }), {
      name: 'TimeoutError',
    })
    await shop.resume('double')
    assert.deepEqual(
      await results,
      range(3000).map((one) => 2 * one),
    )
  })
})

suite('keys', () => {
  for (const [unique, runCount] of [
    ['waiting', 3],
    ['unfinished', 2],
  ]) {
    test(`unique: '${unique}' frees its key at the right time`, async (t) => {
      const [module, seen] = recording('faces', {}, () => sleep(5000, shop.clock))
      const shop = await start(t, module)
      const add = (payload) => shop.enqueue('faces', payload, { key: 'all', unique, delayMs: 1000 })
      const [first, ...others] = await Promise.all(range(100).map(add))
      assert.deepEqual(
        new Set(others.map(JSON.stringify)),
        new Set([JSON.stringify({ ...first, isDuplicate: true })]),
      )
      assert.equal((await shop.status('faces', { key: 'all' })).id, first.id)
      await shop.advance(2000)
      await add('while it runs')
      await shop.advance(10_000)
      assert.equal((await add('afterwards')).isDuplicate, undefined)
      await shop.advance(10_000)
      assert.equal(seen.length, runCount)
      assert.deepEqual([seen[0], seen.at(-1)], [0, 'afterwards'])
    })
  }

  test('a firing that is dead or cancelled keeps nothing out, and the default key is the payload', async (t) => {
    const [module, seen] = recording('sync', { maxAttempts: 1 }, (run) =>
      run.payload.fails ? assert.fail() : untilAborted(run),
    )
    const shop = await start(t, module)
    const add = (payload, key?) =>
      shop.enqueue('sync', payload, { unique: 'unfinished', ...(key && { key }) })
    for (const _ of range(2)) await add({ fails: true }).then(() => shop.advance(500))
    await Promise.all([add({ a: 1, b: 2 }), add({ b: 2, a: 1 }), add({ a: 2 })])
    await add({ a: 3 }, 'k')
    await shop.advance(500)
    assert.equal(await shop.cancel('sync', { key: 'k' }), 1)
    await add({ a: 4 }, 'k')
    await shop.advance(500)
    assert.deepEqual(
      seen.map(({ a }) => a),
      [undefined, undefined, 1, 2, 3, 4],
    )
    await shop.cancel('sync', { status: 'all' })
  })

  test('a debounced job runs with the newest payload, and at the latest after maxDelayMs', async (t) => {
    const [module, seen] = recording('album', {}, ({ payload }) => payload)
    const shop = await start(t, module)
    const debounce = { delayMs: 1000, maxDelayMs: 4500 }
    const add = (payload, id?) =>
      shop.enqueue('album', payload, { key: 'a', debounce, ...(id && { id }) })
    const { id } = await add('first')
    for (const i of range(7)) await shop.advance(800).then(() => add(i, `e${i}`))
    assert.deepEqual(seen, [4])
    // A repeated request must not bring back an older payload.
    assert.equal((await add(5, 'e5')).isDuplicate, true)
    await shop.advance(1100)
    assert.deepEqual(seen, [4, 6])
    assert.deepEqual([await shop.result('album', id), await shop.result('album', 'e6')], [4, 6])
  })

  test('throttleMs stores the first enqueue of each period', async (t) => {
    const [module, seen] = recording('ping')
    const shop = await start(t, module)
    await shop.advance(minuteMs - (shop.clock.now() % minuteMs))
    const add = (payload) => shop.enqueue('ping', payload, { key: 'a', throttleMs: minuteMs })
    for (const i of range(4)) {
      await (i % 2 === 0 ? add(i) : shop.commit(() => add(i)))
      await shop.advance(25_000)
    }
    assert.deepEqual(seen, [0, 3])
  })

  test('options that would have no effect, or a surprising one, are refused', async (t) => {
    const shop = await start(t)
    const debounce = { delayMs: 5 }
    // prettier-ignore
    for (const options of [
      { key: 'a' }, { unique: true }, { unique: 'waiting', key: undefined }, { debounce }, { key: 'a', debounce: 5 },
      { key: 'a', debounce, delayMs: 1 }, { key: 'a', debounce, unique: 'waiting' }, { id: 'a', throttleMs: 5 },
      { key: 'a', debounce: { delayMs: 5, maxDelayMs: 4 } }, { maxAttempts: 0 },
    ])
      await assert.rejects(shop.enqueue('a', 1, options), { code: 'SETTEE_JOB_BAD_OPTION' }, JSON.stringify(options))
  })
})

suite('schedules of an application', () => {
  test('each tenant has its own times and payload, until its schedule changes or is removed', async (t) => {
    const [module, seen] = recording(
      'report',
      {},
      ({ scheduledAt }) => void times.push(scheduledAt.getUTCHours()),
    )
    const times: number[] = []
    const shop = await start(t, module)
    const passDay = async () => {
      await shop.jump(24 * hourMs)
      return [seen.splice(0).map(String).toSorted(), times.splice(0).toSorted((a, b) => a - b)]
    }
    const daily = (payload, timeZone) => ({ cron: '0 9 * * *', timeZone, payload })
    await shop.upsertSchedule('report', 'ada@example.com', daily('ada', 'UTC'))
    await Promise.all(
      range(3).map(() => shop.upsertSchedule('report', '李', daily('li', '+08:00'))),
    )
    const { items } = await shop.listSchedules('report')
    assert.partialDeepStrictEqual(items, [
      { key: 'ada@example.com' },
      { key: '李', ...daily('li', '+08:00') },
    ])
    assert.deepEqual(await passDay(), [
      ['ada', 'li'],
      [1, 9],
    ])
    await shop.upsertSchedule('report', '李', daily('li 2', '+08:00'))
    assert.equal(await shop.removeSchedule('report', 'ada@example.com'), 1)
    assert.equal(await shop.removeSchedule('report', 'ada@example.com'), 0)
    assert.deepEqual(await passDay(), [['li 2'], [1]])
    assert.equal((await shop.counts('report')).succeeded, 3)
    assert.deepEqual(shop.readIncidents(), [])
  })

  test('a schedule does not overlap itself, follows the pause of its job, and ends after its count', async (t) => {
    let [runningCount, mostRunning] = [0, 0]
    const [module, seen] = recording('poll', {}, async () => {
      mostRunning = Math.max(mostRunning, ++runningCount)
      await sleep(2500, shop.clock)
      runningCount--
    })
    const shop = await start(t, module)
    await shop.pause('poll')
    await shop.upsertSchedule('poll', 'a', { fixedRateMs: 1000, count: 5, catchUp: 'all' })
    await shop.advance(20_000)
    assert.partialDeepStrictEqual(await shop.counts('poll'), { waiting: 1 })
    await shop.resume('poll')
    await shop.advance(20_000)
    assert.deepEqual([seen.length, mostRunning], [5, 1])
    assert.deepEqual(await shop.listSchedules('poll'), { items: [] })
  })

  test('a schedule that could never run is refused', async (t) => {
    const typed = job('typed', { schema: v.object({ force: v.boolean() }) })
    const shop = await start(t)
    await assert.rejects(shop.upsertSchedule(typed, 'a', { cron: '@daily' }), /schema/)
    await assert.rejects(shop.upsertSchedule('plain', 'a', {}), /needs cron/)
    await assert.rejects(shop.upsertSchedule('plain', undefined, { cron: '@daily' }), /key/)
    const app = createApp({ name: 'photos' }).use(schedule(typed, { cron: '@daily' }, () => {}))
    await assert.rejects(shop.add(app, quiet), /set the option payload/)
  })
})

suite('inside tx.run', () => {
  test('each change happens if and only if the transaction commits', async (t) => {
    const [[work], [broken]] = [
      recording('work'),
      recording('broken', { maxAttempts: 1 }, assert.fail),
    ]
    const shop = await start(t, work, broken)
    const later = { delayMs: hourMs }
    await shop.enqueue('work', 1, { ...later, id: 'byId' })
    await shop.enqueue('work', 2, { ...later, key: 'byKey', unique: 'waiting' })
    await shop.enqueue('broken', 3, { id: 'dead' })
    await shop.upsertSchedule('work', 'old', { cron: '@yearly' })
    await shop.advance(1000)
    const changeAll = async () => {
      assert.equal(await shop.cancel('work', 'byId'), undefined)
      await shop.cancel('work', { key: 'byKey' })
      await shop.enqueue('work', 4, { ...later, key: 'byKey', unique: 'waiting' })
      await shop.enqueueMany('work', [{ payload: 5, ...later }])
      await shop.pause('broken')
      await shop.retry('broken', 'dead')
      await shop.setConcurrency('work', 3)
      await shop.upsertSchedule('work', 'new', { cron: '@yearly' })
      await shop.removeSchedule('work', 'old')
    }
    const observe = async () => {
      await shop.advance(1000)
      const deferred = (await shop.list('work', { status: 'deferred' })).items
      return {
        deferred: deferred.map(({ payload }) => payload).toSorted((a, b) => a - b),
        schedules: (await shop.listSchedules('work')).items.map(({ key }) => key),
        isPaused: (await shop.counts('broken')).isPaused,
        concurrency: shop.scheduler.state.jobs.get('work').policy.concurrency,
        dead: await shop.statusOf('broken', 'dead'),
      }
    }
    await shop.rollBack(changeAll)
    assert.deepEqual(await observe(), {
      deferred: [1, 2],
      schedules: ['old'],
      isPaused: false,
      concurrency: 0,
      dead: 'dead',
    })
    await shop.commit(changeAll)
    assert.deepEqual(await observe(), {
      deferred: [4, 5],
      schedules: ['new'],
      isPaused: true,
      concurrency: 3,
      dead: 'waiting',
    })
  })

  test('debounced payloads keep their order, and a cancellation of all leaves later enqueues alone', async (t) => {
    const [module, seen] = recording('index')
    const shop = await start(t, module)
    await shop.enqueue('index', 'old', { delayMs: 2000 })
    await shop.commit(async () => {
      await shop.cancel('index', { status: 'deferred' })
      for (const i of range(20))
        await shop.enqueue('index', i, { key: 'a', debounce: { delayMs: 1000 } })
    })
    await shop.advance(5000)
    assert.deepEqual(seen, [19])
  })

  test('an enqueue is visible as soon as its transaction has returned, and cannot be awaited before', async (t) => {
    const shop = await start(t)
    for (const _ of range(20)) {
      const { id } = await shop.commit(() => shop.enqueue('later', 1, { delayMs: hourMs }))
      assert.equal(await shop.cancel('later', id), 1)
    }
    const deadlock = shop.commit(async () => shop.result('later', (await shop.enqueue('later')).id))
    await assert.rejects(deadlock, /after tx.run has returned/)
  })
})
