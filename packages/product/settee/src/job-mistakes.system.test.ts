/** Tests code that looks right to a new user of jobs, and must work or be refused. */
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { hourMs, minuteMs, recording, start } from '../test/support/jobs.ts'
import { consume, defineSaga, defineWorkflow, orchestrate, producer, refuse } from './index.ts'
import { retryAfter, sagas, schedule, topic, workflows, wrapHandlers } from './index.ts'

suite('a repeated handler that cancels and enqueues', () => {
  /** Runs `work` in three attempts, a minute apart. */
  async function startPlanning(t, work, ...modules) {
    const ids: string[] = []
    const [planning] = recording('plan', {}, async ({ attempt }) => {
      ids.push((await work(shop)).id)
      if (attempt < 3) throw retryAfter(minuteMs)
    })
    const shop = await start(t, planning, ...modules)
    await shop.enqueue('plan')
    await shop.advance(1000)
    return { shop, ids }
  }

  const later = { delayMs: hourMs }
  const ways = {
    enqueue: (shop) => shop.enqueue('remind', 1, later),
    enqueueMany: async (shop) => (await shop.enqueueMany('remind', [{ payload: 1, ...later }]))[0],
    unique: (shop) => shop.enqueue('remind', 1, { ...later, unique: 'waiting' }),
    debounce: (shop) => shop.enqueue('remind', 1, { key: 'k', debounce: later }),
  }
  for (const [name, enqueue] of Object.entries(ways)) {
    test(`leaves one firing: ${name}`, async (t) => {
      const { shop, ids } = await startPlanning(t, async (client) => {
        await client.cancel('remind', { status: 'all' })
        return enqueue(client)
      })
      await shop.advance(3 * minuteMs)
      assert.deepEqual(ids, [ids[0], `${ids[0]}.2`, `${ids[0]}.3`])
      assert.partialDeepStrictEqual(await shop.counts('remind'), { deferred: 1, cancelled: 2 })
    })
  }

  test('replaces a firing that still runs after its cancellation', async (t) => {
    const ending = Promise.withResolvers<void>()
    const [reminders] = recording('remind', {}, () => ending.promise)
    const work = async (client) => {
      await client.cancel('remind', { status: 'all' })
      return client.enqueue('remind', 1, { unique: 'unfinished' })
    }
    const { shop, ids } = await startPlanning(t, work, reminders)
    await shop.advance(minuteMs + 1000)
    const status = await shop.statusOf('remind', ids[0])
    ending.resolve()
    assert.equal(status, 'running')
    assert.deepEqual(ids, [ids[0], `${ids[0]}.2`])
  })

  test('does not double a firing that its cancel has left alone', async (t) => {
    const { shop, ids } = await startPlanning(t, async (client) => {
      await client.cancel('remind', 'another')
      return ways.enqueue(client)
    })
    await shop.advance(3 * minuteMs)
    assert.deepEqual(ids, [ids[0], ids[0], ids[0]])
  })

  test('does not undo the cancellation of an operator', async (t) => {
    const { shop, ids } = await startPlanning(t, async (client) => {
      await client.cancel('another', { status: 'all' })
      return ways.enqueue(client)
    })
    await shop.cancel('remind', ids[0])
    await shop.advance(3 * minuteMs)
    assert.deepEqual(ids, [ids[0], ids[0], ids[0]])
    assert.partialDeepStrictEqual(await shop.counts('remind'), { deferred: 0, cancelled: 1 })
  })
})

suite('retryAfter and refuse that are returned', () => {
  const orders = topic<number>('orders')
  const enqueue = (shop) => shop.enqueue('pay')
  const kinds = {
    job: (handle) => [schedule('pay', {}, handle), enqueue],
    batch: (handle) => [schedule('pay', { batch: { size: 2 } }, handle), enqueue],
    consumer: (handle) => [
      consume(orders, handle),
      (shop) => producer(shop.app.context).send(orders, 1),
    ],
    saga(handle) {
      const saga = defineSaga<number>('order').step('pay', { run: handle, compensate() {} })
      return [orchestrate(saga), (shop) => sagas(shop.app.context).start(saga, 1)]
    },
    workflow(handle) {
      const workflow = defineWorkflow('order', (flow, _input: number) => flow.step('pay', handle))
      return [orchestrate(workflow), (shop) => workflows(shop.app.context).start(workflow, 1)]
    },
  }
  for (const [kind, define] of Object.entries(kinds)) {
    for (const isWrapped of [false, true]) {
      test(`count as thrown in a ${isWrapped ? 'wrapped ' : ''}${kind}`, async (t) => {
        let count = 0
        const codes: string[] = []
        const [module, begin] = define(() =>
          ++count === 1 ? Promise.resolve(retryAfter(10_000)) : refuse('no'),
        )
        const wrapper = wrapHandlers((_, next) => next().catch(({ code }) => codes.push(code)))
        const shop = await start(t, module, ...(isWrapped ? [wrapper] : []))
        await begin(shop)
        await shop.advance(8000)
        assert.equal(count, 1)
        await shop.advance(20_000)
        assert.equal(count, 2)
        if (isWrapped) assert.deepEqual(codes, ['SETTEE_SAGA_RETRY_AFTER', 'SETTEE_SAGA_REFUSED'])
        if (begin === enqueue) assert.equal((await shop.counts('pay')).dead, 1)
      })
    }
  }
})

