/** Tests how the handler of a job steers its attempts, and how it takes batches. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { suite, test } from 'node:test'
import * as v from 'valibot'
import { minuteMs, quiet, range, recording, start, untilAborted } from '../test/support/jobs.ts'
import { createApp, defineErrors, fromContext, job, jobs, refuse, retryAfter } from './index.ts'
import { schedule, wrapHandlers } from './index.ts'

suite('handlers', () => {
  test('refuse and final errors end the attempts, and retryAfter sets the pause', async (t) => {
    const mailError = defineErrors({ MAIL_UNKNOWN: { retryable: false, summary: 'No such user.' } })
    const errors = {
      refused: refuse('no'),
      final: mailError('MAIL_UNKNOWN', 'no'),
      paused: retryAfter(minuteMs, new Error('429')),
    }
    const [module, seen] = recording('mail', {}, ({ payload, attempt }) => {
      if (attempt === 1) throw errors[payload]
    })
    const shop = await start(t, module)
    await shop.enqueueMany(
      'mail',
      Object.keys(errors).map((id) => ({ id, payload: id })),
    )
    await shop.advance(minuteMs - 1000)
    assert.equal(seen.length, 3)
    assert.partialDeepStrictEqual(await shop.status('mail', 'paused'), {
      status: 'waiting',
      attempts: 1,
    })
    assert.match((await shop.status('mail', 'paused')).error, /429/)
    await shop.advance(2000)
    assert.partialDeepStrictEqual(await shop.counts('mail'), { dead: 2, succeeded: 1 })
  })

  test('an enqueue overrides the attempts, and onFailure is called once after the last', async (t) => {
    const [attempts, failures]: unknown[][] = [[], []]
    const onFailure = (run, error) => void failures.push([run.id, run.payload, error.message])
    const [module] = recording(
      'pay',
      { onFailure, next: ['after'] },
      ({ attempt, isLastAttempt }) => {
        attempts.push([attempt, isLastAttempt])
        throw new Error('declined')
      },
    )
    const shop = await start(t, module)
    await shop.enqueue('pay', 7, { id: 'p', maxAttempts: 2, backoff: { minMs: 10, maxMs: 10 } })
    await shop.advance(500)
    assert.deepEqual(attempts, [
      [1, false],
      [2, true],
    ])
    assert.deepEqual(failures, [['p', 7, 'declined']])
    assert.equal(await shop.statusOf('pay', 'p'), 'dead')
    assert.equal((await shop.counts('after')).waiting, 0)
  })

  test('onFailure is called when the last attempt has timed out, and is retried itself', async (t) => {
    const failures: string[] = []
    const onFailure = fromContext(
      () => (_run, error) => assert.ok(failures.push(error.message) > 1),
    )
    const [module] = recording('slow', { onFailure }, untilAborted)
    const shop = await start(t, module)
    await shop.enqueue('slow', 1, { maxAttempts: 1, timeoutMs: 1000 })
    await shop.advance(5000)
    assert.equal(failures.length, 2)
    assert.match(failures[1], /time/)
  })

  test('a payload that only newer code understands waits for it, with an incident', async (t) => {
    const booked: string[] = []
    const release = (...kinds) =>
      schedule(
        job('book', { schema: v.picklist(kinds) }),
        { maxAttempts: 1 },
        ({ payload }) => void booked.push(payload),
      )
    const shop = await start(t, release('card'))
    await shop.enqueueMany(
      'book',
      ['wallet', 'card'].map((id) => ({ id, payload: id })),
    )
    await shop.advance(2 * minuteMs)
    assert.deepEqual(booked, ['card'])
    assert.partialDeepStrictEqual(await shop.status('book', 'wallet'), {
      status: 'waiting',
      attempts: 0,
    })
    assert.deepEqual(
      shop.readIncidents().map(({ kind }) => kind),
      ['newerCode'],
    )
    await shop.add(createApp({ name: 'shop' }).use(release('card', 'wallet')), quiet)
    await shop.enqueueMany(
      'book',
      range(20).map(() => ({ payload: 'wallet' })),
    )
    await shop.advance(3000)
    assert.equal(booked.length, 22)
    assert.deepEqual(shop.readIncidents(), [])
  })

  for (const [how, handler] of Object.entries({
    obeys: untilAborted,
    ignores: () => new Promise(() => {}),
  })) {
    test(`a clean shutdown uses no attempt of a handler that ${how} its signal, unless there is only one`, async (t) => {
      const shop = await start(t)
      await shop.enqueueMany(
        'long',
        [1, 2].map((maxAttempts) => ({ id: `max${maxAttempts}`, maxAttempts })),
      )
      for (const _ of range(3)) {
        const worker = await shop.add(
          createApp({ name: 'worker' }).use(schedule('long', {}, handler)),
          quiet,
        )
        await shop.advance(1000)
        await Promise.all([worker.stop(), shop.advance(25_000)])
      }
      assert.partialDeepStrictEqual(await shop.status('long', 'max2'), {
        status: 'waiting',
        attempts: 0,
      })
      assert.equal(await shop.statusOf('long', 'max1'), 'dead')
    })
  }
})

suite('batches', () => {
  test('a handler takes full batches and a last partial one, with an outcome for each run', async (t) => {
    const sizes: number[] = []
    const index = job<number, number>('index')
    const outcomeOf = async ({ payload }) => {
      if (payload === 1) throw refuse('bad')
      return payload === 0 ? refuse('bad') : -payload
    }
    const shop = await start(
      t,
      schedule(index, { batch: { size: 400, maxWaitMs: 5000 } }, (runs) => {
        sizes.push(runs.length)
        return sizes.length === 1
          ? Promise.allSettled(runs.map(outcomeOf))
          : runs.map(({ payload }) => -payload)
      }),
    )
    await shop.enqueueMany(
      index,
      range(1000).map((payload) => ({ payload, id: `i${payload}` })),
    )
    await shop.advance(7000)
    assert.deepEqual(sizes, [400, 400, 200])
    assert.partialDeepStrictEqual(await shop.counts(index), { dead: 2, waiting: 0, running: 0 })
    assert.deepEqual(
      await Promise.all(['i2', 'i999'].map((id) => shop.result(index, id))),
      [-2, -999],
    )
  })

  test('one run that fails its batches takes no other along, and a wrong number of outcomes is final', async (t) => {
    const options = { batch: { size: 10 }, maxAttempts: 3 }
    const shop = await start(
      t,
      schedule<number>('poison', options as never, (runs) =>
        assert.ok(runs.every(({ payload }) => payload !== 3)),
      ),
      schedule('rows', options, () => ['one row']),
    )
    for (const name of ['poison', 'rows'])
      await shop.enqueueMany(
        name,
        range(10).map((payload) => ({ payload })),
      )
    await shop.advance(10_000)
    assert.partialDeepStrictEqual(await shop.counts('poison'), { dead: 1, succeeded: 9 })
    const [dead] = (await shop.list('rows', { status: 'dead' })).items
    assert.match(`${dead.attempts} ${dead.error}`, /^1 .*1 outcomes for 10 runs/)
  })

  test('each run has its own context and derived ids, and the batch has none', async (t) => {
    const tenant = new AsyncLocalStorage<string>()
    const seenTenants = new Set()
    const [mail, mails] = recording('mail')
    const handler = fromContext((ctx) => async (runs) => {
      const { enqueue } = jobs(ctx)
      seenTenants.add(`batch ${String(tenant.getStore())}`)
      await assert.rejects(enqueue('mail', 'doubled'), /write run\.within/)
      for (const { within, payload } of runs) {
        seenTenants.add(`${payload} ${within(() => tenant.getStore())}`)
        await within(() => enqueue('mail', payload))
      }
      return runs.map(({ attempt, payload }) =>
        payload === 'b' && attempt === 1 ? new Error('again') : 0,
      )
    })
    const shop = await start(
      t,
      schedule('notify', { batch: { size: 2 } }, handler),
      mail,
      wrapHandlers(({ payload }, next) => tenant.run(payload, next)),
    )
    await shop.enqueueMany('notify', [{ payload: 'a' }, { payload: 'b' }])
    await shop.advance(5000)
    assert.deepEqual(mails, ['a', 'b'])
    assert.deepEqual(seenTenants, new Set(['batch undefined', 'a a', 'b b']))
    assert.equal((await shop.counts('notify')).succeeded, 2)
  })

  test('a limit below the size of a batch is refused', () => {
    for (const options of [{ concurrency: 1 }, { group: 'g' }, { overlap: 'queue' }])
      assert.throws(
        () => schedule('a', { ...options, batch: { size: 5 } }, () => {}),
        /no batch could fill/,
      )
  })
})
