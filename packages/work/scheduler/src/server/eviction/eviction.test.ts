import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { jobError } from '../../errors.ts'
import { JobMonitor } from '../../admin/monitor.ts'
import { createHandlers } from '../../admin/handlers.ts'
import { HandledRun, type Run } from '../../client/run.ts'
import { never } from '../../protocol/durable.ts'
import type { SchedulerLimits } from '../scheduler.ts'
import { emptyCheckpoint } from '../../../test/support/core/core.ts'
import { hourMs } from '../../../test/support/server/cluster.ts'
import {
  callOf,
  job,
  HistoryCluster,
  signalOf,
  startOf,
} from '../../../test/support/server/histories.ts'

const busy = { code: 'SETTEE_JOB_BUSY' }
const call = { describe() {} } as never
const large = 'é'.repeat(20_000)

async function start(limits: Partial<SchedulerLimits> = {}) {
  const workflows = await HistoryCluster.start({
    evictAfterMs: 500,
    maxEvicted: 1000,
    rememberedCalls: 100,
    ...limits,
  })
  const { cluster } = workflows
  return {
    workflows,
    cluster,
    rows: cluster.table.rows,
    idle: () => cluster.pass(1000),
    evictedCount: () => workflows.scheduler.state.stubs.size,
    incidents: () => Array.from(workflows.scheduler.eviction.incidents(), ({ kind }) => kind),
    admin: () => createHandlers(workflows.scheduler, new JobMonitor(workflows.scheduler)),
    suspend: async (id: string, entries = ['e'], wakeAt = never) => {
      await workflows.launch(id, `["${id}"]`)
      await workflows.end(id, { entries, wakeAt, summary: `of ${id}` })
    },
  }
}

