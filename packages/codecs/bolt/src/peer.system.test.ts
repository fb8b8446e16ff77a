import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { after, test } from 'node:test'
import { createManualClock, type Clock, type SetteeError } from '@settee/kit'
import { Connection, Listener, TimerWheel } from '@settee/wire/internal'
import {
  BoltCall,
  BoltPeer,
  createRequestTemplate,
  createResponseTemplate,
  frameLength,
  holdContent,
  jsonCodec,
  responseStatus,
  type BoltFrame,
  type BoltPeerOptions,
} from './internal.ts'

const cleanUps: (() => unknown)[] = []
after(async () => {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
})

const template = createRequestTemplate({ codec: jsonCodec, className: 'test.Call' })
const answerTemplate = createResponseTemplate({ codec: jsonCodec, className: 'test.Answer' })

class TestCall extends BoltCall {
  readonly template = template
  readonly timeoutMs: number
  content: unknown
  readonly #settled = Promise.withResolvers<unknown>()
  constructor(content: unknown, timeoutMs = 60_000) {
    super()
    this.content = content
    this.timeoutMs = timeoutMs
    this.#settled.promise.catch(() => {})
  }
  get answer(): Promise<unknown> {
    return this.#settled.promise
  }
  override onWait(): void {
    this.content = holdContent(template.codec, this.content, 2 ** 20)
  }
  onAnswer(frame: BoltFrame): void {
    this.#settled.resolve(contentOf(frame))
  }
  onFailure(error: SetteeError): void {
    this.#settled.reject(error)
  }
}

function contentOf(frame: BoltFrame): unknown {
  return jsonCodec.decode(frame.bytes, frame.contentStart, frame.contentEnd)
}

type Options = Omit<BoltPeerOptions, 'connection' | 'wheel' | 'clock'>

function createPeer(connection: Connection, clock: Clock, options: Options): BoltPeer {
  return new BoltPeer({ ...options, connection, clock, wheel: new TimerWheel({ clock }) })
}

/** Echoes each request. */
const echo = (frame: BoltFrame, peer: BoltPeer): void => {
  const content = contentOf(frame)
  const { requestId } = frame
  const status = responseStatus.SUCCESS
  peer.answer({ requestId, template: answerTemplate, status, content, writeHeaders() {} })
}

async function startServer(clock: Clock, options: Options): Promise<number> {
  const accept = (connection: Connection): BoltPeer => createPeer(connection, clock, options)
  const listener = new Listener({ name: 'test', port: 0, frameLength, accept })
  await listener.start()
  cleanUps.push(() => listener.stop())
  return listener.port
}

