import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as v from 'valibot'
import { createHandlers } from '../../admin/handlers.ts'
import { JobMonitor } from '../../admin/monitor.ts'
import type { Run } from '../../client/run.ts'
import type { JobOptions } from '../../core/options.ts'
import type { KeyMode } from '../../protocol/keys.ts'
import { defineLimit, limitKeyHeader } from '../../protocol/limit.ts'
import type { Call } from '../../protocol/worker-api.ts'
import type { SchedulerLimits } from '../scheduler.ts'
import { contentOf } from '../../../test/support/core/content.ts'
import { hourMs, TestCluster } from '../../../test/support/server/cluster.ts'
import { createMachine } from '../machine.ts'

const busy = { code: 'SETTEE_JOB_BUSY' }
const request = { describe() {} } as never
const stamp = { contentHash: 0, isDerived: false }
const none = { deferred: 0, waiting: 0, running: 0, dead: 0, succeeded: 0, cancelled: 0 }
const idsOf = (count: number, prefix = 'm') => Array.from({ length: count }, (_, i) => prefix + i)

function callOf(id: string, more: Partial<Call> = {}): Call {
  return { job: 'mail', id, payload: `"${id}"`, trace: '', at: 0, delayMs: 0, priority: 0, ...more }
}

/** Memory is under pressure from 40 firings on, and one job may have 160. */
async function start(limits: Partial<SchedulerLimits> = {}) {
  const usual = { evictAfterMs: 60_000, maxEvicted: 100_000, maxOpen: 640, rememberedCalls: 10 }
  const cluster = await TestCluster.start({ ...usual, ...limits })
  const ran: string[] = []
  const job = () => cluster.scheduler.state.jobs.get('mail')!
  return {
    cluster,
    ran,
    job,
    residentCount: () => cluster.scheduler.state.firings.size,
    count: () => cluster.scheduler.jobFirings.count(job()),
    find: (id: string) => cluster.scheduler.jobFirings.find(job(), id),
    admin: () => createHandlers(cluster.scheduler, new JobMonitor(cluster.scheduler)),
    incidents: () => Array.from(cluster.scheduler.eviction.incidents(), ({ kind }) => kind),
    fill: async (ids: readonly string[], more: (id: string) => Partial<Call> = () => ({})) => {
      for (let from = 0; from < ids.length; from += 50) {
        const calls = ids.slice(from, from + 50).map((id) => callOf(id, more(id)))
        await Promise.all(calls.map((call) => cluster.scheduler.enqueue(call)))
        await cluster.pass(0)
      }
      await cluster.pass(500)
    },
    work: (options: JobOptions = {}, handle: (id: string) => unknown = () => {}) => {
      const handler = (run: Run<unknown>): unknown => {
        ran.push(run.idempotencyKey.split('/')[1]!)
        return handle(ran.at(-1)!)
      }
      return cluster.addWorker('ann', { mail: [options, handler as never] })
    },
    until: async (isReached: () => boolean) => {
      for (let i = 0; i < 400 && !isReached(); i++) await cluster.pass(250)
      assert.ok(isReached())
    },
    /** Also compares the state with that from a snapshot. */
    restart: async () => {
      const { state } = cluster.scheduler
      const [writing, reading] = [createMachine(10), createMachine(10)]
      Object.assign(writing.state, state)
      reading.restore(writing.snapshot())
      assert.equal(contentOf(reading.state), contentOf(state))
      await cluster.restart()
    },
    /** The recent ids forget all that are older than ten minutes. */
    forgetIds: async () => {
      for (const id of idsOf(10, 'other')) await cluster.call('other', { id })
      for (let i = 0; i < 12; i++) cluster.clock.advance(60_000)
      await cluster.scheduler.writer.durable()
      await cluster.pass(500)
    },
    callKeyed: (id: string, key: string, mode: KeyMode, at = 0) => {
      const content = { ...callOf(id), cause: 'call', key: id, at } as const
      const { delayMs: _, id: _id, ...fields } = content
      const keying = { key, mode, maxDelayMs: 9 * hourMs }
      return cluster.scheduler.writer.submit('callKeyed', { ...fields, keying })
    },
  }
}

