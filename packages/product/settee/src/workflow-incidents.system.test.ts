/** Tests that failures, stuck runs and left-out times reach operators, and how they end. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { ReportView } from '@settee/durable/internal/api'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import { createApp, defineSaga, defineWorkflow, orchestrate, refuse, sagas } from './index.ts'

type Test = Awaited<ReturnType<typeof openWorkflows>>

const hourMs = 3_600_000
const once = { maxAttempts: 1 }
const quiet = ['--log.level=error']

async function listReports({ ask }: Test, noun = 'workflow'): Promise<string[]> {
  const groups = await ask<ReportView[]>(`${noun} reports`)
  return groups.map(({ kind, count, ids }) => `${kind} ${count} ${ids.toSorted().join()}`)
}

function charge(id: string): never {
  throw id === 'declined' ? refuse('no money') : new Error(`no answer for ${id}`)
}

it('failures with one cause are one incident, until each is retried or dismissed', async () => {
  let isDown = true
  const pay = defineWorkflow('pay', (flow, id: string) =>
    flow.step('charge', () => isDown && charge(id), once),
  )
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['a', 'b', 'c', 'd', 'declined']) {
    await test.start(pay, id, { id })
    await test.advance(500)
  }
  assert.deepEqual(await listReports(test), ['failed 4 a,b,c,d'])
  assert.match((await test.incidents()).join('\n'), /^failed: .*"a" \(\+3\).*no answer for a.*$/)
  assert.deepEqual(Object.keys(await test.status(pay, 'a')), ['status', 'reason'])
  assert.match(await test.workflow('definitions'), / failed=5$/)

  await test.workflow('erase pay a')
  assert.doesNotMatch(await test.workflow('reports'), /no answer for a/)
  await test.workflow('retry pay b --step charge')
  assert.deepEqual(await listReports(test), ['failed 4 a,b,c,d'])
  isDown = false
  await test.workflow('retry pay b --step charge')
  assert.equal((await test.show('pay c')).isReported, true)
  await test.workflow('dismiss pay c')
  assert.deepEqual(await listReports(test), ['failed 2 a,d'])
  await assert.rejects(test.workflow('dismiss-reports pay@1'), /without a version/)
  assert.equal(await test.workflow('dismiss-reports pay'), 'Dismissed 2 reports.')
  assert.deepEqual(await test.incidents(), [])
})

it('an ignored error is reported after a success, after continueAsNew, and while running', async () => {
  const ship = defineWorkflow('ship', async (flow, mode: string): Promise<void> => {
    if (mode === 'next') return
    void flow.step('charge', () => charge(mode), once)
    await flow.sleep(mode === 'runs' ? 9 * hourMs : 1000)
    if (mode === 'continues') await flow.continueAsNew('next')
  })
  await using test = await openWorkflows(orchestrate(ship))
  for (const id of ['ends', 'continues', 'runs']) await test.start(ship, id, { id })
  await test.advance(3000)
  assert.deepEqual(await listReports(test), ['unreadError 2 continues,ends'])
  const { status, problem } = await test.status(ship, 'ends')
  assert.deepEqual([status, problem], ['succeeded', (await test.show('ship ends')).why])
  await test.workflow('dismiss-reports ship')
  await test.jump(2 * hourMs)
  assert.match((await test.incidents()).join(), /^unnoticed: .*"runs"/)
  await test.workflow('dismiss ship runs')
  assert.deepEqual(await test.incidents(), [])
})

it('a saga with an unknown outcome is reported although it was compensated', async () => {
  const pay = defineSaga<string>('pay').step('charge', {
    run: ({ input }) => charge(input),
    compensate() {},
    ...once,
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['a', 'b', 'declined']) await sagas(test.app.context).start(pay, id, { id })
  await test.advance(1000)
  assert.deepEqual(await listReports(test, 'saga'), ['failed 2 a,b'])
  await test.ask('saga dismiss pay a')
  assert.match((await test.incidents()).join(), /^failed: saga "pay" with id "b" has failed/)
  assert.deepEqual(await test.ask('saga dismiss-reports pay --id b'), { count: 1 })
  assert.deepEqual(await test.incidents(), [])
})

it('stuck workflows back off, and resume when new code starts beside the old', async () => {
  let runCount = 0
  const faulty = defineWorkflow('pay', async (_flow, id: string) => {
    if (id === 'a') runCount++
    throw id === 'a' ? new TypeError('a bug') : new RangeError('another bug')
  })
  await using test = await openWorkflows(orchestrate(faulty))
  const ids = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const id of ids) await test.start(faulty, id, { id })
  await test.advance(120_000)
  assert.ok(runCount > 3 && runCount < 12, `${runCount} runs`)
  assert.equal((await test.incidents()).length, 2)
  const fixed = defineWorkflow('pay', async () => {})
  await test.add(createApp({ name: 'bank' }).use(orchestrate(fixed)), quiet)
  await test.advance(2000)
  for (const id of ids) assert.equal((await test.status(fixed, id)).status, 'succeeded')
})

/** Opens an hourly schedule one minute before `first`. */
async function openSchedule(durationMs: number, options: object) {
  const events: string[] = []
  const closing = defineWorkflow('closing', async (flow, at: Date) => {
    const hour = (at.getTime() - first) / hourMs
    await flow.step('begin', () => events.push(`begin ${hour}`))
    await flow.sleep(durationMs)
    await flow.step('end', () => events.push(`end ${hour}`))
  })
  const test = await openWorkflows()
  const first = (Math.ceil(test.clock.now() / hourMs) + 1) * hourMs
  await test.jump(first - 60_000 - test.clock.now())
  const schedule = { cron: '0 * * * *', input: (at: Date) => at, ...options }
  await test.add(createApp({ name: 'books' }).use(orchestrate(closing, { schedule })), quiet)
  await test.advance(3000)
  const idOf = (hour: number) => `scheduled-${new Date(first + hour * hourMs).toISOString()}`
  return { ...test, events, idOf }
}

it('owed times run one after the other, and those beyond the window are reported', async () => {
  await using test = await openSchedule(35_000, { catchUp: 'all', catchUpWindowMs: 3 * hourMs })
  await test.ask('job pause workflow-schedule:closing')
  await test.jump(4.5 * hourMs)
  await test.ask('job resume workflow-schedule:closing --catch-up')
  await test.advance(115_000)
  assert.equal(test.events.join(), 'begin 2,end 2,begin 3,end 3,begin 4,end 4')
  assert.deepEqual(await listReports(test), [`missedTime 2 ${test.idOf(0)}`])
})

for (const catchUp of ['last', 'all', 'none'])
  it(`a punctual time that overlaps is skipped, with catchUp ${catchUp}`, async () => {
    await using test = await openSchedule(1.5 * hourMs, { catchUp })
    await test.jump(58_000)
    await test.jump(hourMs)
    assert.deepEqual(test.events, ['begin 0'])
    assert.deepEqual(
      await listReports(test),
      catchUp === 'none' ? [] : [`missedTime 1 ${test.idOf(1)}`],
    )
  })

it('a scheduled start that keeps failing is an incident until it succeeds', async () => {
  let isBroken = true
  await using test = await openSchedule(1, { input: (at: Date) => (isBroken ? charge('x') : at) })
  await test.jump(58_000)
  await test.advance(20_000)
  assert.match((await test.incidents()).join(), /^missedTime: .*no answer for x/)
  isBroken = false
  await test.advance(25_000)
  assert.deepEqual([test.events, await test.incidents()], [['begin 0', 'end 0'], []])
})
