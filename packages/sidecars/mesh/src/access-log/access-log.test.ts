import assert from 'node:assert/strict'
import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { silentMeter } from '@settee/kit/internal'
import { until } from '@settee/test-support/until'
import { startDocument, upstreamAt } from '../../test/support/document.ts'
import { openClient, startServer, wires } from '../../test/support/frames.ts'
import { answer, ask, dial, startManualServer } from '../../test/support/http1.ts'
import { answerOk, dialHttp2, startManualHttp2 } from '../../test/support/http2.ts'
import { silentLogger } from '../../test/support/sidecar.ts'
import { checkMeshDocument, resolveMeshDocument } from '../config/document.ts'
import type { WriteResult } from './destinations.ts'
import { formatGoDuration } from './fields.ts'
import { LineWriter } from './writer.ts'

const summary =
  '{protocol} {service} {method} {path} {status} {grpcStatus} {outcome} {error} {attempts} {bytesReceived} {bytesSent}'

function documentOf(accessLog: unknown, port: number, listener: object = {}) {
  return {
    accessLog,
    listeners: { main: { address: 0, to: 'app', ...listener } },
    upstreams: { app: upstreamAt(port) },
  }
}

test('HTTP/1.1: responses, refusals, answers, leaving clients and tunnels get a line', async (t) => {
  const server = await startManualServer(t)
  const routes = [
    { path: '/up', respond: { body: 'yes' } },
    { name: 'closed', path: '/closed', to: 'app' },
  ]
  const { port, readLines } = await startDocument(t, {
    ...documentOf({ to: 'a.log', format: summary }, server.port, { routes }),
    rules: { flow: [{ resource: 'closed', count: 0 }] },
  })
  const client = dial(t, port, `${ask('POST /pay?card=4111', 'Content-Length: 2')}hi`)
  const upstream = await server.accept()
  await upstream.read('hi')
  upstream.send(answer(201, 'done'))
  await client.read('done')
  await client.send(ask('GET /up')).read('yes')
  await client.send(ask('GET /closed')).read('SETTEE_MESH_LIMITED: ')
  await dial(t, port, ask('GET /', 'no colon')).readAll()
  const upgrade = ['Connection: upgrade', 'Upgrade: websocket']
  const tunnel = dial(t, port, ask('GET /chat', ...upgrade))
  await upstream.read()
  upstream.send(['HTTP/1.1 101 X', ...upgrade, '', 'hello'].join('\r\n'))
  await tunnel.read('hello')
  tunnel.send('bye')
  await upstream.read('bye')
  tunnel.socket.resetAndDestroy()
  await readLines('a.log', 5)
  client.send(ask('GET /slow'))
  await (await server.accept()).read()
  client.socket.resetAndDestroy()
  assert.deepEqual(await readLines('a.log', 6), [
    'http1 - POST /pay 201 - ok - 1 2 4',
    'http1 - GET /up 200 - answered - 0 0 3',
    'http1 - GET /closed 429 - refused SETTEE_MESH_LIMITED 0 0 0',
    '- - - - 400 - refused SETTEE_MESH_BAD_REQUEST 0 0 0',
    'http1 - GET /chat 101 - ok - 1 3 5',
    'http1 - GET /slow - - cancelled - 1 0 0',
  ])
})

test('HTTP/2: a line has the status of gRPC, also if the sidecar sets it', async (t) => {
  const server = await startManualHttp2(t)
  const routes = [{ protocols: 'grpc', method: 'old', respond: 403 }]
  const format = `${summary} {responseHeader.Content-Type}`
  const { port, readLines } = await startDocument(
    t,
    documentOf({ to: 'a.log', format }, server.port, { routes }),
  )
  const client = dialHttp2(t, port)
  const call = client.ask()
  const arrived = await server.accept()
  await new Promise((resolve) => arrived.stream.once('data', resolve))
  answerOk(arrived)
  await call
  await client.ask({ ':path': '/shop.Bank/old' }, '')
  const left = client.open()
  await server.accept()
  left.destroy(new Error('gone'))
  assert.deepEqual(await readLines('a.log', 3), [
    'http2 shop.Bank pay /shop.Bank/pay 200 0 ok - 1 7 2 application/grpc',
    'http2 shop.Bank old /shop.Bank/old 200 7 answered - 0 0 0 -',
    'http2 shop.Bank pay /shop.Bank/pay - - cancelled - 1 0 0 -',
  ])
})

