/** Tests the admin handlers through the API schemas, with a real scheduler and real workers. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import type { Difference } from '@settee/boot'
import { checkValue, writeTrace, type AnyMethod } from '@settee/kit'
import { jobApi } from '../api.ts'
import type { Run } from '../client/run.ts'
import type { SchedulerLimits } from '../server/scheduler.ts'
import { hourMs, TestCluster, startAt } from '../../test/support/server/cluster.ts'
import { sliceLength } from './job-scan.ts'
import { createHandlers } from './handlers.ts'
import type { Handlers } from './queries.ts'
import { incidentDelayMs } from './status.ts'
import { JobMonitor } from './monitor.ts'

type Name = keyof typeof jobApi.methods

const rest = () => {}
const hang = ({ signal }: Run<unknown>) => once(signal, 'abort')

async function open(limits: Partial<SchedulerLimits> = {}, known?: TestCluster) {
  const cluster = known ?? (await TestCluster.start(limits))
  const monitor = new JobMonitor(cluster.scheduler)
  monitor.start()
  const handlers = createHandlers(cluster.scheduler, monitor)
  const changes: Difference[] = []
  async function ask<One extends Name>(name: One, fields: object = {}) {
    const method: AnyMethod = jobApi.methods[name]
    const request = await checkValue(
      method.requestSchema!,
      JSON.parse(JSON.stringify(fields)),
      'request',
    )
    if (request.problem !== undefined) throw new Error(request.problem)
    const answer = await handlers[name](request.value as never, {
      by: 'ada',
      why: '',
      describe: (one) => changes.push(one),
    })
    assert.equal(
      (await checkValue(method.responseSchema!, JSON.parse(JSON.stringify(answer)), 'answer'))
        .problem,
      undefined,
    )
    await cluster.pass(0)
    return answer as Awaited<ReturnType<Handlers[One]>>
  }
  return {
    cluster,
    ask,
    changes,
    handlers,
    undo: () => ask(changes.at(-1)!.undo!.method as Name, changes.at(-1)!.undo!.request),
    incidents: () =>
      monitor
        .incidents()
        .map(({ kind, values }) => `${kind} ${values['jobs'] ?? ''}`.trim())
        .sort(),
    lines: async () =>
      (await ask('list')).items.map(
        ({ job, status, why }) => `${job} ${status}: ${why?.message ?? ''}`,
      ),
  }
}

it('the list shows what is late and why, and a problem that lasts a minute becomes an incident', async () => {
  const { cluster, ask, lines, incidents } = await open()
  await cluster.addWorker('a', {
    narrow: [{ concurrency: 1 }, hang],
    serial: [{ overlap: 'queue' }, hang],
    wide: [{ shards: 9 }, hang],
    zoned: [{ zone: 'east', fixedRateMs: 1000 }, rest],
  })
  for (const job of ['away1', 'away2']) await ask('add', { job, app: 'other', fixedRateMs: '1s' })
  await ask('add', { job: 'gone', app: 'app' })
  for (const job of ['narrow', 'narrow', 'serial', 'serial', 'wide', 'gone', 'typo'])
    await cluster.call(job)
  await cluster.pass(7000)
  assert.deepEqual(await lines(), [
    'typo blocked: the job was enqueued, but no application declares it',
    'away1 late: no worker of application "other" is connected',
    'away2 late: no worker of application "other" is connected',
    'gone late: no worker of application "app" has the handler "gone"',
    'narrow late: the job is at its concurrency limit of 1',
    'serial late: an earlier firing has not ended',
    'zoned late: no worker of application "app" has zone=east',
    'wide running: ',
  ])
  assert.deepEqual(incidents(), [])
  await cluster.pass(incidentDelayMs)
  assert.deepEqual(incidents(), [
    'noHandler gone',
    'noMatch zoned',
    'noWorker away1 (+1)',
    'undeclared typo',
  ])
  await ask('edit', { job: 'zoned', unset: 'zone' })
  await ask('cancel', { job: 'typo', all: true })
  await ask('pause', { job: 'gone' })
  await cluster.addWorker(
    'b',
    { away1: [{ fixedRateMs: 1000 }, rest], away2: [{}, rest] },
    { name: 'other' },
  )
  assert.deepEqual(incidents(), [])
  const { incident } = await ask('show', { job: 'away1' })
  assert.deepEqual(
    [incident?.status, incident?.why?.message],
    ['missed', 'no worker of application "other" was connected'],
  )
})

it("a dead firing has the root cause, and none of a statement's values", async () => {
  const { cluster, ask, lines } = await open()
  const cause = new Error('Failed query: insert into t values ($1)\nparams: 4111', {
    cause: new Error('duplicate key'),
  })
  const pay = () => Promise.reject(new Error('not stored', { cause }))
  await cluster.addWorker('a', { pay: [{ maxAttempts: 1 }, pay] })
  const firing = await cluster.call('pay', { id: 'first' })
  assert.deepEqual(await lines(), ['pay dead: attempt 1 of 1 failed: not stored: duplicate key'])
  assert.doesNotMatch(JSON.stringify(await ask('log', { job: 'pay', firing })), /4111/)
})

it('a dead firing can be found by its keys and retried, and reports when its log is gone', async () => {
  const { cluster, ask, lines, incidents, handlers } = await open()
  let isFrozen = true
  const pay = ({ log }: Run<unknown>) => {
    log('paying')
    if (isFrozen) throw new Error('frozen\n\u001B')
  }
  await cluster.addWorker('a', { pay: [{ maxAttempts: 1 }, pay] })
  const trace = JSON.stringify(writeTrace({ baggage: { 'business-key': 'order 42' } }, 'message'))
  const one = { job: 'pay', firing: await cluster.call('pay', { id: 'first', trace }) }
  assert.deepEqual(await lines(), ['pay dead: attempt 1 of 1 failed: frozen'])
  assert.deepEqual(incidents(), ['dead pay'])
  for (const [key, count] of Object.entries({ first: 1, 'order 42': 1, 'order 4': 0, pay: 2 })) {
    assert.equal((await handlers.timeline(key)).length, count, key)
  }
  isFrozen = false
  await ask('retry', one)
  assert.deepEqual(incidents(), [])
  assert.equal((await ask('firing', one)).status, 'recovered')
  assert.equal((await ask('log', one)).lines[0]?.text, 'paying')
  await assert.rejects(ask('retry', one), /nothing was done/)
  await cluster.restart()
  assert.equal((await (await open({}, cluster)).ask('log', one)).isKept, false)
})

it('the last lines of a dead run survive a restart, and are no part of its reason', async () => {
  const { cluster } = await open()
  const pay = ({ log }: Run<unknown>) => {
    for (let line = 1; line <= 100; line++) log(`account ${line} ${'é'.repeat(200)}`)
    throw new Error('frozen')
  }
  await cluster.addWorker('a', { pay: [{ maxAttempts: 1 }, pay] })
  const one = { job: 'pay', firing: await cluster.call('pay') }
  await cluster.restart()
  const { ask, incidents } = await open({}, cluster)
  const { lines, goneCount, isKept } = await ask('log', one)
  assert.ok(isKept && goneCount > 0)
  assert.equal(goneCount + lines.length, 101)
  assert.match(lines.at(-2)!.text, /^account 100 é/)
  assert.deepEqual(incidents(), ['dead pay'])
  const firing = await ask('firing', one)
  assert.equal(firing.shards[0]!.attempts[0]!.reason, 'frozen')
  assert.doesNotMatch(JSON.stringify([firing, await ask('list')]), /account/)
})

it('an ambiguous cron expression and an unconfirmed extra run are refused, and a known id is reported', async () => {
  const { ask } = await open()
  await assert.rejects(ask('add', { job: 'quotes', app: 'a', cron: '0 0 9 ? * 2-6' }), /MON-FRI/)
  await ask('add', { job: 'quotes', app: 'a', cron: '0 0 9 ? * MON' })
  await assert.rejects(ask('run', { job: 'quotes' }), /add --extra/)
  const request = { job: 'quotes', id: 'once', extra: true }
  const run = async () => (await ask('run', request)).isDuplicate
  assert.deepEqual([await run(), await run()], [undefined, true])
  await assert.rejects(ask('run', { ...request, payload: '1' }), { code: 'SETTEE_ID_CONFLICT' })
})

it('a run is long compared with earlier runs, and a delayed firing can be started early', async () => {
  const { cluster, ask, lines } = await open()
  await cluster.addWorker('a', { sum: [{}, (run) => run.payload && hang(run)] })
  for (let i = 0; i < 3; i++) await ask('run', { job: 'sum' })
  await ask('promote', {
    job: 'sum',
    firing: await cluster.call('sum', { payload: '1', delayMs: hourMs }),
  })
  assert.deepEqual(await lines(), ['sum running: '])
  await cluster.pass(6000)
  assert.deepEqual(await lines(), ['sum long: it usually takes 0 s'])
})

it('edits override the code and can be undone exactly, and no payload is recorded', async () => {
  const { cluster, ask, changes, undo } = await open()
  const job = 'settle'
  await cluster.addWorker('a', { settle: [{ cron: '0 2 * * *' }, rest] })
  const edited = async () =>
    (await ask('show', { job })).options.flatMap(({ name, value, inCode }) =>
      inCode === null ? [] : `${name} ${inCode}>${value}`,
    )
  await ask('edit', { job, payload: '"secret"' })
  assert.equal(changes[0]!.undo, undefined)
  const { times } = await ask('edit', { job, fixedRateMs: '90m', labels: 'disk=ssd' })
  assert.deepEqual([times.length, times[0]], [10, startAt + 1.5 * hourMs])
  assert.deepEqual(await edited(), [
    'cron 0 2 * * *>',
    'fixedRateMs >90m',
    'labels >disk=ssd',
    'payload >"secret"',
  ])
  await undo()
  assert.deepEqual(await edited(), ['payload >"secret"'])
  await ask('reset', { job })
  await ask('edit', { job, priority: '9', backoff: 'minMs=2s,jitter=0', dryRun: true })
  assert.deepEqual(await edited(), [])
  assert.doesNotMatch(JSON.stringify(changes), /secret/)
})

it('invalid requests are refused before they reach the journal', async () => {
  const { ask, undo, lines } = await open()
  await ask('add', { job: 'one', app: 'app', cron: '0 2 * * *' })
  const cases: [Name, object, RegExp][] = [
    ['add', { app: 'app' }, /already exists/],
    ['edit', { job: 'typo' }, /no job "typo"/],
    ['edit', { cron: '61 * * * *' }, /61/],
    ['edit', { unset: 'crom' }, /crom/],
    ['edit', { timeoutMs: 1.5 }, /timeoutMs/],
    ['edit', { ifVersion: 7 }, /reload it/],
    ['run', { job: 'typo' }, /no job "typo"/],
    ['cancel', {}, /or else with --all/],
    ['cancel', { firing: 0 }, /firing/],
    ['retry', { firing: 1e300 }, /firing/],
    ['promote', { firing: 7 }, /no longer stored/],
    ['replay', { from: '2999-01-01T00:00Z' }, /and now/],
  ]
  for (const [name, fields, message] of cases)
    await assert.rejects(ask(name, { job: 'one', ...fields }), message)
  await ask('remove', { job: 'one' })
  await undo()
  assert.deepEqual(await lines(), ['one idle: '])
})

it('a missing calendar and a clock that was set back raise incidents, and their remedies work', async () => {
  const { cluster, ask, incidents } = await open()
  const job = 'tick'
  await cluster.addWorker('a', {
    tick: [{ cron: '0 * * * *', calendar: 'bank', catchUp: 'last' }, rest],
  })
  assert.deepEqual(incidents(), ['unplanned tick'])
  await ask('setCalendar', { calendar: 'bank', values: { except: 'sat,sun' } })
  await cluster.jump(200 * hourMs)
  const [missed] = (await ask('firings', { job, only: 'missed' })).items
  assert.deepEqual([missed?.count, missed?.isCapped], [100, true])
  await cluster.jump(-190.5 * hourMs)
  assert.deepEqual(incidents(), ['ahead tick'])
  const { count, missedCount } = await ask('replay', { job, from: '3h', dryRun: true })
  assert.deepEqual([count, missedCount, incidents().length], [1, 2, 1])
  await ask('replay', { job, from: 'now' })
  assert.deepEqual(incidents(), [])
})

it('limits, a refused declaration and a full journal raise incidents', async () => {
  const { cluster, incidents } = await open({ maxJobs: 1, maxOpen: 4 })
  await cluster.addWorker('a', { one: [{}, hang] })
  await cluster.addWorker('b', { one: [{}, rest] }, { name: 'other' })
  await cluster.call('one')
  cluster.journal.setFull(true)
  await assert.rejects(cluster.scheduler.catalog.pause('one'))
  assert.deepEqual(incidents(), ['crowded one', 'full', 'journal', 'refused'])
})

it('with more jobs and firings than one slice, jobs with problems are still listed first', async () => {
  const { cluster, ask } = await open()
  const { scheduler } = cluster
  const ids = Array.from({ length: sliceLength }, (_, i) => `j${i}`)
  const call = { job: 'y', payload: '', trace: '', at: 0, delayMs: hourMs, priority: 0 }
  await Promise.all(ids.map((id) => scheduler.catalog.edit(id, { app: 'app' })))
  await Promise.all(ids.map((id) => scheduler.enqueue({ ...call, id })))
  await cluster.addWorker('a', {
    y: [{ maxAttempts: 1 }, () => assert.fail()],
    z: [{}, ({ attempt }) => assert.equal(attempt, 2)],
  })
  const firing = await cluster.call('y')
  await cluster.call('z')
  await cluster.pass(5000)
  const { count, items } = await ask('list', { limit: 3 })
  assert.deepEqual([count, ...items.map(({ job }) => job)], [sliceLength + 2, 'y', 'z', 'j0'])
  assert.equal((await ask('firings', { job: 'y' })).items[0]?.id, firing)
  assert.equal((await ask('list', { match: 'j199' })).count, 11)
})

const hourly = { cron: '0 * * * *', catchUp: 'last' } as const
for (const [options, request, fired, dropped] of [
  [{ ...hourly, catchUp: 'all' }, {}, [1, 2, 3], []],
  [{ ...hourly, catchUp: 'all' }, { drop: true }, [], [1, 2, 3]],
  [{ ...hourly, catchUp: 'all', catchUpWindowMs: 2 * hourMs }, {}, [2, 3], [1]],
  [hourly, {}, [], [1, 2, 3]],
  [hourly, { catchUp: true }, [3], [1, 2]],
  [{ fixedDelayMs: hourMs }, {}, [], [1]],
  [{ fixedDelayMs: hourMs }, { catchUp: true }, [1], []],
  [{ at: '2027-01-04T02:00Z' }, {}, [2], []],
  [{ at: '2027-01-04T02:00Z' }, { drop: true }, [], [2]],
] as const) {
  it(`a resume reports which times fire and which do not: ${JSON.stringify([options, request])}`, async () => {
    const { cluster, ask, changes } = await open()
    const job = 'pay'
    const atOf = (hour: number) => startAt + hour * hourMs
    const timeRangeOf = (hours: readonly number[]) =>
      hours.length === 0
        ? null
        : { from: atOf(hours[0]!), to: atOf(hours.at(-1)!), count: hours.length, isCapped: false }
    await ask('add', { job, app: 'app', handler: 'any', ...options })
    await cluster.jump(1.5 * hourMs)
    await ask('pause', { job })
    await cluster.addWorker('a', { any: [{}, rest] })
    await cluster.jump(2 * hourMs)
    assert.deepEqual((await ask('show', { job })).owed, timeRangeOf([...dropped, ...fired]))
    assert.deepEqual(await ask('resume', { job, ...request }), {
      job,
      wasPaused: true,
      dropped: timeRangeOf(dropped),
      caughtUp: timeRangeOf(fired),
    })
    assert.match(
      String(changes.at(-1)!.after),
      dropped[0] ? new RegExp(`dropped .*T0${dropped.at(-1)}:00:00.000Z$`) : /^active$/,
    )
    await cluster.pass(1000)
    const done = cluster.firingsOf(job).filter(({ phase }) => phase === 'succeeded')
    assert.deepEqual(
      done.map(({ scheduledAt }) => scheduledAt),
      fired.map(atOf),
    )
    assert.equal((await ask('resume', { job })).wasPaused, false)
  })
}

it('times that cannot be computed are not dropped, and large counts are capped', async () => {
  const { cluster, ask } = await open()
  const job = 'pay'
  await ask('add', { job, app: 'app', ...hourly, calendar: 'bank', paused: true })
  await cluster.jump(200 * hourMs)
  await assert.rejects(ask('resume', { job }), /calendar "bank" does not exist/)
  await assert.rejects(ask('resume', { job, drop: true, catchUp: true }), /cannot be combined/)
  await ask('setCalendar', { calendar: 'bank', values: { except: 'sun' } })
  assert.partialDeepStrictEqual((await ask('resume', { job })).dropped, {
    to: startAt + 200 * hourMs,
    count: 100,
    isCapped: true,
  })
})

it('a manual run reports when it is queued behind a failure or a pause', async () => {
  const { cluster, ask } = await open()
  const job = 'pay'
  await cluster.addWorker('a', {
    pay: [{ overlap: 'queue' }, ({ payload }) => assert.ok(!payload, 'frozen')],
  })
  const firing = await cluster.call(job, { payload: '1' })
  assert.match((await ask('run', { job })).why!.message, /firing 1, .* frozen/)
  await ask('pause', { job })
  assert.equal((await ask('run', { job })).why?.kind, 'overlapPaused')
  await ask('cancel', { job, firing })
  await cluster.pass(1000)
  assert.deepEqual(
    cluster.firingsOf(job).map(({ phase }) => phase),
    ['cancelled', 'succeeded', 'succeeded'],
  )
  assert.equal((await ask('run', { job })).why, null)
})

it('a payload that its worker cannot parse is refused immediately', async () => {
  const { cluster, ask } = await open()
  await cluster.addWorker('a', { pay: [{}, rest] })
  for (const name of ['run', 'edit'] as const)
    await assert.rejects(ask(name, { job: 'pay', payload: '{id:1}' }), /not valid JSON/)
  await ask('add', { job: 'java', app: 'app', payload: 'any text' })
})

it('the jobs of sagas and workflows are not listed, and cannot be run, cancelled or edited freely', async () => {
  const { cluster, ask } = await open()
  for (const kind of ['saga', 'workflow']) {
    const job = `${kind}:order@1`
    await cluster.addWorker(kind, { [job]: [{}, hang] })
    await cluster.call(job)
    const refusal = { message: new RegExp(`is a ${kind}\\b`) }
    await assert.rejects(ask('run', { job }), refusal)
    await assert.rejects(ask('cancel', { job, all: true }), refusal)
    await assert.rejects(ask('edit', { job, maxAttempts: 1 }), refusal)
  }
  assert.doesNotMatch(JSON.stringify(await ask('list')), /order@1/)
})
