/** The registry and its clients recover from lost, refused and delayed messages. */
import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { BoltPeer, frameLength, type BoltFrame } from '@settee/bolt/internal'
import {
  createManualClock,
  isSetteeError,
  processLogger,
  systemClock,
  type Clock,
} from '@settee/kit'
import { untilWith } from '@settee/test-support/until'
import { Listener, TimerWheel } from '@settee/wire/internal'
import {
  createRegistryClient,
  type RegistryClient,
  type RegistryClientOptions,
} from './client/registry-client.ts'
import type { PublisherRegister } from './protocol/messages.ts'
import {
  comparisonTemplate,
  contentOf,
  createAnswer,
  publisherTemplate,
} from './protocol/templates.ts'
import {
  createRegistryServer,
  type RegistryServer,
  type RegistryServerOptions,
} from './server/server.ts'
import { connectConsumer } from '../test/support/consumer.ts'

async function startServer(
  t: TestContext,
  options: RegistryServerOptions = {},
): Promise<RegistryServer> {
  const server = createRegistryServer({ port: 0, warmUpMs: 0, pushPauseMs: 0, ...options })
  await server.start()
  t.after(() => server.stop())
  return server
}

function connectClient(
  t: TestContext,
  address: string,
  options: Partial<RegistryClientOptions> = {},
): RegistryClient {
  const client = createRegistryClient({ application: 'test', address, ...options })
  t.after(() => client.close())
  return client
}

const until = untilWith({ intervalMs: 0 })

describe('a consumer', () => {
  test('that is stalled has at most one pending list, and gets the newest when it resumes', async (t) => {
    const server = await startServer(t)
    const consumer = await connectConsumer(t, server.port, 'shop')
    const provider = connectClient(t, server.address)
    let promptCount = 0
    connectClient(t, server.address).subscribe('shop', ({ length }) => (promptCount = length))
    const first = await consumer.next()
    for (let i = 1; i <= 50; i++) await provider.publish('shop', String(i)).acknowledged
    await until(() => promptCount === 50)
    assert.deepEqual([first.urls, consumer.pushes], [[], []])
    first.answer(true)
    assert.equal((await consumer.next()).urls.length, 50)
  })

  test('that refuses a push gets it again until it accepts one', async (t) => {
    const clock = createManualClock()
    const server = await startServer(t, { clock })
    const consumer = await connectConsumer(t, server.port, 'shop')
    for (let i = 0; i < 20; i++) {
      const push = await consumer.next()
      push.answer(i === 19)
      await until(() => consumer.pushes.length > 0 || i === 19, {
        onPoll: () => clock.advance(100),
      })
    }
    const [subscription] = [...server.data.values()][0]!.subscriptions.values()
    await until(() => subscription!.pushedVersion === subscription!.datum.version)
  })

  test('that loses a push gets it again after its next message, and not before', async (t) => {
    const clock = createManualClock()
    const server = await startServer(t, { clock })
    const consumer = await connectConsumer(t, server.port, 'shop')
    await consumer.next()
    for (let i = 0; i < 600; i++) clock.advance(100)
    // The response arrives after everything that the server has sent so far.
    await consumer.ask(comparisonTemplate, { digest: 0 })
    assert.equal(consumer.pushes.length, 0)
    await until(() => consumer.pushes.length > 0, { onPoll: () => clock.advance(100) })
  })

  test('is notified of each change that is visible to it, and of no other', async (t) => {
    const server = await startServer(t)
    const consumer = await connectConsumer(t, server.port, 'shop')
    ;(await consumer.next()).answer(true)
    let version = 0
    const publish = async (fields: Partial<PublisherRegister>): Promise<void> => {
      const register = { dataId: 'shop', registId: 'p', version: ++version, appName: 'a' }
      const dataList = [{ data: '10.0.0.1:1?weight=1' }]
      await consumer.ask(publisherTemplate, { ...register, dataList, ...fields })
    }
    const differences: Partial<PublisherRegister>[] = [
      {},
      { zone: 'west' },
      { dataList: [{ data: '10.0.0.1:1?weight=2' }] },
      { dataList: [{ data: '10.0.0.1:1?weight=2' }, { data: '10.0.0.2:1' }] },
      { dataList: [{ data: '10.0.0.2:1' }, { data: '10.0.0.1:1?weight=2' }] },
      { dataList: [] },
      { eventType: 'UNREGISTER' },
    ]
    for (const fields of differences) {
      await publish(fields)
      const push = await consumer.next()
      const { zone = 'DEFAULT_ZONE', dataList = [{ data: '10.0.0.1:1?weight=1' }] } = fields
      const urls = fields.eventType === 'UNREGISTER' ? [] : dataList.map(({ data }) => data)
      assert.deepEqual([push.urls, Object.keys(push.data)], [urls, urls.length > 0 ? [zone] : []])
      push.answer(true)
      if (fields.eventType === 'UNREGISTER') continue
      await publish({ ...fields, appName: 'another name' })
      assert.deepEqual(consumer.pushes, [], JSON.stringify(fields))
    }
  })
})

