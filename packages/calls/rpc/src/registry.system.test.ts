/** Providers that are discovered through the registry, and that start and stop while calls run. */
import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { createManualClock, isSetteeError, systemClock, type Clock } from '@settee/kit'
import { createRegistryClient, type RegistryClient } from '@settee/registry'
import { createRegistryServer, type RegistryServer } from '@settee/registry/internal/server'
import { startRelay } from '@settee/test-support/relay'
import { createClient, createServer, createSignal } from '../test/cluster.ts'
import { defineContract, method, type CallOptions, type RpcServer } from './index.ts'

const contract = defineContract('test.Who', { who: method<number, string>() })

async function startRegistry(t: TestContext): Promise<RegistryServer> {
  const registry = createRegistryServer({ port: 0, warmUpMs: 0 })
  await registry.start()
  t.after(() => registry.stop())
  return registry
}

function join(t: TestContext, registry: RegistryServer, application: string): RegistryClient {
  const client = createRegistryClient({ address: registry.address, application })
  t.after(() => client.close())
  return client
}

async function startProvider(
  t: TestContext,
  registry: RegistryServer,
  name: string,
  clock: Clock = systemClock,
): Promise<RpcServer> {
  const server = createServer(t, { registry: join(t, registry, name), drainLimitMs: 10_000, clock })
  server.serve(contract, {
    who: async () => {
      await new Promise(setImmediate)
      return name
    },
  })
  await server.start()
  return server
}

