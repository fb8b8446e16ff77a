import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { config } from '@settee/config/internal/module'
import { directoryOf } from '@settee/registry/module'
import { createServiceName } from '@settee/registry/internal/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { tx } from '@settee/tx/internal/module'
import { nacos } from './nacos-naming.ts'
import { registry } from './registry-drains.ts'
import { seata } from './seata-discovery.ts'

async function start(t: TestContext, ...flags: string[]) {
  const argv = ['--registry.warm-up=0', ...flags]
  const plane = await startControlPlane(t, [config, registry, nacos, tx, seata], { argv })
  const { instance } = plane.context.modules.find(({ module }) => module === seata)!
  return { directory: directoryOf(plane.context), incidents: () => instance.incidents!() }
}

test('the coordinator is not listed unless a port for Java clients is enabled', async (t) => {
  assert.deepEqual((await start(t)).directory.listNames('default'), [])
})

test('the coordinator is listed at its advertised address, and a second one is an incident', async (t) => {
  const flags = ['--nacos.enabled', '--tx.advertise=tx.example:8091', '--seata.cluster=east']
  const { directory, incidents } = await start(t, ...flags)
  const service = createServiceName('seata-server', 'SEATA_GROUP')
  const urls = directory.read(service)!.endpoints.map(({ url }) => url)
  assert.deepEqual(urls, ['tx.example:8091?nacos.cluster=east'])
  const session = directory.connect({ address: '127.0.0.1', protocol: 'Test' })
  const publish = (url: string) =>
    session.publish({ service, id: 'a', urls: [url], application: 'a' })
  for (const url of ['10.0.0.7:8091?nacos.cluster=west', '10.0.0.7:8091']) {
    publish(url)
    assert.deepEqual(incidents(), [])
  }
  publish('10.0.0.7:8091?nacos.cluster=east')
  assert.partialDeepStrictEqual(incidents(), [{ values: { address: '10.0.0.7:8091' } }])
})
