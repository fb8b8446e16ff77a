/** Tests the admin API with three real schedulers as partitions. Their calls are copied as JSON. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import type { Difference } from '@settee/boot'
import { checkValue, openAccess, type AnyMethod } from '@settee/kit/internal'
import { TestCluster } from '../../../test/support/server/cluster.ts'
import { jobApi } from '../../api.ts'
import { cli } from '../../cli.ts'
import type { Run } from '../../client/run.ts'
import { partitionOfFiring } from '../../core/partitions/state.ts'
import { jobError } from '../../errors.ts'
import { Partition } from '../../partitions/partition.ts'
import type { CallPartition } from '../../partitions/services.ts'
import { adminService } from '../../server/partition-peers.ts'
import { shareIncidents } from '../../server/shared-incidents.ts'
import { incidentCombiners, JobMonitor } from '../monitor.ts'
import { createAdmin } from '../routing.ts'
import type { ResponseOf } from './service.ts'

type Name = keyof typeof jobApi.methods

const copy = <Value>(value: Value): Value => JSON.parse(JSON.stringify(value ?? null)) as Value
const hang = ({ signal }: Run<unknown>) => once(signal, 'abort')
const job = 'pay'

async function open(...declaration: Parameters<TestCluster['addWorker']>[1][string]) {
  // The first import takes real time, while the tests count the turns of a manual clock.
  await import('./index.ts')
  let partitions: Partition[] = []
  const clusters = await Promise.all(
    [0, 1, 2].map((i) =>
      TestCluster.start({}, 0, { index: i, findPeers: () => partitions[i]?.peers }),
    ),
  )
  const away = new Set<number>()
  const call = (async (index: number, name: 'leave', request: never) => {
    if (away.has(index)) throw jobError('SETTEE_JOB_BUSY', `partition ${index} has no leader`)
    return copy(await partitions[index]!.services[name](copy(request)))
  }) as CallPartition
  const nodes = clusters.map(({ scheduler }) => {
    const monitor = new JobMonitor(scheduler)
    monitor.start()
    const admin = createAdmin(scheduler, monitor)
    scheduler.services.set(adminService, (request) => admin.serve(request))
    const listOwn = () => [...monitor.incidents()]
    return { admin, incidents: shareIncidents(scheduler, 'job', listOwn, incidentCombiners) }
  })
  partitions = clusters.map(
    ({ scheduler }, index) => new Partition({ index, scheduler, access: openAccess, call }),
  )
  const pass = (ms: number) => Promise.all(clusters.map((one) => one.pass(ms)))
  partitions[0]!.manager!.wantedCount = clusters.length
  await pass(500)
  const workers = []
  for (const one of clusters) workers.push(await one.addWorker('a', { [job]: declaration }))
  await pass(500)
  const changes: Difference[] = []
  const { handlers } = nodes[0]!.admin
  async function ask<One extends Name>(name: One, fields: object = {}): Promise<ResponseOf<One>> {
    const method: AnyMethod = jobApi.methods[name]
    const request = await checkValue(method.requestSchema!, fields, 'request')
    if (request.problem !== undefined) throw new Error(request.problem)
    const apiCall = { by: 'ada', why: '', describe: (one: Difference) => void changes.push(one) }
    const answer = Promise.resolve(handlers[name](request.value as never, apiCall))
    const progress = { isDone: false }
    void Promise.allSettled([answer]).then(() => (progress.isDone = true))
    await pass(0)
    while (!progress.isDone) await pass(250)
    const checked = await checkValue(method.responseSchema!, copy(await answer), 'answer')
    assert.equal(checked.problem, undefined)
    return (await answer) as ResponseOf<One>
  }
  /** Returns the next unused id that belongs to the partition. */
  let lastId = 0
  async function idIn(partition: number): Promise<string> {
    const peers = clusters[0]!.scheduler.peers!
    while (peers.listOwners(job, `id-${++lastId}`)[0] !== partition) continue
    return `id-${lastId}`
  }
  const runIn = async (partition: number, payload = '') =>
    (await ask('run', { job, payload, id: await idIn(partition) })).firing
  const { incidents } = nodes[0]!
  return { clusters, workers, away, pass, ask, idIn, runIn, changes, handlers, incidents }
}

