import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '@settee/scheduler/internal/managed'
import { until } from '@settee/test-support/until'
import { startGrpcApp } from '../../test/support/pubsub.ts'
import { component, startEnvironment, type Received } from '../../test/support/runtime.ts'
import { defaultComponents } from '../config/components.ts'
import { jobList } from '../jobs/messages.ts'
import { daprCallbackService, daprService } from '../protocol/fields.ts'
import { readCronJob } from './cron-job.ts'
import { CronRegistration } from './cron-registration.ts'
import { bindingRequest, eventResponse, inputList } from './messages.ts'

function cron(name: string, metadata: Record<string, string> = {}) {
  return component(name, 'bindings.cron', { schedule: '@every 50ms', ...metadata })
}

test("Dapr's schedules are translated, and an invalid one is refused", () => {
  for (const [schedule, expected] of [
    ['@every 1m30s', 90_000],
    ['30 2 * * 1-5', '30 2 * * 1-5'],
    ['0 30 2 * * 0', '30 2 * * 0'],
    ['*/15 * * * * 1', '*/15 * * ? * mon'],
    ['*/60 * * * * *', '* * * * *'],
    ['@hourly', '@hourly'],
  ] as const) {
    const { cronBinding } = readCronJob(cron('a', { schedule }))
    assert.equal(cronBinding.cron ?? cronBinding.fixedRateMs, expected)
  }
  const zoned = readCronJob(cron('a', { schedule: 'CRON_TZ=Asia/Tokyo 0 9 * * *' }))
  assert.equal(zoned.cronBinding.timeZone, 'Asia/Tokyo')
  for (const schedule of ['', '61 * * * *', '* * *', '@sometimes'])
    assert.throws(() => readCronJob(cron('a', { schedule })), { code: 'SETTEE_RUNTIME_BAD_OPTION' })
})