describe('waiting firings', () => {
  const cases: [string, JobOptions, boolean][] = [
    ['of a job that is declared later', {}, false],
    ['of a paused job', {}, true],
    ['of a job with a concurrency limit', { concurrency: 1 }, true],
    ['of a job whose firings queue', { overlap: 'queue' }, true],
    ['of a job that is later declared to queue', { overlap: 'queue' }, false],
  ]
  for (const [name, options, isDeclared] of cases) {
    it(`${name} leave memory and run in their order, before newer ones`, async () => {
      const { cluster, ran, work, fill, until, restart, residentCount, count } = await start()
      if (isDeclared) await work(options)
      if (isDeclared) await cluster.scheduler.catalog.pause('mail')
      const ids = idsOf(900)
      await fill(ids.slice(0, 600))
      assert.ok(residentCount() <= 50, `${residentCount()} are in memory`)
      assert.deepEqual(count(), { ...none, waiting: 600 })
      await restart()
      await cluster.pass(3000)
      if (isDeclared) await cluster.scheduler.catalog.resume('mail', false)
      else await work(options)
      await fill(ids.slice(600))
      assert.ok(residentCount() <= 80, `${residentCount()} are in memory`)
      await until(() => count().succeeded === ids.length)
      assert.deepEqual(ran, ids)
      assert.equal(cluster.scheduler.eviction.blocks.lines.byJob.size, 0)
    })
  }

  it('do not hold up an urgent firing, or another limit key', async () => {
    const { cluster, ran, work, fill, until } = await start()
    const traceOf = (key: string) => JSON.stringify({ [limitKeyHeader]: key })
    const limit = defineLimit('bank', { perKey: 1 })
    await work({ limit }, () => new Promise((done) => cluster.clock.after(200, () => done(0))))
    await fill(idsOf(500), () => ({ trace: traceOf('large') }))
    await fill(idsOf(500, 'keyless'))
    const before = ran.length
    await fill(['urgent'], () => ({ trace: traceOf('large'), priority: 9 }))
    await fill(['small'], () => ({ trace: traceOf('small') }))
    await until(() => ran.includes('urgent') && ran.includes('small'))
    assert.ok(ran.length < before + 20)
  })

  it('that need newer code hold up no others, and run when it comes', async () => {
    const { cluster, fill, until, count, residentCount } = await start()
    const ran: unknown[] = []
    const handler = ({ payload }: Run<unknown>): void => void ran.push(payload)
    await fill(idsOf(400))
    await fill(['old'], () => ({ payload: '1' }))
    await cluster.addWorker('old', { mail: [{}, handler, v.number()] })
    await until(() => ran.length === 1)
    await cluster.pass(10_000)
    const { lastToken } = cluster.scheduler.state.leases
    await cluster.pass(5000)
    assert.equal(cluster.scheduler.state.leases.lastToken, lastToken)
    assert.deepEqual([count().waiting, residentCount() <= 50], [400, true])
    await cluster.addWorker('new', { mail: [{}, handler] })
    await until(() => ran.length === 401)
  })

  it('never touch the table if they start soon', async () => {
    const { cluster, work, fill, ran } = await start({ maxOpen: 500_000 })
    const operations: string[] = []
    cluster.onTable = (operation) => void operations.push(operation)
    await work()
    await fill(idsOf(300))
    assert.deepEqual([ran.length, operations.includes('put')], [300, false])
  })

  it('get backpressure while the table is away, and a refusal at its limit', async () => {
    const { cluster, fill } = await start({ maxEvicted: 40 })
    cluster.onTable = () => Promise.reject(new Error('it is away'))
    await fill(idsOf(160))
    await assert.rejects(cluster.call('mail'), busy)
    cluster.onTable = undefined
    await cluster.pass(1000)
    const full = { code: 'SETTEE_JOB_FULL', message: /--job\.max-evicted/ }
    await assert.rejects(fill(idsOf(1000, 'n')), full)
  })

  it('may be larger than the room of their job, waiting and running', async () => {
    const { cluster, work, until, ran, count } = await start({ maxOpenBytes: 2 ** 17 })
    const payload = JSON.stringify('x'.repeat(2 ** 12))
    const gate = Promise.withResolvers<void>()
    for (const id of idsOf(100)) await cluster.call('mail', { id, payload })
    assert.ok(cluster.scheduler.state.sizeBytes < 2 ** 15)
    for (const id of idsOf(3, 'w')) await cluster.addWorker(id, { mail: [{}, () => gate.promise] })
    await work({}, () => gate.promise)
    await until(() => count().running === 16)
    await cluster.call('mail', { payload })
    gate.resolve()
    await until(() => count().succeeded === 101)
    assert.ok(ran.length > 0)
  })

  it('come back at their times if they are delayed, or wait for their next attempt', async () => {
    const { cluster, work, fill, until, ran, count, residentCount } = await start()
    const { now } = cluster.scheduler
    const startedAt = new Map<string, number>()
    await work({ backoff: { minMs: 40_000 } }, (id) => {
      if (startedAt.has(id)) return
      startedAt.set(id, cluster.scheduler.now)
      throw new Error('not yet')
    })
    const atOf = (id: string) => now + 10_000 + ((Number(id.slice(1)) * 7919) % 16_000)
    await fill(idsOf(300), (id) => ({ at: atOf(id) }))
    assert.deepEqual(count(), { ...none, deferred: 300 })
    assert.ok(residentCount() <= 40)
    await until(() => ran.length === 300)
    for (const [id, at] of startedAt) assert.ok(at >= atOf(id) && at < atOf(id) + 2000, id)
    await cluster.pass(500)
    assert.deepEqual(count(), { ...none, waiting: 300 })
    assert.ok(residentCount() <= 40)
    await until(() => count().succeeded === 300)
  })

  it('are found, listed and recognised after the recent ids have forgotten them', async () => {
    const { cluster, fill, forgetIds, find, job, admin } = await start()
    await fill(idsOf(300))
    await forgetIds()
    const { receipts, jobFirings, state } = cluster.scheduler
    for (const id of ['m0', 'm150']) {
      assert.equal((await find(id))!.payload, `"${id}"`)
      assert.equal(await receipts.enqueue(callOf(id, { stamp })), 'duplicate')
      assert.equal(await receipts.enqueue(callOf(id, { stamp, payload: '1' })), 'different')
    }
    assert.equal(await find('m300'), undefined)
    const keys: string[] = []
    for (let page = await jobFirings.list(job(), 'waiting', 0, 70); page.length > 0;) {
      keys.push(...page.map(({ key }) => key))
      page = await jobFirings.list(job(), 'waiting', page.at(-1)!.id, 70)
    }
    assert.deepEqual(keys, idsOf(300))
    const { count, items } = await admin().firings({ job: 'mail', limit: 2, skip: 200 }, request)
    assert.deepEqual([count, ...items.map(({ key }) => key)], [300, 'm200', 'm201'])
    assert.equal((await admin().timeline!('m150')).length, 1)
    const { id } = (await find('m150'))!
    await jobFirings.recall(job(), id)
    await cluster.pass(2000)
    assert.equal(state.firings.get(id)!.key, 'm150')
  })

  it('are cancelled without a read of the table, which frees their keys', async () => {
    const { cluster, callKeyed, count, find, job, restart, admin } = await start()
    for (const id of idsOf(100)) await callKeyed(id, id, 'unfinished')
    await cluster.pass(500)
    assert.equal(await callKeyed('again', 'm90', 'unfinished'), -91)
    assert.deepEqual(
      await admin().cancel({ job: 'mail', firing: 91, dead: false, all: false }, request),
      { count: 1 },
    )
    cluster.onTable = () => Promise.reject(new Error('it is away'))
    const cancel = (isDeferred: boolean) =>
      cluster.scheduler.writer.submit('cancelWaiting', { job: 'mail', isDeferred })
    assert.deepEqual([await cancel(true), job().keys!.byKey.size, await cancel(false)], [0, 99, 99])
    assert.deepEqual([count(), job().keys!.byKey.size], [{ ...none, cancelled: 100 }, 0])
    cluster.onTable = undefined
    await restart()
    assert.equal((await find('m80'))!.phase, 'cancelled')
    await cluster.scheduler.catalog.remove('mail')
    await cluster.pass(3000)
    assert.equal(cluster.table.rows.size, 0)
  })

  it('keep a payload that is replaced while their row is written', async () => {
    const { cluster, callKeyed, find, residentCount } = await start({ evictAfterMs: 500 })
    const at = cluster.scheduler.now + hourMs
    const written = Promise.withResolvers<void>()
    cluster.onTable = (operation) => (operation === 'put' ? written.promise : undefined)
    await cluster.call('mail', { at })
    await callKeyed('first', 'key', 'debounce', at)
    await cluster.pass(1500)
    await callKeyed('second', 'key', 'debounce', at)
    written.resolve()
    await cluster.pass(2000)
    assert.deepEqual([residentCount(), (await find('first'))!.payload], [0, '"second"'])
  })

  it('are an incident while their row is lost, hold up no others, and can be given up', async () => {
    const { cluster, fill, work, until, count, find, incidents, admin } = await start()
    await fill(idsOf(300))
    await cluster.restart()
    const [block] = cluster.scheduler.state.blocks.byWrite.values()
    const { firstId, write, count: lostCount } = block!
    cluster.table.rows.delete(`${write}/0/${write}`)
    await work()
    await until(() => count().succeeded === 300 - lostCount)
    assert.deepEqual(incidents(), ['missingRow'])
    await assert.rejects(find(`m${firstId - 1}`), busy)
    const cancel = { job: 'mail', firing: firstId, dead: false, all: false }
    assert.deepEqual(await admin().cancel(cancel, request), { count: lostCount })
    assert.deepEqual([incidents(), count().waiting], [[], 0])
  })

  it('are loaded back when eviction is turned off', async () => {
    const { cluster, fill, residentCount } = await start()
    await fill(idsOf(120))
    Object.assign(cluster.scheduler.limits, { evictAfterMs: 0 })
    await cluster.pass(3000)
    assert.deepEqual([residentCount(), cluster.table.rows.size], [120, 0])
  })
})