describe('client and server', () => {
  test('resynchronize when their states differ', async (t) => {
    const server = await startServer(t)
    const clock = createManualClock()
    const client = connectClient(t, server.address, { clock })
    let urls: readonly string[] = []
    client.subscribe('shop', (pushed) => (urls = pushed))
    await client.publish('shop', 'here').acknowledged
    const datumOf = (): ReturnType<typeof server.data.get> => [...server.data.values()][0]
    const losses: readonly (() => void)[] = [
      // The server has lost a publication.
      () => {
        const [publisher] = datumOf()!.publishers.values()
        publisher!.session.publishers.clear()
        datumOf()!.publishers.clear()
      },
      // A withdrawal was lost: the server has one too many.
      () => {
        const [publisher] = datumOf()!.publishers.values()
        const register = { ...publisher!.register, registId: 'ghost' }
        const ghost = Object.create(publisher!, { register: { value: register } })
        publisher!.session.publishers.add(ghost)
        datumOf()!.publishers.set('ghost', ghost)
      },
      // The consumer lacks a list that the server believes it has.
      () => {
        const datum = datumOf()!
        datum.version++
        for (const subscription of datum.subscriptions.values()) subscription.pushedVersion++
      },
    ]
    const isWhole = (): boolean => {
      const [subscription] = datumOf()?.subscriptions.values() ?? []
      const isPushed = subscription?.pushedVersion === subscription?.datum.version
      return isPushed && datumOf()?.publishers.size === 1 && urls.join() === 'here'
    }
    for (const lose of losses) {
      await until(isWhole)
      const session = [...datumOf()!.subscriptions.values()][0]!.session
      lose()
      await until(
        () => {
          const [subscription] = datumOf()?.subscriptions.values() ?? []
          return subscription !== undefined && subscription.session !== session
        },
        { onPoll: () => clock.advance(100) },
      )
    }
    await until(isWhole)
  })

  test('do not resynchronize while their states agree', async (t) => {
    const server = await startServer(t)
    const clock = createManualClock()
    const client = connectClient(t, server.address, { clock })
    client.subscribe('shop', () => {})
    const withdrawn = client.publish('shop', 'withdrawn')
    await client.publish('shop', 'stays').acknowledged
    const session = [...[...server.data.values()][0]!.publishers.values()][0]!.session
    for (let i = 0; i < 300; i++) {
      if (i === 100) void withdrawn.withdraw()
      clock.advance(100)
      await new Promise(setImmediate)
    }
    const publishers = [...[...server.data.values()][0]!.publishers.values()]
    assert.deepEqual(
      publishers.map(({ session: now, register }) => [now === session, register.dataList[0]!.data]),
      [[true, 'stays']],
    )
  })

  test('a refused publication is retried, and reported once', async (t) => {
    const server = await startServer(t, { limits: { maxRegistrationsPerData: 1 } })
    const first = connectClient(t, server.address).publish('shop', 'first')
    await first.acknowledged
    const clock = createManualClock()
    const warnings: unknown[] = []
    const onWarning = (error: unknown): void => void warnings.push(error)
    const second = connectClient(t, server.address, { clock, onWarning }).publish('shop', 'second')
    await assert.rejects(second.acknowledged, { code: 'SETTEE_REGISTRY_REFUSED' })
    for (let i = 0; i < 200; i++) {
      clock.advance(1000)
      await new Promise(setImmediate)
    }
    assert.equal(warnings.length, 1)
    await first.withdraw()
    const isThere = (): boolean =>
      [...server.data.values()].some(({ publishers }) => publishers.size === 1)
    await until(isThere, { onPoll: () => clock.advance(1000) })
  })

  test('a withdrawal is repeated until the registry accepts it', async (t) => {
    const taken: string[] = []
    let ignored = 3
    const wheel = new TimerWheel({ clock: systemClock })
    const onRequest = (frame: BoltFrame, peer: BoltPeer): void => {
      const register = contentOf(frame) as PublisherRegister
      if (register.eventType === 'UNREGISTER' && ignored-- > 0) return
      taken.push(register.eventType ?? 'comparison')
      const content = { ...register, success: true, refused: false, message: null }
      peer.answer(createAnswer(frame, 'registerResponse', content))
    }
    const listener = new Listener({
      name: 'forgetful',
      port: 0,
      frameLength,
      accept: (connection) => new BoltPeer({ connection, clock: systemClock, wheel, onRequest }),
    })
    await listener.start()
    t.after(() => listener.stop())
    const clock = createManualClock()
    const publication = connectClient(t, listener.address, { clock }).publish('shop', 'x')
    await publication.acknowledged
    const withdrawn = publication.withdraw()
    clock.advance(1000)
    await withdrawn
    await until(() => taken.includes('UNREGISTER'), { onPoll: () => clock.advance(100) })
    assert.equal(ignored, -1)
  })
})

