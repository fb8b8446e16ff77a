import assert from 'node:assert/strict'
import { once } from 'node:events'
import { constants } from 'node:http2'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { answerOk, assertFailure, dialHttp2, readOutcome } from '../../test/support/http2.ts'
import { startManualHttp2, startHttp2Sidecar, untilSettled } from '../../test/support/http2.ts'
import { startSidecar } from '../../test/support/sidecar.ts'
import { cancelStream } from './endings.ts'
import type { Http2Pool } from './pool.ts'

const plain = { ':path': '/pay', 'content-type': 'text/plain' }

test('routes see the version and group of Triple, and change headers and paths', async (t) => {
  const route = (service: string) => ({ match: { service }, setHeaders: { 'X-Route': service } })
  const services = ['shop.Bank:2:gold', 'shop.Bank::gold', 'shop.Bank:1.0:u1', 'shop.Bank:2']
  const rewrite = { match: { path: { prefix: '/old/' } }, rewritePrefix: '/new/' }
  const { server, ask } = await startHttp2Sidecar(t, {
    routes: [...services.map(route), { ...rewrite, setHeaders: { secret: null } }, {}],
  })
  const pass = async (headers: Record<string, string>) => {
    const [outcome, arrived] = [ask(headers), await server.accept()]
    answerOk(arrived)
    await outcome
    return arrived.headers
  }
  for (const [index, headers] of [
    { 'tri-service-version': '2', 'tri-service-group': 'gold' },
    { 'tri-service-group': 'gold' },
    { 'tri-service-version': 'u1', sofa_head_target_service: 'shop.Bank' },
    { 'tri-service-version': '2', 'x-route': 'forged' },
  ].entries()) {
    assert.equal((await pass(headers as never))['x-route'], services[index])
  }
  const seen = await pass({ ...plain, ':path': '/old/a?b=/old/', secret: '1' })
  assert.deepEqual(
    [seen[':path'], seen['secret'], seen['x-forwarded-for']],
    ['/new/a?b=/old/', undefined, '127.0.0.1'],
  )
  for (const path of ['/a/../old/b', '/old%2Fb']) {
    assert.equal((await ask({ ...plain, ':path': path }))[':status'], 400)
  }
  const strict = { 'dubbo.tag': 'canary', 'dubbo.force.tag': 'true' }
  assertFailure(await ask(strict), '14', /no endpoint for the tag "canary"/)
  assertFailure(await ask({ 'grpc-timeout': '1 s' }), '13', /malformed/)
})

test('a gRPC call has only the deadline of its caller or route, and passes it on', async (t) => {
  const routes = [{ match: { method: 'short' }, timeoutMs: 2000 }, {}]
  const limits = { defaultTimeoutMs: 1000 }
  const { server, ask, open, clock, sidecar } = await startHttp2Sidecar(t, { routes, limits })
  const [endless, first] = [ask(), await server.accept()]
  const [limited, second] = [ask({ 'grpc-timeout': '3S' }), await server.accept()]
  const short = { ':path': '/shop.Bank/short', 'grpc-timeout': '1H' }
  const [shortened, third] = [ask(short), await server.accept()]
  const [page] = [ask(plain), await server.accept()]
  const [upload] = [once(open(plain), 'response'), await server.accept()]
  const timeouts = [first, second, third].map(({ headers }) => headers['grpc-timeout'])
  assert.deepEqual(timeouts, [undefined, '3S', '2000m'])
  second.stream.respond({ 'content-type': 'application/grpc' })
  clock.advance(3100)
  for (const outcome of [limited, shortened]) assertFailure(await outcome, '4', /not answered in/)
  assert.deepEqual([(await page)[':status'], (await upload)[0][':status']], [504, 408])
  await until(() => third.stream.rstCode === constants.NGHTTP2_CANCEL)
  answerOk(first)
  assert.equal((await endless)['grpc-status'], '0')
  await untilSettled(sidecar)
})