describe('dead firings', () => {
  const fail = (): never => {
    throw new Error('no such user')
  }

  it('leave memory, keep their incident, and are retried and cancelled', async () => {
    const { cluster, work, fill, until, count, find, admin, restart, residentCount } = await start()
    let isBroken = true
    await work({ maxAttempts: 1 }, () => isBroken && fail())
    await fill(idsOf(400))
    await until(() => count().dead === 400)
    await restart()
    assert.ok(residentCount() <= 50)
    const monitor = new JobMonitor(cluster.scheduler)
    monitor.start()
    assert.match(monitor.incidents()[0]!.message, /^400 firings .* \(.*no such user/)
    monitor.stop()
    const { items, listed } = await admin().firings(
      { job: 'mail', only: 'dead', limit: 400 },
      request,
    )
    assert.equal(items.filter(({ status, isOpen }) => status === 'dead' && isOpen).length, 400)
    isBroken = false
    const [cancelled, retried] = [(await find('m200'))!.id, (await find('m201'))!.id]
    await admin().cancel({ job: 'mail', firing: cancelled, dead: false, all: false }, request)
    await admin().retry({ job: 'mail', firing: retried }, request)
    await until(() => count().succeeded === 1)
    assert.deepEqual(await admin().retry({ job: 'mail', listed }, request), { count: 398 })
    assert.equal(count().dead, 0)
    await until(() => count().succeeded === 399)
    assert.equal((await find('m300'))!.runs[0]!.attempts.length, 2)
  })

  it('have room of their own without a table', async () => {
    const { cluster, work, fill, until, count } = await start({ evictAfterMs: undefined as never })
    await work({ maxAttempts: 1 }, fail)
    for (const prefix of 'abcd') {
      await fill(idsOf(80, prefix))
      await until(() => count().waiting + count().running === 0)
    }
    await assert.rejects(cluster.call('mail'), { code: 'SETTEE_JOB_FULL', message: /320 dead/ })
    await cluster.call('other')
  })
})

describe('ended firings', () => {
  it('are found with their results until their time is over, and are then removed', async () => {
    const { cluster, work, fill, until, count, find, forgetIds, restart, job } = await start()
    await work({}, (id) => `result of ${id}`)
    await fill(idsOf(700))
    await until(() => count().succeeded === 700)
    await restart()
    await forgetIds()
    assert.equal(cluster.scheduler.state.blocks.outcomes.size, 0)
    for (const id of ['m0', 'm699'])
      assert.equal((await find(id))!.runs[0]!.result, `"result of ${id}"`)
    assert.ok(cluster.firingsOf('mail').every(({ runs }) => runs[0]!.result === ''))
    const page = await cluster.scheduler.jobFirings.list(
      job(),
      'succeeded',
      (await find('m689'))!.id,
      50,
    )
    assert.deepEqual(
      page.map(({ key }) => key),
      idsOf(700).slice(690),
    )
    await cluster.jump(72 * hourMs)
    await cluster.pass(3000)
    assert.deepEqual([await find('m699'), count()], [undefined, none])
    assert.equal(cluster.table.rows.size, 0)
  })

  it('make room for newer ones beyond their budget', async () => {
    const { cluster, work, fill, until, find, ran } = await start({ maxEndedBytes: 2 ** 20 })
    await work({}, () => 'x'.repeat(3000))
    await fill(idsOf(700))
    await until(() => ran.length === 700)
    await cluster.pass(1000)
    assert.ok(cluster.scheduler.state.blocks.endedBytes <= 2 ** 20)
    assert.deepEqual([await find('m0'), (await find('m699'))!.phase], [undefined, 'succeeded'])
  })
})