for (const [protocol, okStatus] of [
  ['bolt', 0],
  ['dubbo', 20],
] as const) {
  test(`${protocol}: a line has the status and the sizes of the frames`, async (t) => {
    const wire = wires[protocol]
    const server = await startServer(t, wire)
    const { port, readLines } = await startDocument(
      t,
      documentOf({ to: 'a.log', format: 'json' }, server.port),
    )
    const client = openClient(t, wire, port)
    const response = client.send(wire.request(1))
    ;(await server.next()).respond()
    const bytesSent = (await response).length
    client.socket.write(wire.request(2))
    ;(await server.next()).socket.destroy()
    const [first, second] = (await readLines('a.log', 2)).map((one) => JSON.parse(one) as object)
    assert.partialDeepStrictEqual(first, {
      protocol,
      method: 'pay',
      status: okStatus,
      outcome: 'ok',
      client: '127.0.0.1',
      clientPort: client.socket.localPort,
      localAddress: `127.0.0.1:${port}`,
      route: 'main/default',
      endpoint: `127.0.0.1:${server.port}`,
      bytesReceived: wire.request(1).length,
      bytesSent,
    })
    assert.partialDeepStrictEqual(second, {
      status: null,
      outcome: 'failed',
      error: 'SETTEE_MESH_CONNECTION_LOST',
    })
  })
}

test('TCP: a connection gets one line at its end, also if a stop ends it', async (t) => {
  const server = await startManualServer(t)
  const document = documentOf({ to: 'a.log', format: summary }, server.port, { protocols: 'tcp' })
  const { port, readLines, sidecar } = await startDocument(t, {
    ...document,
    limits: { drainTimeoutMs: 0 },
  })
  const client = dial(t, port, 'ping')
  const upstream = await server.accept()
  await upstream.read('ping')
  upstream.send('pong!')
  await client.read('!')
  await sidecar.stop()
  assert.match((await readLines('a.log', 0)).join('\n'), /^tcp - - - - - \w+ - 1 4 5$/)
})

test("a client's text stays inside its field, in text and in JSON", async (t) => {
  const logs = [
    { to: 'a.log', format: '{method} "{header.a}" {header.b}|{header.c} {{end}}' },
    { to: 'b.log', fields: { m: 'method', a: 'header.a', c: 'header.c' } },
  ]
  const { port, readLines } = await startDocument(t, {
    listeners: { main: { address: 0, protocols: 'bolt', respond: 404, accessLog: logs } },
  })
  const client = openClient(t, wires.bolt, port)
  const method = 'a b\r\n\u001b[2J\u009b\u2028\u202e|'
  await client.call({ method, headers: { a: 'x" y\\', b: '-', c: '李' } })
  await client.call({ headers: { a: '\n'.repeat(9000), c: '"'.repeat(9000) } })
  const [text, json] = [await readLines('a.log', 2), await readLines('b.log', 2)]
  assert.equal(
    text[0],
    String.raw`a\x20b\x0d\x0a\x1b[2J\x9b\u2028\u202e\x7c "x\x22 y\x5c" \x2d|\u674e {end}`,
  )
  assert.deepEqual(JSON.parse(json[0]!), { m: method, a: 'x" y\\', c: '李' })
  assert.doesNotMatch(json[0]!, /[\p{Cc}\u2028\u202e]/u)
  assert.match(text[1]!, /^pay "(\\x0a)+\.\.\." -\|(\\x22)+\.\.\. \{end\}$/)
  assert.partialDeepStrictEqual(JSON.parse(json[1]!), { m: 'pay' })
  assert.ok(text[1]!.length < 4096 && json[1]!.length < 4096)
})

test('both versions of HTTP log the same text and the same X-Forwarded-For (Envoy 22996, 3757)', async (t) => {
  const fields = ['host', 'city', 'old', 'x-forwarded-for'].map((name) => `header.${name}`)
  const accessLog = { to: 'a.log', fields: ['path', 'query', ...fields] }
  const { port, readLines } = await startDocument(t, {
    listeners: { main: { address: 0, protocols: ['http', 'grpc'], respond: 204, accessLog } },
  })
  const toBytes = (text: string) => Buffer.from(text).toString('latin1')
  const target = toBytes('/café?李')
  const headers = { city: toBytes('Köln\u2028北京'), old: 'Köln', 'x-forwarded-for': '127.0.0.9' }
  const lines = Object.entries(headers).map((pair) => pair.join(': '))
  await dial(t, port, ask(`GET ${target}`, ...lines)).read()
  const head = { ':path': target, ':authority': 'shop', 'content-type': 'text/plain' }
  await dialHttp2(t, port).ask({ ...head, ...headers })
  for (const line of await readLines('a.log', 2)) {
    const expected = ['/café', '李', 'shop', 'Köln\u2028北京', 'Köln', '127.0.0.9, 127.0.0.1']
    assert.deepEqual(Object.values(JSON.parse(line) as object), expected)
    assert.ok(!line.includes('\u2028'))
  }
})