it('lists, counts, logs and the incident of a job cover all partitions', async () => {
  const { ask, runIn, idIn, pass, incidents, handlers, changes, clusters } = await open(
    { maxAttempts: 1 },
    (run) => {
      run.log(`got ${String(run.payload)}`)
      if (run.payload === 1) throw new Error('no funds')
      return run.payload === 2 ? hang(run) : undefined
    },
  )
  const [done, running] = [await runIn(0, '0'), await runIn(0, '2')]
  await pass(250)
  const [dead, other] = [await runIn(1, '1'), await runIn(1, '2')]
  await pass(250)
  const id = await idIn(2)
  const { firing: newest } = await ask('run', { job, id, payload: '1' })
  assert.deepEqual([done, running, dead, other, newest].map(partitionOfFiring), [0, 0, 1, 1, 2])
  assert.equal(changes.at(-1)!.after, `#${newest}`)
  assert.equal((await ask('run', { job, id, payload: '1' })).isDuplicate, true)
  await pass(2000)

  const list = await ask('list')
  const [view] = list.items
  assert.deepEqual(
    [list.count, list.counts.map(({ status, count }) => `${status} ${count}`)],
    [1, ['dead 1']],
  )
  assert.deepEqual(
    [view!.status, view!.firing, view!.openCount, view!.deadCount],
    ['dead', dead, 4, 2],
  )
  assert.match(view!.why!.message, /no funds/)
  assert.equal((await ask('list', { only: 'dead' })).items.length, 1)
  const filtered = await ask('list', { only: 'running' })
  assert.deepEqual([filtered.count, filtered.items], [0, []])
  assert.equal((await ask('show', { job })).deadCount, 2)
  const firings = await ask('firings', { job })
  assert.deepEqual(
    firings.items.map((one) => one.id),
    [dead, newest, running, other, done],
  )
  assert.deepEqual(firings.counts, { dead: 2, running: 2, succeeded: 1 })
  assert.equal((await ask('firings', { job, limit: 1 })).count, 5)
  assert.equal((await ask('firing', { job, firing: other })).payload, '2')
  for (const firing of [other + 99, 9e12])
    await assert.rejects(ask('firing', { job, firing }), { code: 'SETTEE_JOB_NOT_FOUND' })
  assert.equal((await ask('log', { job })).firing, newest)
  assert.equal((await ask('log', { job, firing: dead })).lines[0]!.text, 'got 1')
  const workers = await ask('workers')
  assert.deepEqual([workers.count, workers.items[0]!.runCount], [1, 2])
  assert.deepEqual(
    (await handlers.timeline!(id)).map(({ subject }) => subject),
    [`pay #${newest}`],
  )
  assert.deepEqual((await handlers.timeline!(job)).at(-1)!.values, { count: 4 })
  assert.deepEqual(
    incidents().map(({ message }) => message.split(' (')[0]),
    ['2 firings of job "pay" failed permanently'],
  )

  assert.deepEqual(await ask('retry', { job, firing: dead }), { count: 1 })
  assert.deepEqual(await ask('retry', { job }), { count: 2 })
  assert.deepEqual(await ask('cancel', { job, dead: true }), { count: 2 })
  assert.equal(changes.at(-1)!.message, 'cancelled 2 firings of job "pay"')
  await assert.rejects(ask('cancel', { job }), { code: 'SETTEE_JOB_BAD_OPTION' })
  const delayed = await clusters[2]!.call(job, { id: await idIn(2), delayMs: 3_600_000 })
  await ask('promote', { job, firing: delayed })
  assert.equal((await ask('firing', { job, firing: delayed })).status, 'succeeded')
  await pass(2000)
  assert.deepEqual(incidents(), [])
})

