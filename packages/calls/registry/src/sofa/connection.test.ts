import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { test, type TestContext } from 'node:test'
import { BoltFrame, BoltPeer, frameLength } from '@settee/bolt/internal'
import { createManualClock, processLogger, systemClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { Connection, FrameSplitter, TimerWheel } from '@settee/wire/internal'
import { createServiceName } from '../protocol/names.ts'
import { createRegistryServer, type RegistryServerOptions } from '../server/server.ts'
import { encodeList } from './lists.ts'
import {
  callSofa,
  createSofaAnswer,
  readSofaMessage,
  sofaMessageNameOf,
  type SofaMessages,
} from './messages.ts'
import { repeatMs } from './subscriber.ts'

const base = { dataId: 'Stock', registId: 'id', eventType: 'REGISTER', version: 1n }

async function start(t: TestContext, options: RegistryServerOptions = {}) {
  const clock = createManualClock()
  const warnings: string[] = []
  const log = { ...processLogger, warn: (text: unknown) => void warnings.push(String(text)) }
  const settings = { port: 0, warmUpMs: 0, pushPauseMs: 0, clock, log, ...options }
  const server = createRegistryServer(settings)
  await server.start()
  t.after(() => server.stop())
  const readUrls = (name = 'Stock') =>
    server.directory.read(createServiceName(name))!.endpoints.map(({ url }) => url)
  const open = (answersPushes = true) => openClient(t, server.port, answersPushes)
  return { server, clock, warnings, readUrls, open }
}

async function openClient(t: TestContext, port: number, answersPushes: boolean) {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  t.after(() => socket.destroy())
  const pushes: SofaMessages['ReceivedData'][] = []
  const configGroups: unknown[] = []
  let peer!: BoltPeer
  const onRequest = (frame: BoltFrame): void => {
    if (sofaMessageNameOf(frame) === 'ReceivedData')
      pushes.push(readSofaMessage('ReceivedData', frame))
    else configGroups.push(readSofaMessage('ReceivedConfigData', frame).group)
    if (answersPushes) peer.answer(createSofaAnswer(frame, 'Result', { success: true }))
  }
  const options = { clock: systemClock, wheel: new TimerWheel({ clock: systemClock }), onRequest }
  const accept = (connection: Connection) => (peer = new BoltPeer({ connection, ...options }))
  new Connection(socket, frameLength, accept)
  const send = (name: `${'Publisher' | 'Subscriber' | 'Configurator'}Register`, fields = {}) =>
    callSofa(peer, name, { ...base, ...fields }, 60_000)
  return {
    socket,
    peer,
    pushes,
    configGroups,
    send,
    publish: (urls: string[], fields = {}) =>
      send('PublisherRegister', { dataList: urls.map((data) => ({ data })), ...fields }),
    /** Resolves when the server has handled all earlier frames, and sent what they cause. */
    sync: () => callSofa(peer, 'SyncConfigRequest', {}, 60_000),
    nextPush: () => until(() => pushes.shift()),
  }
}

function urlsOf({ data }: SofaMessages['ReceivedData']): unknown[] {
  return Object.values(data!).flatMap((boxes) => boxes.map((box) => box.data))
}

for (const version of ['5.4.3', '6.5.6']) {
  test(`serves the recorded requests of registry-client-all ${version}`, async (t) => {
    const { server } = await start(t)
    const socket = connect(server.port, '127.0.0.1')
    t.after(() => socket.destroy())
    const received: [string, unknown][] = []
    const splitter = new FrameSplitter(frameLength, 2 ** 20, ({ chunk, offset, remaining }) => {
      const frame = new BoltFrame()
      frame.load(chunk, offset, offset + remaining)
      const name = sofaMessageNameOf(frame)!
      received.push([name, readSofaMessage(name, frame)])
    })
    socket.on('data', (chunk: Buffer) => splitter.push(chunk))
    const file = new URL(`../../test/fixtures/sofa-client-${version}.txt`, import.meta.url)
    for (const [hex] of readFileSync(file, 'utf8').matchAll(/[\da-f]+$/gm)) socket.write(hex, 'hex')
    await until(() => received.length === 6)
    const all = (name: string) => received.filter(([one]) => one === name).map(([, one]) => one)
    assert.partialDeepStrictEqual(
      all('RegisterResponse'),
      [0n, 1n, 1n].map((echoed) => ({ success: true, refused: false, version: echoed })),
    )
    const segment = 'DefaultDataCenter'
    assert.partialDeepStrictEqual(all('SyncConfigResponse'), [{ availableSegments: [segment] }])
    assert.partialDeepStrictEqual(all('ReceivedConfigData'), [{ group: 'SOFA', dataBox: null }])
    const data = { GZ00A: [{ data: '10.0.0.7:12200' }] }
    assert.partialDeepStrictEqual(all('ReceivedData'), [
      { dataId: 'Stock', group: 'SOFA', segment, scope: 'zone', localZone: 'GZ00A', data },
    ])
  })
}

test("versions follow the client's timestamp, and a repeated request does not restart them", async (t) => {
  const { open, clock, warnings } = await start(t)
  const timestamp = BigInt(clock.now() + 3_600_000)
  const client = await open()
  const versions: bigint[] = []
  await client.send('SubscriberRegister', { timestamp })
  versions.push((await client.nextPush()).version!)
  await client.send('SubscriberRegister', { timestamp })
  await client.publish(['a'])
  versions.push((await client.nextPush()).version!)
  const later = await (await start(t)).open()
  await later.send('SubscriberRegister', { timestamp: timestamp + 1n })
  versions.push((await later.nextPush()).version!)
  assert.ok(versions[0]! < versions[1]! && versions[1]! < versions[2]!, versions.join())
  assert.match(warnings.join(), /its clock is 60 min ahead/)
})

test('the second of two close pushes is repeated once, and a single push is not', async (t) => {
  const { open, clock } = await start(t)
  const client = await open()
  const advance = async (): Promise<unknown[]> => {
    await client.sync()
    clock.advance(repeatMs)
    await client.sync()
    return client.pushes.splice(0).map(urlsOf)
  }
  await client.send('SubscriberRegister')
  await client.nextPush()
  assert.deepEqual(await advance(), [])
  for (const url of ['a', 'b']) {
    await client.publish([url])
    await client.nextPush()
  }
  assert.deepEqual([await advance(), await advance()], [[['b']], []])
})

test("SOFARPC's configurator gets its push at least a second after the list, and others at once", async (t) => {
  const { open, clock } = await start(t)
  const [client, leaving] = [await open(), await open()]
  const advance = async (ms: number): Promise<unknown[]> => {
    clock.advance(ms)
    await client.sync()
    return client.configGroups.splice(0)
  }
  // The worst case: the registry's next tick is about to come.
  clock.advance(999)
  await client.send('SubscriberRegister', { group: 'SOFA' })
  for (const group of ['SOFA.CONFIG', 'other']) await client.send('ConfiguratorRegister', { group })
  await leaving.send('ConfiguratorRegister', { group: 'SOFA.CONFIG' })
  leaving.socket.destroy()
  await client.nextPush()
  assert.deepEqual(
    [await advance(1000), await advance(1000), await advance(5000)],
    [['other'], ['SOFA.CONFIG'], []],
  )
})

test('only SOFARPC is spared the entries that it cannot use', async (t) => {
  const { open, warnings } = await start(t)
  const client = await open()
  const urls = ['h:1/?p=1', 'bolt://h:2', 'h:3?doc=a://b:c', 'tri://h:4', '[::1]:5', 'h:port', '']
  const forBolt = ['h:1/?p=1', 'bolt://h:2', 'h:3?doc=a%3A//b:c']
  for (const [names, wanted] of [
    [{ dataId: 'Stock' }, urls],
    [{ dataId: 'Stock@DEFAULT' }, forBolt],
    [{ dataId: 'Stock@tri', group: 'SOFA' }, [...forBolt, 'tri://h:4']],
  ] as const) {
    await client.publish(urls, names)
    await client.send('SubscriberRegister', { ...names, registId: names.dataId })
    assert.deepEqual(urlsOf(await client.nextPush()), wanted)
  }
  assert.match(warnings.join('\n'), /"Stock@DEFAULT" omits "tri:\/\/h:4"/)
})

test('subscribers with the same view share the bytes of a list', () => {
  const endpoints = [{ url: 'h:1', application: '', zone: '__proto__', isKept: false }]
  const encode = (version: number, zone: string) =>
    encodeList({ version, endpoints }, { zone, form: 'text' }).bytes
  assert.equal(encode(1, '__proto__'), encode(2, '__proto__'))
  assert.deepEqual(
    [encode(1, '__proto__').includes('h:1'), encode(1, 'b').includes('h:1')],
    [true, false],
  )
})

test('kept endpoints are pushed only if the subscriber can call no other', () => {
  const encode = (url: string, zone: string, viewZone?: string) => {
    const endpoints = [
      { url: 'lost:1', zone: 'a', isKept: true, application: '' },
      { url, zone, isKept: false, application: '' },
    ]
    return encodeList({ version: 1, endpoints }, { zone: viewZone, form: 'bolt' }).bytes
  }
  assert.ok(encode('live:1', 'a').includes('live:1'))
  assert.ok(!encode('live:1', 'a').includes('lost:1'))
  assert.ok(!encode('live:1', 'b').includes('lost:1'))
  assert.ok(encode('live:1', 'b', 'a').includes('lost:1'))
  assert.ok(encode('live:1?weight=0', 'a').includes('lost:1'))
  assert.ok(encode('tri://live:1', 'a').includes('lost:1'))
})

test('an invalid registration is refused for good, and one above a limit may be repeated', async (t) => {
  const { open, warnings, readUrls } = await start(t, { limits: { maxRegistrationsPerData: 1 } })
  const client = await open()
  for (const fields of [{ scope: 'rack' }, { eventType: 'X' }, { registId: 'x'.repeat(1025) }]) {
    const response = await client.send('SubscriberRegister', fields)
    assert.partialDeepStrictEqual(response, { success: true, refused: true, version: 1n })
  }
  await client.publish(['a'])
  for (let round = 0; round < 3; round++) {
    const response = await client.publish(['b'], { registId: 'second' })
    assert.partialDeepStrictEqual(response, { success: false, refused: false })
  }
  assert.equal(warnings.filter((text) => text.includes('which is the limit')).length, 1)
  await client.publish([], { eventType: 'UNREGISTER', version: 2n })
  await client.publish(['b'], { registId: 'second' })
  assert.deepEqual(readUrls(), ['b'])
})

test('malformed and oversized requests affect only their sender', async (t) => {
  const { open, readUrls } = await start(t)
  const [client, other] = [await open(), await open()]
  await other.publish(['a'], { registId: 'other' })
  const malformed = await callSofa(client.peer, 'PublisherRegister', [Buffer.from('O\xff')], 60_000)
  assert.deepEqual([malformed.success, malformed.refused], [false, false])
  assert.match((await client.publish(['x'.repeat(70_000)])).message!, /the limit is 65536/)
  const push = { dataId: 'Stock', subscriberRegistIds: [] }
  assert.match((await callSofa(client.peer, 'ReceivedData', push, 60_000)).message!, /not support/)
  assert.deepEqual(readUrls(), ['a'])
})

test('a client that answers no push has a bounded number of pushes pending', async (t) => {
  const { open } = await start(t)
  const [client, provider] = [await open(false), await open()]
  await client.send('SubscriberRegister')
  for (const url of ['a', 'b', 'c']) await provider.publish([url])
  const requests = Array.from({ length: 1001 }, () => client.send('ConfiguratorRegister'))
  const failures = (await Promise.all(requests)).filter(({ success }) => !success)
  assert.deepEqual([failures.length, client.pushes.length], [1, 1])
})

test('a silent connection is closed after 90 s, and its endpoints go within 2 s more', async (t) => {
  const { server, open, clock, readUrls } = await start(t)
  const client = await open()
  await client.publish(['a'])
  const advance = (seconds: number): void => {
    for (let second = 0; second < seconds; second++) clock.advance(1000)
  }
  advance(85)
  await client.sync()
  let silentSeconds = 0
  while (server.connectionCount > 0 && silentSeconds < 200) {
    advance(1)
    silentSeconds++
    await new Promise(setImmediate)
  }
  assert.ok(silentSeconds >= 90 && silentSeconds < 200, `${silentSeconds} s`)
  assert.deepEqual(readUrls(), ['a'])
  advance(2)
  assert.deepEqual(readUrls(), [])
})