describe('an idle workflow', () => {
  it('leaves memory, and comes back with every value', async () => {
    const { workflows, suspend, idle } = await start()
    await suspend('a', ['e', large])
    await workflows.signal('a', 'first')
    await workflows.cluster.pass(0)
    await workflows.end('a', { entries: ['f'], wakeAt: never })
    const before = workflows.firingOf('a')
    await idle()
    const { state, eviction, openWork, durables } = workflows.scheduler
    assert.deepEqual([state.firings.size, state.histories!.sizeBytes], [0, 0])
    assert.equal(openWork.count(before.job), 1)
    const [item] = await openWork.page(before.job, { limit: 5 })
    assert.deepEqual([item!.key, item!.summary, item!.wakeAt], ['a', 'of a', never])
    assert.deepEqual(await eviction.peek(job, 'a'), before)
    assert.equal(state.stubs.size, 1, 'reading does not wake it')
    const { rows: _, ...history } = (await durables.find(job, 'a')).history!
    assert.deepEqual({ ...workflows.firingOf('a'), history }, before)
    await workflows.checkRecovery()
  })

  it('wakes without copying its history to the journal, and deduplicates starts and signals', async () => {
    const { workflows, cluster, suspend, idle, evictedCount, rows } = await start({
      rememberedCalls: 1,
    })
    await suspend('a', [large])
    await suspend('b')
    await idle()
    const [part] = rows.keys()
    const { sizeBytes } = cluster.journal.stats()
    assert.equal(await workflows.signal('a', 'pay'), true)
    await cluster.pass(0)
    assert.deepEqual(workflows.attempts.get('a')!.start.history!.entries, [large])
    assert.ok(cluster.journal.stats().sizeBytes - sizeBytes < 500)
    await workflows.end('a', { entries: ['f'], wakeAt: never })
    await idle()
    await idle()
    assert.deepEqual([evictedCount(), rows.size, rows.has(part!)], [2, 3, true])
    assert.equal(await workflows.signal('a', 'pay'), false)
    assert.equal(await workflows.launch('b', '["other"]'), 'different')
  })

  it('starts before a workflow that is launched just as its history has been loaded', async () => {
    const { workflows, cluster, idle } = await start()
    await workflows.launch('a')
    await workflows.end('a', { entries: [large], effects: [startOf('child')], wakeAt: never })
    await idle()
    const partRead = Promise.withResolvers<void>()
    let readCount = 0
    cluster.onTable = (_, when) =>
      when === 'before' && ++readCount > 1 ? partRead.promise : undefined
    await workflows.end('child', { result: 'done' })
    const isLoaded = () => workflows.scheduler.eviction.isLoaded(workflows.firingOf('a'))
    assert.equal(isLoaded(), false)
    partRead.resolve()
    for (let turn = 0; turn < 1000 && !isLoaded(); turn++) await Promise.resolve()
    assert.equal(isLoaded(), true)
    await workflows.launch('b')
    assert.equal(workflows.firingOf('a').runs[0]!.token, workflows.tokenOf('a'))
    assert.ok(workflows.tokenOf('a') < workflows.tokenOf('b'))
  })

  it('keeps a long list of signal ids out of the journal', async () => {
    const { workflows, cluster, idle, evictedCount } = await start()
    await workflows.launch('a')
    await Promise.all(Array.from({ length: 600 }, (_, i) => workflows.signal('a', `s${i}`)))
    await workflows.end('a', { entries: ['e'], wakeAt: never })
    await idle()
    await workflows.checkRecovery()
    assert.equal(evictedCount(), 1)
    const { sizeBytes } = cluster.journal.stats()
    assert.equal(await workflows.signal('a', 's7'), false)
    assert.ok(cluster.journal.stats().sizeBytes - sizeBytes < 500)
    assert.equal(workflows.scheduler.state.sizeBytes, 0)
  })

  it('gets replies and signals that arrive while the table is away', async () => {
    const { workflows, cluster, idle, incidents } = await start()
    await workflows.launch('parent')
    await workflows.end('parent', { effects: [startOf('child')], wakeAt: never })
    await idle()
    cluster.onTable = () => Promise.reject(jobError('SETTEE_JOB_UNREACHABLE', 'it is away'))
    await workflows.append('child', { effects: [signalOf('x', 'parent'), signalOf('x', 'parent')] })
    await workflows.end('child', { result: 'done' })
    await assert.rejects(workflows.signal('parent', 'late'), busy)
    assert.deepEqual(incidents(), ['table'])
    assert.equal(await workflows.launch('other'), 'stored')
    await workflows.checkRecovery()
    cluster.onTable = undefined
    await cluster.pass(1500)
    assert.deepEqual(workflows.signalsOf('parent'), ['x', 'child ended done'])
    assert.deepEqual(incidents(), [])
  })

  it('ends the incident of the table when that is back, although nothing needs it', async () => {
    const { workflows, cluster, suspend, idle, incidents } = await start()
    await suspend('a')
    await idle()
    cluster.onTable = () => Promise.reject(new Error('it is away'))
    await assert.rejects(workflows.scheduler.eviction.peek(job, 'a'), busy)
    await idle()
    assert.deepEqual(incidents(), ['table'])
    cluster.onTable = undefined
    await idle()
    assert.deepEqual(incidents(), [])
  })

  for (const [problem, index] of [
    ['missing', 1],
    ['damaged', 0],
  ] as const) {
    it(`is an incident while its ${index ? 'head' : 'part'} is ${problem}, and heals`, async () => {
      const { workflows, cluster, suspend, idle, rows, incidents } = await start()
      await suspend('a', [large], workflows.scheduler.now + hourMs)
      await suspend('b', ['e'], workflows.scheduler.now + hourMs)
      await idle()
      const [name, row] = [...rows][index]!
      if (problem === 'missing') rows.delete(name)
      else rows.set(name, { ...row, content: 'damaged' })
      workflows.attempts.clear()
      await cluster.jump(hourMs)
      assert.deepEqual([...workflows.attempts.keys(), ...incidents()], ['b', `${problem}Row`])
      await assert.rejects(workflows.signal('a', 'pay'), busy)
      rows.set(name, row)
      await cluster.pass(3000)
      assert.deepEqual(workflows.attempts.get('a')!.start.history!.entries, [large])
      assert.deepEqual(incidents(), [])
    })
  }

  it('can be given up if its row is lost, and only then', async () => {
    const { workflows, suspend, idle, rows, incidents, admin } = await start()
    await suspend('a')
    await suspend('b')
    await idle()
    rows.delete([...rows.keys()][0]!)
    const cancel = async (firing: number) =>
      admin().cancel({ job, firing, dead: false, all: false }, call)
    await assert.rejects(cancel(2), { code: 'SETTEE_JOB_REFUSED' })
    assert.deepEqual(await cancel(1), { count: 1 })
    assert.deepEqual([workflows.scheduler.state.stubs.size, incidents()], [0, []])
    await workflows.checkRecovery()
  })

  it('recognises a repeated start of an ended saga whose row is lost', async () => {
    const { workflows, cluster, idle, rows, evictedCount } = await start()
    const saga = 'saga:pay@1'
    const handler = (run: Run<unknown>): void => {
      const attempt = HandledRun.attemptOf(run)
      const { entries, signals } = attempt.start.sagaHistory!
      const wakeAt = signals.length === 0 ? never : 0
      const added = { from: entries.length, entries: ['e'], seen: signals.length, wakeAt }
      attempt.checkpoint = { ...emptyCheckpoint, ...added }
    }
    await cluster.addWorker('bob', { [saga]: [{}, handler] })
    const enqueue = (input: string) =>
      workflows.scheduler.receipts.enqueue(callOf('a', input, saga))
    await enqueue('["a"]')
    await idle()
    assert.equal(evictedCount(), 1)
    await workflows.scheduler.durables.signal({ job: saga, id: 'a', signalId: 'go', text: 'go' })
    await cluster.pass(0)
    rows.clear()
    await cluster.restart()
    assert.equal(workflows.firingOf('a', saga).phase, 'succeeded')
    assert.deepEqual([await enqueue('["a"]'), await enqueue('["ab"]')], ['duplicate', 'different'])
  })

  it('is loaded back into the journal when eviction is turned off', async () => {
    const { workflows, cluster, suspend, idle, rows } = await start()
    const entries = Array.from({ length: 30 }, (_, i) => i + large)
    await suspend('a', entries)
    await idle()
    Object.assign(workflows.scheduler.limits, { evictAfterMs: 0 })
    await cluster.pass(2500)
    assert.equal(rows.size, 0)
    await workflows.checkRecovery()
    const history = await workflows.scheduler.durables.readHistory(workflows.firingOf('a'))
    assert.deepEqual(history, { payload: '["a"]', entries, signals: [] })
  })

  it('is not evicted with parts that were removed while its row was written', async () => {
    const { workflows, cluster, suspend, idle, evictedCount } = await start()
    await suspend('a', [large])
    await idle()
    await workflows.signal('a', 'pay')
    await cluster.pass(0)
    await workflows.end('a', { entries: ['f'], wakeAt: never })
    const { promise, resolve } = Promise.withResolvers<void>()
    cluster.onTable = (operation) => (operation === 'put' ? promise : undefined)
    await idle()
    Object.assign(workflows.scheduler.limits, { evictAfterMs: 0 })
    await cluster.pass(2000)
    Object.assign(workflows.scheduler.limits, { evictAfterMs: 500 })
    resolve()
    await cluster.pass(2000)
    assert.equal(evictedCount(), 1)
    assert.deepEqual((await workflows.scheduler.eviction.peek(job, 'a'))!.history!.entries, [
      large,
      'f',
    ])
  })
})