describe('an unreachable registry', () => {
  test('is reported once with its address and start time, and again when it is back', async (t) => {
    const server = createRegistryServer({ port: 0 })
    await server.start()
    const { address, port } = server
    await server.stop()
    const clock = createManualClock(Date.UTC(2026, 0, 2, 3, 4, 5))
    const warnings: unknown[] = []
    const onWarning = (error: unknown): void => void warnings.push(error)
    const published: unknown[] = []
    const log = { ...processLogger, info: (message: unknown) => void published.push(message) }
    const client = connectClient(t, address, { clock, onWarning, log })
    const acknowledged = client.publish('shop', 'x').acknowledged
    await until(() => warnings.length > 0, { onPoll: () => clock.advance(100) })
    for (let i = 0; i < 300; i++) {
      clock.advance(100)
      await new Promise(setImmediate)
    }
    const [warning] = warnings
    assert.equal(warnings.length, 1)
    assert.ok(isSetteeError(warning, 'SETTEE_REGISTRY_UNREACHABLE'))
    assert.match(
      warning.message,
      new RegExp(`${address} is unreachable since 2026-01-02T03:04:05.*ECONNREFUSED`),
    )
    assert.equal(client.outage?.code, 'SETTEE_REGISTRY_UNREACHABLE')
    await startServer(t, { port })
    await until(() => client.outage === undefined, { onPoll: () => clock.advance(100) })
    await acknowledged
    assert.deepEqual(published, [`the registry at ${address} is reachable again`])
  })

  test('is also reported if it accepts connections but does not respond', async (t) => {
    const mute = new Listener({
      name: 'mute',
      port: 0,
      frameLength,
      accept: () => ({ onFrame() {}, onClose() {} }),
    })
    await mute.start()
    t.after(() => mute.stop())
    const clock = createManualClock()
    const warned = Promise.withResolvers<unknown>()
    const client = connectClient(t, mute.address, { clock, onWarning: warned.resolve })
    await until(() => client.isConnected)
    await until(() => client.outage !== undefined, { onPoll: () => clock.advance(100) })
    const timer = setInterval(() => clock.advance(100), 1)
    t.after(() => clearInterval(timer))
    assert.match(String(await warned.promise), /unreachable since .* sent nothing for 20000 ms/)
  })

  test('leaves the lists unchanged if it was only paused', async (t) => {
    // Its clock jumps, as after a pause of the process or the machine.
    const timers = createManualClock(1000)
    let pausedMs = 0
    const clock: Clock = { ...timers, now: () => timers.now() + pausedMs }
    const server = await startServer(t, { clock, warmUpMs: 3000 })
    timers.advance(3000)
    const lists: (readonly string[])[] = []
    connectClient(t, server.address).subscribe('shop', (urls) => lists.push(urls))
    const providers = await connectConsumer(t, server.port, 'other')
    for (const data of ['comes back', 'stays away']) {
      const register = { dataId: 'shop', registId: data, version: 1, dataList: [{ data }] }
      await providers.ask(publisherTemplate, register)
    }
    await until(() => lists.at(-1)?.length === 2)
    pausedMs = 60_000
    const before = lists.length
    // The first events after the pause are connections that the clients have closed in the
    // meantime.
    providers.vanish()
    await until(() => server.connectionCount === 1)
    await connectClient(t, server.address).publish('shop', 'comes back').acknowledged
    await until(() => lists.length > before)
    assert.ok(lists.slice(before).every((urls) => urls.length === 2))
    await until(() => lists.at(-1)!.join() === 'comes back', { onPoll: () => timers.advance(100) })
  })
})