test('an enqueue after a cancellation is refused if the earlier outcome is no longer stored', async (t) => {
  const errors = []
  const shop = await start(
    t,
    schedule('plan', { maxAttempts: 2 }, async ({ attempt }) => {
      await shop.cancel('remind', { status: 'deferred' })
      if (attempt === 2) t.mock.method(shop.scheduler.jobFirings, 'find', async () => undefined)
      await shop.enqueue('remind', 1, { delayMs: hourMs }).catch(({ code }) => errors.push(code))
      if (attempt === 1) throw new Error('no')
    }),
  )
  await shop.enqueue('plan')
  await shop.advance(3000)
  assert.deepEqual(errors, ['SETTEE_JOB_REFUSED'])
})

test('a transaction cannot change a job that nobody has declared', async (t) => {
  const shop = await start(t, recording('mail')[0])
  await shop.enqueue('mial')
  for (const change of [shop.pause, shop.resume, (name) => shop.setConcurrency(name, 2)]) {
    await shop.commit(() => assert.rejects(change('mial'), { code: 'SETTEE_JOB_NOT_FOUND' }))
    await shop.commit(() => change('mail'))
  }
  await shop.commit(() => shop.cancel('mial', { status: 'all' }))
  await shop.advance(1000)
  assert.equal((await shop.counts('mial')).cancelled, 1)
})

suite('the third argument of enqueueMany', () => {
  test('applies to the items that have no such option', async (t) => {
    const [module, seen] = recording('mail')
    const shop = await start(t, module)
    const items = [
      { payload: 'shared' },
      { payload: 'undefined', delayMs: undefined },
      { payload: 'delay', delayMs: 0 },
      { payload: 'time', at: new Date(1000) },
    ]
    await shop.enqueueMany('mail', items, { delayMs: hourMs })
    await shop.advance(1000)
    assert.deepEqual(new Set(seen), new Set(['delay', 'time']))
    assert.equal((await shop.counts('mail')).deferred, 2)
  })

  test('is checked before anything is stored', async (t) => {
    const shop = await start(t)
    const cases = [
      [{}, { id: 'a' }, /cannot share an id/],
      [{}, { delay: 5 }, /did you mean delayMs/],
      [{}, { payload: 5 }, /no option "payload"/],
      [{}, 5000, /must be an object/],
      [{ key: undefined }, { key: 'k', unique: 'waiting' }, /key must be/],
    ]
    for (const [item, options, message] of cases) {
      const enqueuing = shop.enqueueMany('mail', [{}, item], options)
      await assert.rejects(enqueuing, { code: 'SETTEE_JOB_BAD_OPTION', message })
    }
    assert.equal((await shop.counts('mail')).waiting, 0)
  })
})

test('changes without a count resolve to undefined', async (t) => {
  const shop = await start(t, recording('mail')[0])
  assert.equal(await shop.pause('mail'), undefined)
  assert.equal(await shop.resume('mail'), undefined)
  assert.equal(await shop.setConcurrency('mail', 2), undefined)
  assert.equal(await shop.upsertSchedule('mail', 'ada', { cron: '0 6 * * *' }), undefined)
})

test('an undefined option of an enqueue counts as left out', async (t) => {
  const [module, seen] = recording('mail')
  const shop = await start(t, module)
  const names =
    'id delayMs at priority limitKey unique debounce throttleMs maxAttempts backoff timeoutMs'
  const options = Object.fromEntries(names.split(' ').map((name) => [name, undefined]))
  await shop.enqueue('mail', 1, options)
  await shop.enqueueMany('mail', [{ payload: 2, ...options }], options)
  await shop.enqueue('mail', 3, { key: 'k', debounce: { delayMs: 100, maxDelayMs: undefined } })
  await shop.advance(1000)
  assert.deepEqual(seen, [1, 2, 3])
})