it('a partition that is away is named, and never looks empty', async () => {
  const { ask, runIn, pass, away, incidents, handlers, clusters } = await open(
    { maxAttempts: 1 },
    () => Promise.reject(new Error('no funds')),
  )
  const [, lost] = [await runIn(1), await runIn(2)]
  await pass(2000)
  away.add(2)
  await pass(2000)
  for (const name of ['list', 'show', 'firings', 'workers'] as const)
    assert.deepEqual((await ask(name, { job })).missingPartitions, [2], name)
  assert.equal((await handlers.timeline!('an-id')).at(-1)!.kind, 'untold')
  assert.equal(incidents()[0]!.values['count'], 2)
  const busy = { code: 'SETTEE_JOB_BUSY', message: /partition 2/ }
  await assert.rejects(ask('firing', { job, firing: lost }), busy)
  await assert.rejects(ask('log', { job }), busy)
  await assert.rejects(ask('remove', { job }), busy)
  await assert.rejects(ask('cancel', { job, all: true }), {
    code: 'SETTEE_JOB_UNCONFIRMED',
    message: /cancelled 1 firing .* partition 2/,
  })
  const paused = await ask('pause', { job })
  assert.deepEqual(paused.laggingPartitions, [2])
  const { pause, list } = cli.methods!
  assert.match((pause && pause.render!(paused, { job })) || '', /not yet in effect in partition 2/)
  assert.match((list && list.render!(await ask('list'), {} as never)) || '', /lacks .* partition 2/)

  away.clear()
  await pass(250)
  const listPaused = () => clusters.map(({ scheduler }) => scheduler.catalog.jobOf(job).isPaused)
  assert.deepEqual(listPaused(), [true, true, true])
  assert.equal((await ask('resume', { job })).laggingPartitions, undefined)
  assert.deepEqual(listPaused(), [false, false, false])
})

it('a job is removed only without open firings, and one that is enqueued later stays visible', async () => {
  const { ask, idIn, pass, clusters, workers } = await open({}, () => {})
  await Promise.all(workers.map((one) => one.stop()))
  for (const { scheduler } of clusters) scheduler.leave('a')
  await pass(6000)
  const enqueue = async () => clusters[2]!.call(job, { id: await idIn(2) })
  await enqueue()
  const hasFirings = { code: 'SETTEE_JOB_CONFLICT', message: /have not ended/ }
  await assert.rejects(ask('remove', { job }), hasFirings)
  await ask('cancel', { job, all: true })
  await ask('remove', { job })
  assert.equal((await ask('list')).count, 0)

  await enqueue()
  await pass(0)
  const { count, items } = await ask('list')
  assert.deepEqual([count, items[0]!.openCount, items[0]!.why!.kind], [1, 1, 'undeclared'])
  await assert.rejects(ask('remove', { job }), hasFirings)
  assert.deepEqual(await ask('cancel', { job, all: true }), { count: 1 })
  await ask('remove', { job })
  await assert.rejects(ask('show', { job }), { code: 'SETTEE_JOB_NOT_FOUND' })
})

it('a firing says that it waits for the turn of its partition', async () => {
  const { ask, runIn, pass } = await open({}, hang)
  await runIn(1)
  await ask('edit', { job, concurrency: 2 })
  const { firing } = await ask('run', { job })
  await pass(500)
  assert.equal((await ask('firing', { job, firing })).why!.kind, 'turn')
})

it('pages reach every firing, and a bulk action stays within its list', async () => {
  const { ask, runIn, pass, clusters, idIn } = await open({ maxAttempts: 1 }, () =>
    Promise.reject(new Error('no funds')),
  )
  const ids = []
  // One partition has more than a scan keeps by default.
  for (let count = 0; count < 510; count++) ids.push(await idIn(1))
  const firings = await Promise.all(ids.map((id) => clusters[1]!.call(job, { id })))
  firings.push(await runIn(0), await runIn(2))
  while ((await ask('show', { job })).deadCount < firings.length) await pass(1000)
  const reached = []
  for (let skip = 0; skip < firings.length; skip += 200)
    reached.push(...(await ask('firings', { job, skip, limit: 200 })).items.map(({ id }) => id))
  assert.deepEqual(new Set(reached), new Set(firings))

  const { listed, openCount } = await ask('firings', { job, only: 'dead', limit: 5 })
  assert.equal(openCount, 512)
  await pass(1000)
  await ask('retry', { job, firing: firings[0] })
  await runIn(2)
  await pass(2000)
  assert.deepEqual(await ask('cancel', { job, dead: true, listed }), { count: 511 })
  assert.deepEqual(await ask('cancel', { job, all: true, listed }), { count: 1 })
  assert.equal((await ask('show', { job })).deadCount, 1)
})