test('the default formats have no secrets, and a log survives a rotation and a reload', async (t) => {
  const documentWith = (accessLog: unknown) => ({
    accessLog,
    listeners: { main: { address: 0, protocols: 'http', respond: 204 } },
  })
  const { port, readLines, dir, sidecar } = await startDocument(
    t,
    documentWith(['new/a.log', { to: 'b.log', format: 'json' }]),
  )
  const client = dial(t, port)
  const trace = `traceparent: 00-${'a'.repeat(32)}-${'b'.repeat(16)}-00`
  await client
    .send(ask('GET http://shop/1?key=secret', 'Authorization: secret', 'Cookie: secret', trace))
    .read()
  const lines = [...(await readLines('new/a.log', 1)), ...(await readLines('b.log', 1))]
  assert.match(
    lines[0]!,
    /^\S+Z main 127.0.0.1 http1 shop - GET \/1 204 - answered - [\d.]+ 0 0 main\/default - a{32}$/,
  )
  assert.doesNotMatch(lines.join(), /secret/)
  renameSync(join(dir, 'b.log'), join(dir, 'b.log.1'))
  await sidecar.configure(
    resolveMeshDocument(documentWith({ to: 'b.log', format: '{path}' }), dir).config,
  )
  await client.send(ask('GET /2')).read()
  assert.deepEqual(await readLines('b.log', 1), ['/2'])
  assert.deepEqual(await readLines('b.log.1', 1), [lines[1]])
  const unusable = resolveMeshDocument(documentWith('b.log/c.log'), dir).config
  await assert.rejects(sidecar.configure(unusable), /b\.log is not a folder/)
})

test('lines that cannot be written are counted and reported', async (t) => {
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (text: unknown) => void warnings.push(String(text)) }
  const listeners = { main: { address: 0, protocols: 'http', respond: 204 } }
  const { port, sidecar, dir } = await startDocument(t, { accessLog: 'a.log', listeners }, { log })
  mkdirSync(join(dir, 'a.log'))
  const client = dial(t, port)
  for (const path of ['/1', '/2', '/3']) await client.send(ask(`GET ${path}`)).read()
  await until(async () => (await sidecar.status()).droppedLogLines === 3)
  await sidecar.stop()
  const counts = warnings.map((one) => Number(/has dropped (\d+) lines?: .*EISDIR/.exec(one)![1]))
  assert.equal(counts[0]! + (counts[1] ?? 0), 3)
})

test('a slow destination gets whole lines in order, and each other line is counted', async () => {
  const clock = createManualClock()
  const host = { clock, log: silentLogger, meter: silentMeter, droppedLogLines: 0 }
  const results: WriteResult[] = [
    { writtenBytes: 2 },
    { writtenBytes: 3, error: new Error('full') },
  ]
  let [written, isStuck] = ['', false]
  const destination = (bytes: Buffer): WriteResult => {
    const result = results.shift() ?? { writtenBytes: isStuck ? 0 : bytes.length }
    written += bytes.toString('utf8', 0, result.writtenBytes)
    return result
  }
  const writer = new LineWriter('test', destination, host)
  const advanceUntil = (check: () => boolean) =>
    until(check, { intervalMs: 0, onPoll: () => clock.advance(10) })
  for (const line of ['aaa\n', 'bbb\n', 'ccc\n', 'ddd\n']) writer.add(line, 12)
  assert.equal(host.droppedLogLines, 1)
  await advanceUntil(() => host.droppedLogLines === 3)
  writer.add('eee\n', 12)
  await advanceUntil(() => written === 'aaa\nb\neee\n')
  isStuck = true
  writer.add('fff\n', 12)
  const finished = writer.finish(50)
  await advanceUntil(() => host.droppedLogLines === 4)
  await finished
})

test('a log that could not work as it is written is refused', () => {
  const cases: [unknown, RegExp][] = [
    [{ format: '{stauts}' }, /unknown field "stauts"; did you mean "status"/],
    [{ fields: ['time', 'constructor'] }, /unknown field "constructor"/],
    [{ format: '{status' }, /lone "\{"/],
    [{ format: '%status%' }, /a line with fields/],
    [{ format: '{time}\n{status}' }, /line break/],
    [{ format: '{header.Authorization}' }, /allowSecrets/],
    [{ fields: { a: 'responseHeader.set-cookie' } }, /allowSecrets/],
    [{ format: 'text', fields: 'time' }, /no effect/],
    [['stdout', '/dev/stdout'], /repeats the destination/],
    [true, /must be stdout/],
  ]
  for (const [log, message] of cases)
    assert.throws(() => checkMeshDocument(documentOf(log, 1)), message)
  checkMeshDocument(documentOf({ format: '{header.cookie}', allowSecrets: true }, 1))
})

test('durations have the notation of Go', () => {
  const texts = [0, 0.25, 1.5, 1000, 90_000, 3_601_500].map(formatGoDuration)
  assert.deepEqual(texts, ['0s', '250µs', '1.5ms', '1s', '1m30s', '1h0m1.5s'])
})