async function openSocket(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' })
  cleanUps.push(() => socket.destroy())
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

async function openPeer(port: number, clock: Clock, options: Options = {}): Promise<BoltPeer> {
  const socket = await openSocket(port)
  let peer: BoltPeer
  new Connection(socket, frameLength, (connection) => {
    peer = createPeer(connection, clock, options)
    return peer
  })
  return peer!
}

/** A server that reads only on demand and never answers. */
async function startMute(): Promise<{ port: number; accepted: Promise<Socket> }> {
  const accepted = Promise.withResolvers<Socket>()
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    socket.on('error', () => {})
    cleanUps.push(() => socket.destroy())
    accepted.resolve(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  cleanUps.push(() => server.close())
  return { port: (server.address() as { port: number }).port, accepted: accepted.promise }
}

test('both sides call and answer concurrently, with any message size', async () => {
  const clock = createManualClock()
  const opened = Promise.withResolvers<BoltPeer>()
  const onRequest = (frame: BoltFrame, peer: BoltPeer): void => {
    opened.resolve(peer)
    echo(frame, peer)
  }
  const client = await openPeer(await startServer(clock, { onRequest }), clock, { onRequest: echo })
  const first = new TestCall('first')
  client.call(first)
  await first.answer
  const server = await opened.promise
  for (const [count, size] of [
    [20, 3_000_000],
    [300, 100_000],
    [10_000, 100],
  ] as const) {
    const text = 'x'.repeat(size)
    const calls = Array.from({ length: 2 * count }, () => new TestCall(text))
    for (const [i, call] of calls.entries()) (i % 2 === 0 ? client : server).call(call)
    for (const call of calls) assert.equal(await call.answer, text)
  }
})

test('either side can serve requests for more response bytes than its backlog limit', async () => {
  const clock = createManualClock()
  const page = 'x'.repeat(1_000_000)
  const opened = Promise.withResolvers<BoltPeer>()
  // A hundred requests of a few bytes come in one chunk.
  const onRequest = (frame: BoltFrame, peer: BoltPeer): void => {
    opened.resolve(peer)
    const { requestId } = frame
    const status = responseStatus.SUCCESS
    peer.answer({ requestId, template: answerTemplate, status, content: page, writeHeaders() {} })
  }
  const client = await openPeer(await startServer(clock, { onRequest }), clock, { onRequest })
  const first = new TestCall('first')
  client.call(first)
  await first.answer
  for (const peer of [client, await opened.promise]) {
    const calls = Array.from({ length: 100 }, () => new TestCall('a page'))
    for (const call of calls) peer.call(call)
    for (const call of calls) assert.ok((await call.answer) === page)
  }
})

test('heartbeats are exempt from the limits, and do not pile up', async () => {
  const clock = createManualClock()
  const { port, accepted } = await startMute()
  const closed = Promise.withResolvers<SetteeError>()
  const peer = await openPeer(port, clock, { maxPendingCalls: 3, onClose: closed.resolve })
  const calls = Array.from({ length: 3 }, () => new TestCall('no answer', 600_000))
  for (const call of calls) peer.call(call)
  clock.advance(45_000)
  assert.equal(peer.pendingCount, 3)
  assert.equal(peer.connection.isOpen, true)
  const socket = await accepted
  const received = once(socket, 'data')
  socket.resume()
  assert.ok(((await received) as [Buffer])[0].length > 0)
  clock.advance(10_000)
  assert.match((await closed.promise).message, /sent nothing for 50000 ms/)
  for (const call of calls) await assert.rejects(call.answer, { code: 'SETTEE_WIRE_CLOSED' })
})

test('a stalled peer is disconnected with a clear message, and no timer throws', async () => {
  const clock = createManualClock()
  const { port } = await startMute()
  const closed = Promise.withResolvers<SetteeError>()
  const peer = await openPeer(port, clock, { onClose: closed.resolve })
  // A backlog above 1 MiB would end the connection sooner, so no call may be that large.
  while (!peer.connection.isCongested) peer.call(new TestCall('x'.repeat(2 ** 18), 600_000))
  const waiting = new TestCall('y', 600_000)
  peer.call(waiting)
  clock.advance(55_000)
  assert.match((await closed.promise).message, /read nothing for 50000 ms while \d+ bytes wait/)
  await assert.rejects(waiting.answer, { code: 'SETTEE_WIRE_CLOSED' })
  assert.equal(waiting.wasSent, false)
})

test('a queued call keeps the content that it had when it was made', async () => {
  const clock = createManualClock()
  const port = await startServer(clock, { onRequest: echo })
  const peer = await openPeer(port, clock)
  while (!peer.connection.isCongested) peer.call(new TestCall('x'.repeat(2 ** 20)))
  // A loop may reuse one object for many calls.
  const order = { id: 0, tags: [''] }
  const calls: TestCall[] = []
  for (let id = 0; id < 100; id++) {
    order.id = id
    order.tags[0] = `tag ${id}`
    const call = new TestCall(order)
    peer.call(call)
    calls.push(call)
  }
  for (const [id, call] of calls.entries()) {
    assert.deepEqual(await call.answer, { id, tags: [`tag ${id}`] })
  }
})

test('a call that cannot be encoded fails immediately, even while calls are queued', async () => {
  const clock = createManualClock()
  const { port } = await startMute()
  const peer = await openPeer(port, clock)
  const cycle: unknown[] = []
  cycle.push(cycle)
  for (const isCongested of [false, true]) {
    while (isCongested && !peer.connection.isCongested) peer.call(new TestCall('x'.repeat(2 ** 20)))
    const call = new TestCall(cycle)
    peer.call(call)
    await assert.rejects(call.answer, { code: 'SETTEE_BOLT_UNENCODABLE_VALUE' })
  }
})