test('a refused stream is repeated with its body, and any other reset is not', async (t) => {
  const { server, ask, clock, sidecar } = await startHttp2Sidecar(t)
  const repeated = ask({}, 'pay 5')
  const first = await server.accept()
  first.stream.close(constants.NGHTTP2_REFUSED_STREAM)
  await until(() => server.arrived.length === 2, { onPoll: () => clock.advance(10) })
  const second = await server.accept()
  answerOk(second, await text(second.stream.iterator({ destroyOnReturn: false })))
  assert.equal((await repeated)['body'], 'pay 5')

  const { NGHTTP2_REFUSED_STREAM: refused } = constants
  const endings: [string, RegExp, (stream: typeof first.stream) => void][] = [
    ['13', /CONNECTION_LOST.*code 2/, (stream) => stream.destroy(new Error('failed'))],
    ['1', /CONNECTION_LOST.*code 8/, cancelStream],
    ['13', /CONNECTION_LOST.*code 0/, (stream) => stream.destroy()],
    ['13', /without grpc-status/, (stream) => stream.end('half')],
    ['13', /CONNECTION_LOST.*GOAWAY with code 7/, (stream) => stream.session!.goaway(refused)],
    ['13', /CONNECTION_LOST.*lost the connection/, () => server.sockets.at(-1)!.destroy()],
  ]
  for (const [status, message, end] of endings) {
    const outcome = ask()
    end((await server.accept()).stream)
    assertFailure(await outcome, status, message)
  }
  assert.equal(server.arrived.length, 2 + endings.length)
  await untilSettled(sidecar)
})

test('only another sidecar is believed that it has not executed a call', async (t) => {
  const [stopped, server] = [await startManualHttp2(t), await startManualHttp2(t)]
  const routes = [{ retry: { attempts: 1 } }]
  const inbound = await startSidecar(t, { upstreams: { app: [stopped.port] }, routes })
  const bank = { endpoints: [inbound.port, server.port], balancing: 'roundRobin' } as const
  const { port } = await startSidecar(t, { upstreams: { bank } as never })
  await new Promise((resolve) => stopped.server.close(resolve))
  const { ask } = dialHttp2(t, port)
  const refusal = await dialHttp2(t, inbound.port).ask()
  assertFailure(refusal, '14', /CONNECT_FAILED.*ECONNREFUSED/)
  const { 'settee-not-executed': marker, 'settee-error': code } = refusal
  for (const count of [1, 2]) {
    const outcome = ask()
    const passedOn = { 'grpc-status': '14', 'settee-not-executed': marker, 'settee-error': code }
    ;(await server.accept()).stream.respond(passedOn, { endStream: true })
    assert.equal((await outcome)['settee-not-executed'], undefined)
    assert.equal(server.arrived.length, count)
  }
  assert.ok(inbound.sidecar.proxy.listeners.get('main')!.routes[0]!.statistics.requestCount > 1)
})

test('a stream that was reset never looks complete on the other side', async (t) => {
  const { server, open, sidecar } = await startHttp2Sidecar(t)
  for (const head of [{}, plain]) {
    const upload = open(head)
    upload.write('half')
    const { stream } = await server.accept()
    let wasComplete = false
    stream.on('end', () => (wasComplete = !stream.aborted))
    await once(stream, 'data')
    upload.destroy()
    await once(stream, 'close')
    assert.deepEqual([stream.rstCode, wasComplete], [constants.NGHTTP2_CANCEL, false])
  }
  const download = open(plain).end()
  const outcome = readOutcome(download)
  const { stream } = await server.accept()
  stream.write('half')
  await once(download, 'data')
  stream.destroy()
  assert.equal((await outcome)['rstCode'], constants.NGHTTP2_INTERNAL_ERROR)
  await untilSettled(sidecar)
})

test('plain HTTP/2 carries 100 Continue, trailers, HEAD and an early response', async (t) => {
  const { server, session, open } = await startHttp2Sidecar(t)
  const head = { ':method': 'PUT', expect: '100-continue' }
  const put = session.request(head, { waitForTrailers: true })
  put.on('wantTrailers', () => put.sendTrailers({ sum: '7' }))
  const { stream } = await server.accept()
  stream.additionalHeaders({ ':status': 100 })
  await once(put, 'continue')
  stream.resume().respond({ ':status': 202 }, { endStream: true })
  await once(put.resume(), 'end')
  const arrived = Promise.all([once(stream, 'data'), once(stream, 'trailers')])
  put.end('late')
  const [[body], [trailers]] = await arrived
  assert.deepEqual([String(body), trailers.sum], ['late', '7'])

  const outcome = readOutcome(open({ ...plain, ':method': 'HEAD' }).end())
  ;(await server.accept()).stream.respond({ 'content-length': 5 })
  assert.equal((await outcome)['content-length'], '5')
})

