/** Upgrades of a sidecar whose processes register the same ephemeral nodes in a real ZooKeeper. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { eventually, type CheckGroup } from '@settee/interop/report'
import { startZooKeeper } from '@settee/interop/zookeeper'
import { createResolver } from '../../../src/application/resolver.ts'
import {
  applicationConfig,
  connect,
  startBeside,
  type Scope,
} from '../../../test/support/application.ts'

const cases = [
  ['shop.Bank', 'bolt', 'bolt', '/sofa-rpc/shop.Bank/providers'],
  ['shop.Bank', 'dubbo', 'dubbo', '/dubbo/shop.Bank/providers'],
  ['bank', 'http', 'http1', '/services/bank'],
] as const

export async function checkZooKeeper(group: CheckGroup, scope: Scope, home: string): Promise<void> {
  const zooKeeper = await startZooKeeper()
  scope.after(() => zooKeeper[Symbol.asyncDispose]())
  const url = `zookeeper://${zooKeeper.address}`
  const application = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  scope.after(() => application.close())
  await once(application, 'listening')
  const services = cases.map(([name, protocol]) => ({ name, protocol, metadata: {} }))
  const config = applicationConfig((application.address() as AddressInfo).port, { services })
  const start = () => startBeside(scope, url, config, { upgradeSocket: join(home, 'zk.sock') })
  let { sidecar } = await start()
  const resolver = createResolver(await connect(scope, url))
  /** The lengths of the lists of each service. */
  const lengths = cases.map(([name, , protocol]) => {
    const own: number[] = []
    resolver.watch(name, protocol, (list) => own.push(list.length))
    return own
  })
  const readOwners = async (): Promise<string[]> => {
    const lists = await Promise.all(cases.map(([, , , path]) => zooKeeper.list(path)))
    return lists.flat().map(({ session }) => session)
  }
  await group.check('Bolt, Dubbo and HTTP services are registered and found', async () => {
    await eventually('all lists', () => lengths.every((own) => own.at(-1) === 1))
    for (const own of lengths) own.length = 0
  })
  await group.check(
    'in five upgrades the successor takes over each node without a gap',
    async () => {
      for (let round = 0; round < 5; round++) {
        const [previous, [owner]] = [sidecar, await readOwners()]
        sidecar = (await start()).sidecar
        assert.equal(await previous.ended, 'upgrade')
        const owners = await readOwners()
        assert.deepEqual(owners, [owners[0], owners[0], owners[0]])
        assert.notEqual(owners[0], owner)
      }
      assert.ok(!lengths.flat().includes(0), JSON.stringify(lengths))
    },
  )
  await group.check('a stop removes the nodes', async () => {
    application.close()
    await sidecar.stop()
    assert.deepEqual(await readOwners(), [])
  })
}