describe('with a registry', () => {
  test('a call waits for the first provider that is announced', async (t) => {
    const registry = await startRegistry(t)
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    const client = rpc.client(contract)
    const waiting = client.who(1, { timeoutMs: 10_000 })
    await startProvider(t, registry, 'a')
    assert.equal(await waiting, 'a')
  })

  test('a provider without a usable address does not affect the others', async (t) => {
    const registry = await startRegistry(t)
    const bad = join(t, registry, 'bad')
    for (const data of ['nonsense', '127.0.0.1:99999?settee=1', '']) {
      await bad.publish('test.Who:1.0@DEFAULT', data).acknowledged
    }
    await startProvider(t, registry, 'good')
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    assert.equal(await rpc.client(contract).who(1, { timeoutMs: 10_000 }), 'good')
  })

  test('protected endpoints are called only if no other is left', async (t) => {
    const registry = await startRegistry(t)
    const live = await startProvider(t, registry, 'live')
    const unseen = createServer(t, {})
    unseen.serve(contract, { who: () => 'kept' })
    await unseen.start()
    const consumer = join(t, registry, 'consumer')
    const rpc = createClient(t, { registry: consumer, connectWaitMs: 10_000 })
    const client = rpc.client(contract)
    const who = (): Promise<string> => client.who(1, { timeoutMs: 10_000 })
    const { address, close: cut } = await startRelay(t, registry.port)
    const lost = createRegistryClient({ address, application: 'lost', onWarning() {} })
    t.after(() => lost.close())
    const dataId = 'test.Who:1.0@DEFAULT'
    for (const url of [unseen.address, '127.0.0.1:1']) await lost.publish(dataId, url).acknowledged
    for (const seen = new Set(); seen.size < 2;) seen.add(await who())
    cut()
    const datum = [...registry.data.values()][0]!
    const isNotified = (): boolean =>
      datum.subscriptions.values().every((one) => one.pushedVersion === datum.version)
    while (registry.keptLists.length === 0 || !isNotified()) await who()
    for (let i = 0; i < 20; i++) assert.equal(await who(), 'live')
    await live.stop()
    assert.equal(await who(), 'kept')
  })

  test('the error names a service that has no provider', async (t) => {
    const registry = await startRegistry(t)
    const consumer = join(t, registry, 'consumer')
    // Only a client that has reached the registry knows that there is no provider.
    await consumer.publish('test.Consumer', 'here').acknowledged
    const rpc = createClient(t, { registry: consumer, connectWaitMs: 50 })
    await assert.rejects(rpc.client(contract).who(1), {
      code: 'SETTEE_RPC_NO_PROVIDER',
      message: /test\.Who:1\.0/,
    })
  })

  test('calls reach a service that is added after the start', async (t) => {
    const registry = await startRegistry(t)
    const server = await startProvider(t, registry, 'a')
    const late = defineContract('test.Late', { echo: method<number, number>() })
    server.serve(late, { echo: (request) => request })
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    assert.equal(await rpc.client(late).echo(3, { timeoutMs: 10_000 }), 3)
  })

  test('no call fails while providers start and stop under load', async (t) => {
    const registry = await startRegistry(t)
    const clock = createManualClock()
    const first = await startProvider(t, registry, 'a', clock)
    const { address } = first
    const consumer = join(t, registry, 'consumer')
    const client = createClient(t, { registry: consumer, clock: createManualClock() }).client(
      contract,
    )
    let isOver = false
    const calls = new Set<Promise<string>>()
    const answered = { a: 0, b: 0 }
    const learnedOfB = createSignal()
    const lane = async (): Promise<void> => {
      while (!isOver) {
        const call = client.who(1, { timeoutMs: 600_000 })
        calls.add(call)
        const name = (await call) as 'a' | 'b'
        calls.delete(call)
        answered[name]++
        if (name === 'b') learnedOfB.send()
      }
    }
    const lanes = Promise.all(Array.from({ length: 16 }, lane))
    await startProvider(t, registry, 'b')
    await learnedOfB.came
    const delisted = createSignal()
    consumer.subscribe('test.Who:1.0@DEFAULT', (urls) => {
      if (!urls.some((url) => url.startsWith(`${address}?`))) delisted.send()
    })
    // A stopping provider serves for a moment longer, so that callers can learn of its withdrawal.
    // On its manual clock, that moment ends only when the consumer has learnt of it.
    let hasStopped = false
    void first.stop().then(() => (hasStopped = true))
    await delisted.came
    await Promise.all(calls)
    while (!hasStopped) {
      clock.advance(100)
      await new Promise(setImmediate)
    }
    const before = { ...answered }
    while (answered.b < before.b + 100) await Promise.race([lanes, new Promise(setImmediate)])
    isOver = true
    await lanes
    assert.ok(before.a > 0 && answered.a === before.a, 'a stopped provider gets no calls')
  })

  test('a provider no longer listed finishes its calls and loses its connection', async (t) => {
    const registry = await startRegistry(t)
    const arrived = createSignal()
    const release = createSignal<string>()
    const server = createServer(t)
    server.serve(contract, {
      who: () => {
        arrived.send()
        return release.came
      },
    })
    await server.start()
    const closed = createSignal()
    const relay = await startRelay(t, server.address, {
      onConnection: ({ client }) => client.on('close', () => closed.send()),
    })
    const publication = join(t, registry, 'a').publish(
      'test.Who:1.0@DEFAULT',
      `${relay.address}?settee=1`,
    )
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    const client = rpc.client(contract)
    const call = client.who(1, { timeoutMs: 10_000 })
    await arrived.came
    await publication.withdraw()
    await assert.rejects(untilRejected(client), { code: 'SETTEE_RPC_NO_PROVIDER' })
    release.send('finished')
    assert.equal(await call, 'finished')
    await closed.came
  })

  /** Calls until the client has learned that no provider is listed. */
  async function untilRejected(client: {
    who(request: number, options: CallOptions): Promise<string>
  }): Promise<never> {
    for (;;) {
      await client.who(1, { timeoutMs: 20 }).catch((error: unknown) => {
        if (!isSetteeError(error, 'SETTEE_RPC_TIMEOUT')) throw error
      })
    }
  }

  test('a server that listens on all addresses is announced under one of them', async (t) => {
    const registry = await startRegistry(t)
    const announced = createSignal<string>()
    join(t, registry, 'observer').subscribe('test.Who:1.0@DEFAULT', ([url]) => {
      if (url !== undefined) announced.send(url)
    })
    const options = { registry: join(t, registry, 'a'), host: '0.0.0.0', allowRemote: true }
    const server = createServer(t, options)
    server.serve(contract, { who: () => 'a' })
    await server.start()
    assert.doesNotMatch(await announced.came, /^0\.0\.0\.0/)
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    assert.equal(await rpc.client(contract).who(1, { timeoutMs: 10_000 }), 'a')
  })

  test('providers of one name with different contracts get the calls that they support', async (t) => {
    const registry = await startRegistry(t)
    const other = defineContract('test.Who', {
      'where, exactly?': method<number, string>(),
      when: method<number, string>(),
    })
    await startProvider(t, registry, 'who')
    const server = createServer(t, { registry: join(t, registry, 'other') })
    server.serve(other, { 'where, exactly?': () => 'here', when: () => 'now' })
    await server.start()
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    const [who, rest] = [rpc.client(contract), rpc.client(other)]
    for (let i = 0; i < 20; i++) {
      assert.equal(await who.who(i, { timeoutMs: 10_000 }), 'who')
      assert.equal(await rest['where, exactly?'](i, { timeoutMs: 10_000 }), 'here')
    }
    const unknown = defineContract('test.Who', { why: method<number, string>() })
    const patient = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 300 })
    await assert.rejects(patient.client(unknown).why(1), {
      code: 'SETTEE_RPC_UNKNOWN_METHOD',
      message: /no provider of "test\.Who:1\.0" has the method "why" .* the methods are .*who/,
      retryable: false,
    })
  })

  test('a provider that comes back with another contract is known by the new one', async (t) => {
    const registry = await startRegistry(t)
    const provider = join(t, registry, 'a')
    const server = createServer(t)
    server.serve(contract, { who: () => 'a' })
    await server.start()
    const publish = (methods: string): Promise<void> =>
      provider.publish('test.Who:1.0@DEFAULT', `${server.address}?settee=1&methods=${methods}`)
        .acknowledged
    await publish('what')
    const consumer = join(t, registry, 'consumer')
    const rpc = createClient(t, { registry: consumer, connectWaitMs: 10_000 })
    const waiting = rpc.client(contract).who(1, { timeoutMs: 10_000 })
    const isKnown = createSignal()
    consumer.subscribe('test.Who:1.0@DEFAULT', () => isKnown.send())
    await isKnown.came
    await publish('what%2Cwho')
    assert.equal(await waiting, 'a')
  })

  test('a provider that advertises another port asks for proofs that expire', async (t) => {
    const registry = await startRegistry(t)
    const announced = Promise.withResolvers<string>()
    join(t, registry, 'observer').subscribe('test.Who:1.0@DEFAULT', ([url]) => {
      if (url !== undefined) announced.resolve(url)
    })
    const server = createServer(t, { registry: join(t, registry, 'a'), advertise: '127.0.0.1:1' })
    server.serve(contract, { who: () => 'a' })
    await server.start()
    assert.match(await announced.promise, /^127\.0\.0\.1:1\?.*&proofs=2&/)
  })

  test('if the registry is unreachable, the error of a call says so', async (t) => {
    const gone = createRegistryServer({ port: 0 })
    await gone.start()
    const { address } = gone
    await gone.stop()
    const registry = createRegistryClient({ address, application: 'consumer' })
    t.after(() => registry.close())
    const rpc = createClient(t, { registry, connectWaitMs: 50, maxAttempts: 1 })
    await assert.rejects(rpc.client(contract).who(1), {
      code: 'SETTEE_RPC_UNREACHABLE',
      message: new RegExp(`providers of "test\\.Who.* registry at ${address} is unreachable since`),
    })
  })

  test('calls continue while the registry is unreachable', async (t) => {
    const registry = await startRegistry(t)
    await startProvider(t, registry, 'a')
    const rpc = createClient(t, { registry: join(t, registry, 'consumer'), connectWaitMs: 10_000 })
    const client = rpc.client(contract)
    await client.who(1, { timeoutMs: 10_000 })
    await registry.stop()
    for (let i = 0; i < 20; i++) assert.equal(await client.who(i), 'a')
  })
})
