import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, defineModule, type AppContext } from '@settee/boot'
import { sharePostgres } from '@settee/databases/shared'
import { createManualClock, silentMeter, type Logger } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { cluster } from '../src/module.ts'
import { locateJournals } from '../src/partitions/addresses.ts'
import { PartitionHost, type HostOptions } from '../src/partitions/host.ts'
import { TestCluster } from './support/test-cluster.ts'

const database = await sharePostgres()
after(() => database.stop())

const app = createApp({ name: 'node' }).use(cluster)

function createHost(url: string, options: Pick<HostOptions, 'ctx' | 'modules' | 'readCount'>) {
  return new PartitionHost({
    urlOf: locateJournals(url, ''),
    acceptedLosses: '',
    meter: silentMeter,
    readClientAddress: () => '',
    isDrained: () => false,
    setDrained() {},
    leadsMain: () => true,
    findMismatch: () => undefined,
    isVerified: () => true,
    serve: (partition) => partition,
    ...options,
  })
}

test('a module that fails in create or stop ends neither the node nor its partition', async () => {
  await using nodes = new TestCluster(database.url, app)
  const { context } = await nodes.start(0, { 'cluster.lease': '10m' })
  const errors: unknown[] = []
  const log: Logger = {
    debug() {},
    info() {},
    warn() {},
    error: (message) => void errors.push(message),
    component: () => log,
  }
  const contexts: AppContext[] = []
  const fragile = defineModule({
    name: 'fragile',
    summary: '',
    create(ctx) {
      if (contexts.push(ctx) === 1) throw new Error('no create')
      return { stop: () => Promise.reject(new Error('no stop')) }
    },
  })
  const ctx = { ...context, log }
  const host = createHost(nodes.url, { ctx, modules: [fragile], readCount: () => 2 })
  try {
    await until(() => {
      host.update()
      return host.leads(1)
    })
    assert.equal(await host.call(1, {}), 1)
    const { journals } = host.replicas.get(1)!
    await host.stop()
    assert.equal(journals.state, 'closed')
  } finally {
    await host.stop()
  }
  // A slow database may add errors.
  assert.equal(errors[0], 'this node cannot run partition 1: no create')
  assert.ok(errors.includes('a module of partition 1 failed to stop: no stop'))
})

test('a stop refuses the calls that wait for a leader as retryable, and leaves no timer', async () => {
  await using nodes = new TestCluster(database.url, app)
  const clock = createManualClock()
  const ctx = { ...(await nodes.start(0)).context, clock }
  const host = createHost(nodes.url, { ctx, modules: [], readCount: () => 1 })
  const away = { code: 'SETTEE_CLUSTER_NODE_AWAY', retryable: true }
  const refused = assert.rejects(host.call(1, {}), away)
  await host.stop()
  assert.equal(clock.pendingCount, 0)
  await refused
})