test('a side that does not read stops the other, until the stream counts as stalled', async (t) => {
  const { server, open, clock, sidecar } = await startHttp2Sidecar(t, {
    limits: { stallTimeoutMs: 2000 },
  })
  const large = Buffer.alloc(3 * 2 ** 19, 1)
  const call = open().end(large)
  const arrived = await server.accept()
  const turns = async () => {
    for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate)
  }
  await turns()
  assert.ok(server.sockets[0]!.bytesRead < 2 ** 19 && call.session!.socket.bytesWritten < 2 ** 20)
  assert.ok(large.equals(await buffer(arrived.stream.iterator({ destroyOnReturn: false }))))
  answerOk(arrived, large)
  await turns()
  assert.ok(server.sockets[0]!.bytesWritten < 2 ** 20)
  assert.ok(large.equals(await buffer(call)))

  const onPoll = () => clock.advance(500)
  const upload = readOutcome(open().end(large))
  const unread = await server.accept()
  await until(() => unread.stream.closed, { onPoll })
  assertFailure(await upload, '4', /limits.stallTimeoutMs/)
  const download = open().end()
  answerOk(await server.accept(), large)
  await until(() => download.rstCode === constants.NGHTTP2_CANCEL, { onPoll })
  await untilSettled(sidecar)
})

test('a connection is added when streams or their ids run out', async (t) => {
  const { server, ask, endpoint } = await startHttp2Sidecar(
    t,
    {},
    { settings: { maxConcurrentStreams: 2 } },
  )
  const pass = async (count: number) => {
    const outcomes = Array.from({ length: count }, () => ask())
    for (const one of await Promise.all(outcomes.map(() => server.accept()))) answerOk(one)
    for (const outcome of outcomes) assert.equal((await outcome)['grpc-status'], '0')
  }
  await pass(3)
  assert.equal(server.sessions.length, 2)
  for (const { session } of (endpoint().pools.http2 as Http2Pool).connections) {
    ;(session as never as { setNextStreamID(id: number): void }).setNextStreamID(2 ** 31 - 1)
  }
  await pass(3)
  assert.equal(server.sessions.length, 3)
  await until(() => endpoint().connectionCount === 1)
})

test('a server that has gone silent is avoided, and then disconnected', async (t) => {
  const { server, ask, clock, endpoint } = await startHttp2Sidecar(t, {
    limits: { stallTimeoutMs: 20_000 },
  })
  const outcome = ask()
  await server.accept()
  server.sockets[0]!.pause()
  // The session reads from the handle, not from the stream.
  ;(server.sockets[0] as never as { _handle: { readStop(): void } })._handle.readStop()
  clock.advance(12_000)
  assert.match(endpoint().problem!, /not answered a probe/)
  clock.advance(20_000)
  assertFailure(await outcome, '13', /not answered a probe.*limits.stallTimeoutMs/)
})

test('a new connection replaces one that has gone silent, whose calls may still finish', async (t) => {
  const { server, ask, clock, endpoint } = await startHttp2Sidecar(t)
  const running = ask()
  const first = await server.accept()
  const handle = (server.sockets[0] as never as { _handle: Record<string, () => void> })._handle
  handle['readStop']!()
  clock.advance(12_000)
  await until(() => endpoint().problem === undefined)
  const next = ask()
  answerOk(await server.accept())
  assert.deepEqual([(await next)['grpc-status'], server.sockets.length], ['0', 2])
  handle['readStart']!()
  answerOk(first)
  assert.equal((await running)['grpc-status'], '0')
})

test('a small call without an xid is mirrored', async (t) => {
  const shadow = await startManualHttp2(t)
  const routes = [{ to: 'bank', mirror: { upstream: 'shadow', percent: 100 } }]
  const { server, ask, sidecar } = await startHttp2Sidecar(t, {
    routes,
    upstreams: { shadow: [shadow.port] },
  })
  for (const [head, body] of [
    [{ tx_xid: 'a:1:2' }, 'in a transaction'],
    [{}, 'x'.repeat(200_000)],
    [{}, 'small'],
  ] as const) {
    const [outcome, arrived] = [ask(head, body), await server.accept()]
    assert.equal(await text(arrived.stream.iterator({ destroyOnReturn: false })), body)
    answerOk(arrived)
    await outcome
  }
  const copy = await shadow.accept()
  assert.equal(await text(copy.stream.iterator({ destroyOnReturn: false })), 'small')
  answerOk(copy)
  await untilSettled(sidecar)
  assert.equal(shadow.arrived.length, 1)
})

test('a client meets the limits for streams and headers', async (t) => {
  const limits = { maxStreamsPerConnection: 2, maxHeadBytes: 2000 }
  const { server, session, ask } = await startHttp2Sidecar(t, { limits })
  const [outcome, first] = [ask(), await server.accept()]
  assert.equal(session.remoteSettings.maxConcurrentStreams, 2)
  const { rstCode } = await ask({ large: 'x'.repeat(3000) })
  assert.equal(rstCode, constants.NGHTTP2_ENHANCE_YOUR_CALM)
  answerOk(first)
  assert.equal((await outcome)['grpc-status'], '0')
})
