/** Dubbo's application-level discovery between Settee services, through the real Nacos port. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connectRegistries, type Registries } from '@settee/discovery'
import { NacosConfigClient, NacosNamingClient, type NacosInstance } from '@settee/nacos/internal'
import { createRpcClient, createRpcServer, defineContract, method } from '@settee/rpc'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'

const stack = createFileOwner()
const plane = await startControlPlane(stack, createControlPlane(), { argv: ['--nacos.enabled'] })
const address = plane.addressOf('nacos')
const contractOf = (name: string) => defineContract(name, { ping: method<bigint, string>() })

async function connect(application: string): Promise<Registries> {
  const urls = `nacos://${address}?forms=dubbo-application`
  return stack.adopt(await connectRegistries({ urls, application }), (one) => one.close())
}

async function provide(application: string, names: readonly string[]) {
  const server = createRpcServer({
    application,
    registry: await connect(application),
    // It refuses all other services, as a filter for authentication would.
    filters: [(call, next) => (call.method === 'ping' ? next(call) : assert.fail('refused'))],
  })
  for (const name of names) server.serve(contractOf(name), { ping: (id) => `${application} ${id}` })
  await server.start()
  return stack.adopt(server, () => server.stop())
}

test('a caller finds a provider whose instances share a revision until one changes', async () => {
  const naming = new NacosNamingClient({ urls: [`http://${address}`], onRefused: assert.ifError })
  stack.defer(() => naming.close())
  let instances: readonly NacosInstance[] = []
  naming.subscribe({ groupName: 'DEFAULT_GROUP', serviceName: 'stock' }, (all) => (instances = all))
  const hasRevisions = (instanceCount: number, revisionCount: number) => () =>
    instances.length === instanceCount &&
    new Set(instances.map((one) => one.metadata['dubbo.metadata.revision'])).size === revisionCount
  const [first] = await Promise.all([1, 2].map(() => provide('stock', ['shop.Stock'])))
  await until(hasRevisions(2, 1), { what: 'two instances of one revision' })
  first!.serve(contractOf('shop.Price'), { ping: (id) => `price ${id}` })
  await until(hasRevisions(2, 2), { what: 'a second revision' })
  const registry = await connect('order')
  const rpc = createRpcClient({ application: 'order', registry, connectWaitMs: 20_000 })
  stack.defer(() => rpc.close())
  const ping = (name: string) => rpc.client(contractOf(name)).ping(2n ** 63n, { timeoutMs: 20_000 })
  assert.equal(await ping('shop.Stock'), 'stock 9223372036854775808')
  assert.equal(await ping('shop.Price'), 'price 9223372036854775808')
  await first!.stop()
  await until(hasRevisions(1, 1), { what: 'the withdrawal of the instance' })
})

test('applications that write the mapping at once all get in, also after it was lost', async () => {
  const configs = new NacosConfigClient(`http://${address}`)
  stack.defer(() => configs.close())
  const key = { tenant: '', group: 'mapping', dataId: 'shop.Mail' }
  const isMapped = (names: string) => async () =>
    (await configs.read(key))?.split(',').toSorted().join() === names
  await Promise.all(['a', 'b', 'c', 'd'].map((name) => provide(name, ['shop.Mail'])))
  await until(isMapped('a,b,c,d'), { what: 'all names' })
  await configs.publish(key, 'java')
  await until(isMapped('a,b,c,d,java'), { what: 'the repair' })
  const own = { ...key, dataId: 'org.apache.dubbo.metadata.MetadataService' }
  assert.equal(await configs.read(own), undefined)
})