test('cron bindings', async (t) => {
  const { startRuntime, startHttpApp, url } = await startEnvironment(t)
  const showJob = (name: string) => fetch(new URL(`/api/v1/job/jobs/${name}`, url))
  const hasJob = async (name: string) => (await showJob(name)).ok

  await t.test('a time fires on one replica, or with replicas: all on each', async () => {
    const events: { replica: number; path: string; time: unknown }[] = []
    const components = [
      cron('one', { route: '/tick' }),
      cron('each', { replicas: 'all' }),
      cron('no'),
    ]
    const replicas = []
    for (const replica of [0, 1]) {
      const { address } = await startHttpApp(({ method, path, headers }) => {
        if (method === 'POST') events.push({ replica, path, time: headers['settee-scheduled-at'] })
        return path === '/no' ? undefined : { status: method === 'POST' ? 200 : 405 }
      })
      replicas.push(await startRuntime('shop', { app: address, components }))
    }
    const timesOf = (path: string, replica?: number) =>
      events
        .filter((one) => one.path === path && (replica ?? one.replica) === one.replica)
        .map(({ time }) => time)
    await until(() => timesOf('/each', 0).some((time) => timesOf('/each', 1).includes(time)))
    const count = timesOf('/tick').length
    await until(() => timesOf('/tick').length > count + 2)
    assert.equal(new Set(timesOf('/tick')).size, timesOf('/tick').length)
    assert.deepEqual([await hasJob('shop:cron:one'), await hasJob('shop:cron:no')], [true, false])
    const listed = await replicas[0]!.grpc.unary(`${daprService}/ListJobs`, Buffer.alloc(0))
    assert.deepEqual(jobList.decode(listed).jobs, [])
    for (const { running } of replicas) await running.stop()
  })

  await t.test('a changed component replaces its job, and a removed one deletes it', async () => {
    const { address: app } = await startHttpApp(() => ({}))
    const changed = await startRuntime('shop', {
      app,
      components: [cron('one', { schedule: '7 3 * * *' })],
    })
    await until(async () => (await (await showJob('shop:cron:one')).text()).includes('7 3 * * *'))
    await until(async () => !(await hasJob('shop:cron:each')))
    await changed.running.stop()
    await startRuntime('shop', { app })
    await until(async () => !(await hasJob('shop:cron:one')))
  })

  await t.test('after a rollback or a rollout, the remaining replica resets the jobs', async () => {
    const { runtime } = await startRuntime('bank')
    const link = createLink(runtime.ctx)
    const [older, newer] = [0, 1].map(() => new CronRegistration(link, 'bank', { warn() {} }))
    const stored = () => link.getJob({ app: 'bank', job: 'bank:cron:fees' })
    await older!.set('fees', readCronJob(cron('fees', { schedule: '@daily' })))
    await newer!.keepOnly([])
    assert.equal(await stored(), '')
    await older!.review()
    for (let count = 1; count < 10; count++) await newer!.review()
    assert.match(await stored(), /@daily/)
    await newer!.review()
    assert.equal(await stored(), '')
    await link.close()
  })

  await t.test(
    'a starting application is asked again, and its response is carried out',
    async () => {
      const sent: Received[] = []
      const sink = await startHttpApp((received) => (sent.push(received), {}))
      const out = component('out', 'bindings.http', {
        url: `http://127.0.0.1:${sink.address.port}`,
      })
      const body =
        '{"storeName":"statestore","state":[{"key":"k","value":1.10}],"to":["out"],"data":[2.50]}'
      let requestCount = 0
      const { address } = await startHttpApp(() =>
        requestCount++ === 0 ? { status: 503 } : { body },
      )
      const components = [...defaultComponents, cron('tick'), out]
      const http = await startRuntime('slow', { app: address, components })
      await until(() => sent.some((one) => one.body.toString() === '[2.50]'))
      assert.equal(await (await http.request('GET', '/v1.0/state/statestore/k')).text(), '1.10')
      await http.running.stop()

      const grpcApp = await startGrpcApp(t, {
        [`${daprCallbackService}/ListInputBindings`]: () => inputList.encode({ names: ['tick'] }),
        [`${daprCallbackService}/OnBindingEvent`]: (bytes) => {
          const data = Buffer.from(bindingRequest.decode(bytes).name)
          const states = [{ key: 'k', value: Buffer.from('3') }]
          return eventResponse.encode({
            storeName: 'statestore',
            states,
            to: ['out'],
            data,
            concurrency: 1,
          })
        },
      })
      const grpc = await startRuntime('rpc', { app: grpcApp.address, components })
      await until(() => sent.some((one) => one.body.toString() === 'tick'))
      assert.equal(await (await grpc.request('GET', '/v1.0/state/statestore/k')).text(), '3')
      await grpc.running.stop()
    },
  )

  await t.test('a Resiliency resource retries an event and an output', async () => {
    const seen = new Set<string>()
    const succeeded = new Set<string>()
    const { address } = await startHttpApp(({ path, headers, body }) => {
      const key = String(headers['settee-idempotency-key'] ?? body)
      if (!seen.has(key)) return (seen.add(key), { status: 500 })
      succeeded.add(path)
      return { body: { to: ['out'], data: `output of ${key}` } }
    })
    const spec = {
      policies: { retries: { soon: { policy: 'constant', duration: '1ms', maxRetries: 1 } } },
      targets: {
        components: { tick: { inbound: { retry: 'soon' } }, out: { outbound: { retry: 'soon' } } },
      },
    }
    const { running } = await startRuntime('patient', {
      app: address,
      components: [
        cron('tick', { direction: 'input' }),
        component('out', 'bindings.http', { url: `http://127.0.0.1:${address.port}/out` }),
      ],
      resources: [
        { apiVersion: 'dapr.io/v1alpha1', kind: 'Resiliency', name: 'r', spec, path: 'r.yaml' },
      ],
    })
    await until(() => succeeded.has('/tick') && succeeded.has('/out'))
    await running.stop()
  })
})