describe('eviction', () => {
  it('leaves short work alone', async () => {
    const { workflows, suspend, idle, rows, evictedCount } = await start()
    await suspend('short', ['e'], workflows.scheduler.now + 3000)
    await suspend('a')
    await idle()
    assert.deepEqual([evictedCount(), rows.size], [1, 1])
  })

  it('starts early when memory fills, and names its limit', async () => {
    const limits = { evictAfterMs: hourMs, maxOpen: 16, maxEvicted: 2 }
    const { workflows, suspend, idle, evictedCount } = await start(limits)
    for (const id of 'abcd') await suspend(id)
    await idle()
    assert.equal(evictedCount(), 2)
    for (const id of 'ef') await suspend(id)
    await assert.rejects(workflows.launch('g'), /--job\.max-evicted/)
  })

  it('wakes only some of the due stubs of a job while they wait for a worker, also after an upgrade', async () => {
    const { cluster, workflows, idle, evictedCount } = await start({
      evictionTuning: { maxWokenCount: 20 },
    })
    cluster.formatVersion = 5
    const ids = Array.from({ length: 300 }, (_, i) => `m${i}`)
    await Promise.all(ids.map((id) => cluster.call('mail', { id, delayMs: hourMs })))
    await idle()
    const { state, jobFirings } = workflows.scheduler
    assert.equal(state.blocks.room, undefined)
    cluster.formatVersion = 6
    const mail = state.jobs.get('mail')!
    assert.equal(jobFirings.count(mail).deferred, 300)
    assert.equal((await jobFirings.find(mail, 'm7'))!.id, 8)
    assert.equal((await jobFirings.list(mail, 'deferred', 8, 1))[0]!.key, 'm8')
    await cluster.jump(hourMs)
    assert.deepEqual([workflows.scheduler.state.firings.size, evictedCount()], [20, 280])
    const sent: string[] = []
    await cluster.addWorker('bob', {
      mail: [{}, (run) => void sent.push(run.idempotencyKey.split('/')[1]!)],
    })
    await cluster.pass(10_000)
    assert.deepEqual(sent.toSorted(), ids.toSorted())
  })

  for (const formatVersion of [5, 6]) {
    it(`keeps the pages, receipts and actions of a delayed job true, in format ${formatVersion}`, async () => {
      const { cluster, workflows, admin, rows } = await start()
      cluster.formatVersion = formatVersion
      const at = workflows.scheduler.now + hourMs
      for (const id of 'abcd') await cluster.call('mail', { id, payload: `"${id}"`, at })
      await cluster.pass(1500)
      assert.equal(workflows.scheduler.state.firings.size, 0)
      const { count, items } = await admin().firings({ job: 'mail', limit: 3 }, call)
      assert.deepEqual([count, items.map(({ key }) => key)], [4, ['a', 'b', 'c']])
      assert.equal((await admin().show({ job: 'mail', spanMs: 0 }, call)).openCount, 4)
      const detail = await admin().firing({ job: 'mail', firing: 2 }, call)
      assert.deepEqual([detail.payload, detail.isOpen], ['"b"', true])
      const { receipts, catalog } = workflows.scheduler
      assert.equal(await receipts.enqueue({ ...callOf('a', '"x"', 'mail'), at }), 'different')
      assert.deepEqual(await admin().promote({ job: 'mail', firing: 2 }, call), { count: 1 })
      await assert.rejects(catalog.remove('mail'), { code: 'SETTEE_JOB_CONFLICT' })
      const all = { job: 'mail', dead: false, all: true }
      assert.deepEqual(await admin().cancel(all, call), { count: 4 })
      await catalog.remove('mail')
      await cluster.pass(1500)
      assert.equal(rows.size, 0)
    })
  }

  it('removes the rows of a crash before their command and of a restore, and no others', async () => {
    const { cluster, suspend, idle, rows, evictedCount } = await start()
    await suspend('a', [large])
    await idle()
    await suspend('b')
    cluster.onTable = (operation, when) =>
      operation === 'put' && when === 'after' ? new Promise(() => {}) : undefined
    await idle()
    const [orphan] = [...rows.keys()].slice(2)
    cluster.onTable = undefined
    await cluster.table.put([{ owner: 1, part: 0, writeId: 1, bytes: Buffer.of(1) }])
    await cluster.restart()
    await cluster.pass(2500)
    assert.deepEqual([evictedCount(), rows.size, rows.has(orphan!)], [2, 3, false])
  })
})
