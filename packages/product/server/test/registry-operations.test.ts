/** The registry's static instances, overrides and subscribers on two real nodes. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createApp, http, type RunningApp } from '@settee/boot'
import type { Change } from '@settee/boot/internal/api'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { config } from '@settee/config/internal/module'
import { sharePostgres } from '@settee/databases/shared'
import type { CheckedInstance, ServiceDetail, ServiceSummary } from '@settee/registry/internal/api'
import { directoryOf } from '@settee/registry/module'
import { createServiceName } from '@settee/registry/internal/server'
import { until } from '@settee/test-support/until'
import { registry } from '../src/registry-drains.ts'
import { call } from './support/nodes.ts'

const app = createApp({ name: 'nodes' })
  .use(cluster)
  .use(config)
  .use(registry)
  .use(http({ port: 0 }))
const settings = { 'registry.warm-up': '0', 'registry.hold': '10m' }

function subscribe({ context }: RunningApp): string[] {
  const lists: string[] = []
  directoryOf(context)
    .connect({ address: '127.0.0.1:1', protocol: 'xDS' })
    .subscribe({
      service: createServiceName('prices'),
      application: 'order',
      deliver: ({ endpoints }) => void lists.push(endpoints.map(({ url }) => url).join()),
    })
  return lists
}

test('a static instance stays listed while one node reaches it, and operators act on all nodes', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  let status = 200
  const instance = createServer((_request, response) => response.writeHead(status).end())
  await once(instance.listen(0, '127.0.0.1'), 'listening')
  t.after(() => instance.close())
  const address = `127.0.0.1:${(instance.address() as AddressInfo).port}`
  await using nodes = new TestCluster(database.url, app)
  const a = await nodes.start(0, settings)
  // The first node does not check three more times during the test, so only the second sees failures.
  const check = { check: 'http', intervalMs: 3_600_000, timeoutMs: 30_000 }
  await call(a, 'POST /registry/add-instance', { dataId: 'prices', address, ...check })
  const listInstances = (node: RunningApp) =>
    call<CheckedInstance[]>(node, 'GET /registry/instances')
  await until(async () => (await listInstances(a))[0]!.state === 'healthy')
  status = 500
  const b = await nodes.start(1, settings)
  const lists = subscribe(b)
  await until(() => lists.length > 0)

  await call(b, 'POST /registry/set-weight', { application: '-', address, weight: 7 })
  const subscriber = await until(async () =>
    (await call<ServiceDetail>(a, 'GET /registry/services/prices')).subscribers.find(
      ({ isUpToDate, pushDelayMs }) =>
        isUpToDate && pushDelayMs !== null && lists.at(-1)!.endsWith('=7'),
    ),
  )
  assert.deepEqual([subscriber.protocol, subscriber.node], ['xDS', b.context.cluster!.self.address])
  await until(
    async () =>
      (await call<ServiceSummary[]>(a, 'GET /registry/services'))[0]!.subscriberCount === 1,
  )

  await a.stop()
  await nodes.leader()
  await until(async () => (await listInstances(b))[0]!.state === 'unhealthy')
  assert.equal((await listInstances(b))[0]!.listing, 'listed')
  assert.deepEqual([...new Set(lists)], [`${address}?weight=100`, `${address}?weight=7`])
  await call(b, 'POST /registry/remove-instance', { dataId: 'prices', address })
  await until(() => lists.at(-1) === '')

  status = 200
  const [change] = await call<Change[]>(b, 'GET /system/changes')
  assert.equal(change!.undo!.method, 'addInstance')
  await call(b, 'POST /registry/add-instance', change!.undo!.request)
  await until(() => lists.at(-1) === `${address}?weight=7`)
  await b.stop()
  const listsAfterRestart = subscribe(await nodes.start(1, settings))
  await until(() => listsAfterRestart.length > 0)
  assert.equal(listsAfterRestart[0], `${address}?weight=7`)
})
