import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, test } from 'node:test'
import { Caller } from '@settee/bolt/internal'
import { createApp, defineModule, type Module, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { Secret } from '@settee/kit'
import { log } from '@settee/observe/log'
import { defineSaga, orchestrate, sagas } from '@settee/saga'
import { job, jobs, jobSettings, schedule } from '@settee/scheduler'
import { exchanges, protocol } from '@settee/scheduler/internal'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '../../src/index.ts'
import { listenerAddressOf } from '../support/nodes.ts'
import { addressOf, startNodes, type PartitionList } from '../support/partitions.ts'

const database = await sharePostgres()
after(() => database.stop())

const token = 'the-shared-token-of-the-test'
const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
const range = (length: number) => Array.from({ length }, (_, i) => i)
const pay = job<boolean>('pay')
const refund = defineSaga<number>('refund').step('pay', { run: () => 1, kind: 'retriable' })
const clients = defineModule({
  name: 'clients',
  summary: 'Creates the clients while the application starts.',
  create(ctx) {
    jobs(ctx)
    sagas(ctx)
    return {}
  },
})

async function send<Body>(node: RunningApp, path: string, fields?: object): Promise<Body> {
  const change = fields && { method: 'POST', body: JSON.stringify({ by: 'ada', ...fields }) }
  const answer = await until(async () => {
    const one = await ask(listenerAddressOf(node), `/api/v1${path}`, { headers, ...change })
    return one.status === 503 ? undefined : one
  })
  assert.equal(answer.status, 200, answer.text)
  return answer.json()
}

/** Returns undefined if the node does not have the series. */
async function readMetric(node: RunningApp, series: string): Promise<number | undefined> {
  const { text } = await ask(listenerAddressOf(node), '/metrics', { headers })
  const line = text.split('\n').find((one) => one.startsWith(`${series} `))
  return line === undefined ? undefined : Number(line.slice(series.length))
}

const listenerOf = (node: RunningApp, name: string) =>
  node.context.modules.find(({ module }) => module.name === name)!.instance.listeners![0]!

/** Like a client of 0.2.0, it sends all requests to one port, whose node forwards them. */
function connectPlainly(node: RunningApp, name: string, serviceToken: string) {
  const { clock, random, log: logger } = node.context
  const warnings: string[] = []
  const caller = new Caller(protocol, {
    address: listenerOf(node, name).address,
    client: randomUUID(),
    token: new Secret(serviceToken),
    timeoutMs: 60_000,
    clock,
    random,
    log: { ...logger, warn: (message) => void warnings.push(String(message)) },
  })
  const call = { job: 'pay', payload: 'true', trace: '', at: 0, delayMs: 0, priority: 0 }
  return {
    enqueue: (id: string) => caller.call(exchanges.enqueue, { ...call, id }),
    /** A client only warns if its connection is refused, and keeps trying. */
    warnings,
    [Symbol.dispose]: () => caller.close(),
  }
}

test('metrics, incidents, access rules and settings cover the partitions of a follower', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const [main, follower] = (await startNodes(cluster, 2, {
    partitions: '2',
    token,
    'log.level': 'off',
  })) as [RunningApp, RunningApp]
  const list = () => send<PartitionList>(main, '/partition/partitions')
  const untilLeader = (node: RunningApp) =>
    until(async () => {
      const { leader, share = 0 } = (await list()).items[1] ?? {}
      return leader === addressOf(node) && share > 0
    })
  const untilMetric = (node: RunningApp, series: string, value: number) =>
    until(async () => (await readMetric(node, series)) === value)
  async function startService(service: string, modules: readonly Module[] = []) {
    const created = await send<{ id: string; token: string }>(main, '/access/tokens', { service })
    await until(() => follower.context.access.callerOfToken(created.token))
    const app = await createApp({ name: service })
      .use([log, jobSettings, clients, ...modules])
      .start({
        argv: [`--url=${listenerAddressOf(main)}`, '--job.timeout=1m', '--log.level=off'],
        env: { SETTEE_TOKEN: created.token },
      })
    t.after(() => app.stop())
    return { app, created, ...jobs(app.context) }
  }
  const allow = async (run: string[]) => {
    const values = { mode: 'enforce', jobs: { pay: { enqueue: ['order'], run } } }
    await send(main, '/access/rules/test', { values })
    const caller = { name: 'billing', verifiedBy: 'token', credential: '' } as const
    const mayRun = () =>
      follower.context.access.permission('run', 'pay').check(caller) === undefined
    await until(() => mayRun() === run.includes('billing'))
  }

  await untilLeader(follower)
  await allow(['billing'])
  let runCount = 0
  const worker = schedule(pay, { maxAttempts: 1 }, ({ payload: fails }) => {
    runCount++
    if (fails) throw new Error('no funds')
  })
  const billing = await startService('billing', [worker, orchestrate(refund)])
  const [order, other] = [await startService('order'), await startService('other')]
  await until(async () => (await list()).spread.length === 2)
  await send(main, '/job/jobs/pay/resume', {})

  // Access rules, and their traffic report.
  for (const i of range(12))
    await assert.rejects(other.enqueue(pay, false, { id: `a${i}` }), {
      code: 'SETTEE_ACCESS_DENIED',
    })
  await Promise.all(range(12).map((i) => order.enqueue(pay, true, { id: `a${i}` })))
  await assert.rejects(other.status(pay, 'a0'), { code: 'SETTEE_ACCESS_DENIED' })
  for (const change of [
    () => order.pause(pay),
    () => order.list(pay, { status: 'dead' }),
    () => order.cancel(pay, { status: 'all' }),
  ])
    await assert.rejects(change, { code: 'SETTEE_ACCESS_DENIED' })
  for (const i of range(12))
    await assert.rejects(order.result(pay, `a${i}`), { code: 'SETTEE_JOB_FAILED' })
  assert.equal((await order.counts(pay)).dead, 12)
  const first = await billing.list(pay, { status: 'dead', limit: 7 })
  const second = await billing.list(pay, { status: 'dead', after: first.next })
  assert.equal(new Set([...first.items, ...second.items].map(({ id }) => id)).size, 12)
  for (const [node, port] of [
    [main, 'job'],
    [follower, 'partition'],
  ] as const) {
    using allowed = connectPlainly(node, port, order.created.token)
    using refused = connectPlainly(node, port, other.created.token)
    for (const i of range(12)) await allowed.enqueue(`a${i}`)
    for (const i of range(12))
      await assert.rejects(refused.enqueue(`a${i}`), { code: 'SETTEE_ACCESS_DENIED' })
  }
  await until(async () => {
    const { rows } = await send<{ rows: { refused: number }[] }>(
      main,
      '/access/traffic?search=other',
    )
    return rows[0]?.refused === 37
  })

  // The leader reports the whole cluster, also after a partition has moved.
  const { start, result } = sagas(billing.app.context)
  await Promise.all(
    range(8).map((i) => start(refund, i, { id: `r${i}` }).then(() => result(refund, `r${i}`))),
  )
  await untilMetric(main, 'settee_job_dead', 12)
  const { items } = await send<{ items: { id: number }[] }>(main, '/job/jobs/pay/firings')
  assert.deepEqual(new Set(items.map(({ id }) => id > 1e12)), new Set([false, true]))
  const incidents = await send<{ kind: string; message: string }[]>(main, '/system/incidents')
  assert.deepEqual(
    incidents.filter(({ kind }) => kind === 'dead').map(({ message }) => message.split(' (')[0]),
    ['12 firings of job "pay" failed permanently'],
  )
  const totals = {
    'settee_job_firings_total{outcome="dead"}': 12,
    'settee_saga_started_total{saga="refund"}': 8,
    'settee_saga_duration_seconds_count{saga="refund"}': 8,
    settee_job_open_firings: 12,
    settee_job_workers: 1,
  }
  for (const [series, value] of Object.entries(totals)) {
    await untilMetric(main, series, value)
    assert.equal((await readMetric(follower, series)) ?? 0, 0, series)
  }
  assert.equal(await readMetric(follower, 'settee_partition_leaders'), 1)
  await send(main, '/partition/drain', { address: addressOf(follower) })
  await untilMetric(main, 'settee_partition_leaders', 2)
  await untilMetric(follower, 'settee_partition_leaders', 0)
  assert.deepEqual(await send(main, '/job/jobs/pay/cancel', { dead: true }), { count: 12 })
  await untilMetric(main, 'settee_job_dead', 0)
  assert.equal(await readMetric(main, 'settee_job_firings_total{outcome="dead"}'), 12)
  await send(main, '/partition/resume', { address: addressOf(follower) })
  await untilLeader(follower)

  // Without the right to run, firings wait in both partitions, until a dynamic limit refuses more.
  await allow([])
  await send(main, '/config/applications/settee/set', { values: { 'job.max-open': 8 } })
  await until(() =>
    [main, follower].every((one) => one.context.settings.values['job.max-open'] === 8),
  )
  let acceptedCount = 0
  for (const i of range(12)) {
    const body = JSON.stringify({ by: 'ada', id: `a${i}-2`, payload: 'false' })
    const path = '/api/v1/job/jobs/pay/run'
    const answer = await ask(listenerAddressOf(main), path, { method: 'POST', headers, body })
    if (answer.status === 200) acceptedCount++
    else assert.match(answer.text, /SETTEE_JOB_FULL/)
  }
  assert.deepEqual([acceptedCount, runCount], [4, 12])
  await allow(['billing'])
  await until(() => runCount === 16)

  // A revocation closes an open connection to the partition port, and the next one is refused.
  await Promise.all([billing, order, other].map(({ app }) => app.stop()))
  using revoked = connectPlainly(follower, 'partition', order.created.token)
  await revoked.enqueue('a0')
  await send(main, `/access/tokens/${order.created.id}/revoke`, {})
  await until(() => revoked.warnings.length > 0)
  using next = connectPlainly(follower, 'partition', order.created.token)
  const late = assert.rejects(next.enqueue('late'), { code: 'SETTEE_JOB_UNREACHABLE' })
  assert.match(await until(() => next.warnings[0]), /the token is wrong/)
  next[Symbol.dispose]()
  await late
  assert.deepEqual(cluster.failures, [])
})
