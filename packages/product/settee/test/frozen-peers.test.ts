// Needs its own process: it measures the memory.
/**
 * Forty peers of each kind are frozen during an hour's worth of traffic. The data that is buffered
 * for them stays small, no process fails, and all peers recover soon after they resume.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { createRegistryClient } from '@settee/registry'
import { createRpcClient, createRpcServer } from '@settee/rpc'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { forkNode } from '@settee/test-support/process'
import { createTx } from '@settee/tx'
import {
  createOrder,
  newestProvider,
  storeContract,
  untilDone,
  watchedService,
} from './support/frozen-peers.ts'

/**
 * The memory that a consumer, a provider, a client and a control plane may hold together, in MiB.
 */
const heldLimitMiB = 64
/** The number of providers of the large service. */
const providerCount = 1000
/** Messages of each kind to each peer: one for every 10 s of an hour. */
const messageCount = 360
/** The length of the responses that the frozen peers do not read. */
const pageLength = 200_000

interface Peers {
  readonly stores: readonly string[]
  readonly registry: string
  readonly coordinator: string
}

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

async function heldMiB(): Promise<number> {
  // Memory that is freed in the background is only accounted for in the next collection.
  for (let i = 0; i < 3; i++) {
    collectGarbage()
    await new Promise(setImmediate)
  }
  const { heapUsed, external } = process.memoryUsage()
  return (heapUsed + external) / 2 ** 20
}

function ignore(): void {}

test('frozen peers cost little memory, and recover when they resume', async (t) => {
  const plane = await startControlPlane(t, createControlPlane())
  const provider = createRpcServer({ application: 'provider' })
  provider.serve(storeContract, {
    put: () => true,
    page: async (id) => String(id).padEnd(pageLength),
  })
  await provider.start()
  const providers = createRegistryClient({
    address: plane.addressOf('registry'),
    application: 'providers',
  })
  const publish = (url: string): Promise<void> =>
    providers.publish(watchedService, url).acknowledged
  await Promise.all(
    Array.from({ length: providerCount }, (_, i) =>
      publish(`10.0.${i >> 8}.${i & 255}:12200?app_name=watched-application&weight=100&p=1&v=4.0`),
    ),
  )

  const peers = forkNode(t, [
    new URL('./connected-peers.ts', import.meta.url),
    plane.addressOf('registry'),
    plane.addressOf('tx'),
    plane.url,
    provider.address,
  ])
  const { stores, registry, coordinator } = await peers.nextMessage<Peers>()
  const rpc = createRpcClient({ application: 'client' })
  const clients = stores.map((address) => rpc.client(storeContract, { addresses: [address] }))
  await Promise.all(clients.map((client) => client.put(createOrder(0))))
  const consumer = createRegistryClient({ address: registry, application: 'consumer' })
  await consumer.publish('test.Own', '127.0.0.1:1').acknowledged
  const tx = createTx({ applicationId: 'client', address: coordinator, onWarning: () => {} })
  await tx.run({ name: 'first' }, () => {})

  const beforeMiB = await heldMiB()
  peers.child.send('freeze')
  await peers.nextMessage()
  const settled: Promise<void>[] = []
  const watch = (outcome: Promise<unknown>): void => {
    settled.push(outcome.then(ignore, ignore))
  }
  for (let i = 0; i < messageCount; i++) {
    for (const client of clients) watch(client.put(createOrder(i)))
    watch(consumer.publish('test.Own', `127.0.0.1:${i}`).withdraw())
    watch(tx.run({ name: `order-${i}` }, () => i))
    await publish(`127.0.0.1:${i + 1}`)
  }
  const grownMiB = (await heldMiB()) - beforeMiB
  assert.ok(grownMiB < heldLimitMiB, `${grownMiB.toFixed(0)} MiB are held for frozen peers`)

  peers.child.kill('SIGCONT')
  await publish(newestProvider)
  peers.child.send('report recovery')
  await Promise.all(clients.map((client) => untilDone(() => client.put(createOrder(0)))))
  await untilDone(() => tx.run({ name: 'last' }, () => {}))
  await peers.nextMessage()
  await Promise.all(settled)
  rpc.close()
  consumer.close()
  providers.close()
  await Promise.all([tx.close(), provider.stop()])
})
