import assert from 'node:assert/strict'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { answer, ask } from '../../test/support/http1.ts'
import { answerOk, readOutcome, untilSettled } from '../../test/support/http2.ts'

const { into, result } = await import('@settee/test-support/wasm-filter')
const { buffer, must, refuse, start, startHttp2 } = await import('../../test/support/wasm.ts')

const read = (map: number, name: string) => must(`get_header_map_value #${map} '${name}' ${into}`)
const write = (map: number, name: string, value: string) =>
  must(`replace_header_map_value #${map} '${name}' ${value}`)
const chunked = 'Transfer-Encoding: chunked'
/** Copies the trailer `sum` in both directions, or adds a trailer to a message that has none. */
const trailerFilter = {
  request_body: `(if (local.get $last) (then ${write(1, 'added', "'1'")})) #0`,
  request_trailers: `${read(1, 'sum')} ${write(1, 'copy', result)} #0`,
  response_body: `(if (local.get $last) (then ${write(3, 'added', "'2'")})) #0`,
  response_trailers: `${read(3, 'grpc-status')} ${write(3, 'copy', result)} #0`,
}

test('what a filter has not touched in a path is forwarded as it was sent', async (t) => {
  const append = `(i32.store (i32.add #4096 (i32.load #4)) #${Buffer.from('&z-1').readInt32LE()})`
  const longer = '#4096 (i32.add (i32.load #4) #4)'
  const callbacks = {
    request_headers: `${read(0, ':path')} ${append} ${write(0, ':path', longer)} #0`,
  }
  const [http1, http2] = [await start(t, callbacks), await startHttp2(t, callbacks)]
  for (const path of ['/projects/shop%2Fissues?a', '/a//b;jsessionid=1?a', '/%7e%2f%c3%a9?%2F']) {
    http1.send(ask(`DELETE ${path}`))
    assert.equal((await http1.accept()).head.split(' ')[1], `${path}&z-1`)
    http2.open({ ':path': path }).end()
    assert.equal((await http2.server.accept()).headers[':path'], `${path}&z-1`)
  }
})

test('a filter sees the path that routes see, or with pathAsSent its spelling', async (t) => {
  const callbacks = { request_headers: `${read(0, ':path')} ${write(0, 'seen', result)} #0` }
  const sent = '//%61dmin%2Fx?a'
  for (const [pathAsSent, seen] of [
    [false, '/admin/x?a'],
    [true, sent],
  ] as const) {
    const http1 = await start(t, callbacks, {}, { pathAsSent })
    http1.send(ask(`GET ${sent}`))
    assert.ok((await http1.accept()).head.includes(`seen: ${seen}\r\n`))
    const http2 = await startHttp2(t, callbacks, { pathAsSent })
    http2.open({ ':path': sent }).end()
    assert.equal((await http2.server.accept()).headers['seen'], seen)
  }
})

test('a changed response keeps the spelling and order of its other headers', async (t) => {
  const { send, accept } = await start(t, { response_headers: `${write(2, 'b', "'new'")} #0` })
  const client = send(ask('GET /'))
  ;(await accept()).send(answer(799, 'x', 'Set-Cookie: 1', 'B: old', 'SET-COOKIE: 2'))
  assert.equal(
    await client.read('\nx'),
    answer(799, 'x', 'Set-Cookie: 1', 'B: new', 'SET-COOKIE: 2'),
  )
})

test('a filter changes the method, and the client gets the response to its own', async (t) => {
  const callbacks = { request_headers: `${read(0, 'method')} ${write(0, ':method', result)} #0` }
  const { send, accept } = await start(t, callbacks)
  const client = send(ask('HEAD /', 'Method: GET') + ask('GET /', 'Method: HEAD'))
  const upstream = await accept()
  assert.match(upstream.head, /^GET /)
  assert.match(await upstream.send(answer(200, 'body')).read(), /^HEAD /)
  upstream.send(answer(200, 'body').slice(0, -4))
  assert.equal(await client.read(), answer(200, 'body').slice(0, -4))
  assert.equal(await client.read(), answer(200))
  for (const method of ['CONNECT', 'GET /x HTTP/1.1'])
    assert.match(await send(ask('GET /', `Method: ${method}`)).read(), /500 .*FILTER_FAILED/s)
  const http2 = await startHttp2(t, callbacks)
  http2.open({ method: 'PUT', 'content-type': 'text/plain' }).end('x')
  assert.equal((await http2.server.accept()).headers[':method'], 'PUT')
})

test('HTTP/1.1 trailers are read, changed, and added where there were none', async (t) => {
  const { send, accept, runtime } = await start(t, trailerFilter)
  const client = send(`${ask('POST /', chunked)}1\r\na\r\n0\r\nSum: 7\r\n\r\n`)
  const upstream = await accept()
  assert.equal(await upstream.read(), '1\r\na\r\n0\r\nSum: 7\r\ncopy: 7\r\n\r\n')
  upstream.send(`HTTP/1.1 200 OK\r\n${chunked}\r\n\r\n0\r\nGrpc-Status: 5\r\n\r\n`)
  await client.read()
  assert.equal(await client.read(), '0\r\nGrpc-Status: 5\r\ncopy: 5\r\n\r\n')
  client.send(`${ask('POST /', 'Content-Length: 1')}a`)
  assert.doesNotMatch(await upstream.read(), /content-length/i)
  assert.equal(await upstream.read(), '1\r\na\r\n0\r\nadded: 1\r\n\r\n')
  upstream.send(answer(200, 'b'))
  assert.doesNotMatch(await client.read(), /content-length/i)
  assert.equal(await client.read(), '1\r\nb\r\n0\r\nadded: 2\r\n\r\n')
  const warn = t.mock.method(runtime.log, 'warn')
  client.send(ask('GET /'))
  await upstream.read()
  upstream.send(answer(200, 'bc').slice(0, -1))
  await client.read('\nb')
  upstream.send('c')
  await client.read('c')
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /trailers .* dropped.*content-length/)
})

test('HTTP/2 trailers are read, changed, and added where there were none', async (t) => {
  const { session, server, sidecar, ask: call } = await startHttp2(t, trailerFilter)
  const head = { ':method': 'POST', ':path': '/shop.Bank/pay', 'content-type': 'application/grpc' }
  const first = session.request(head, { waitForTrailers: true }).end('a')
  const outcome = readOutcome(first.on('wantTrailers', () => first.sendTrailers({ sum: '7' })))
  const readTrailers = async () => {
    const arrived = await server.accept()
    const [trailers] = await once(arrived.stream.resume(), 'trailers')
    return { ...arrived, trailers: Object.entries(trailers as object).join(' ') }
  }
  const arrived = await readTrailers()
  answerOk(arrived)
  assert.deepEqual([arrived.trailers, (await outcome)['copy']], ['sum,7 copy,7', '0'])
  const plain = call({ 'content-type': 'text/plain' })
  const { stream, trailers } = await readTrailers()
  stream.respond({ 'content-length': 1 })
  stream.end('b')
  assert.deepEqual([trailers, (await plain)['added'], (await plain)['body']], ['added,1', '2', 'b'])
  await untilSettled(sidecar)
})

test('a trailer does not let a body bypass a filter that waits for its end', async (t) => {
  const judge = `(if (local.get $last) (then ${refuse}))`
  for (const callbacks of [
    { request_body: `${judge} #0`, request_trailers: '#0' },
    { request_body: `${judge} ${buffer}`, request_trailers: `${read(1, 'sum')} #0` },
  ]) {
    const { send } = await start(t, callbacks)
    const client = send(`${ask('POST /', chunked)}1\r\na\r\n0\r\nSum: 7\r\n\r\n`)
    assert.match(await client.read(), /^HTTP\/1.1 401 /)
  }
})

test('an HTTP/2 body is buffered and changed, and a refused one is not forwarded', async (t) => {
  const prefix = (type: number) =>
    `(if (local.get $last) (then ${must(`set_buffer_bytes #${type} #0 #0 '>'`)})) ${buffer}`
  const limit = `(if (i32.gt_u (local.get 1) #5) (then ${refuse}))`
  const callbacks = { request_body: `${limit} ${prefix(0)}`, response_body: prefix(1) }
  const { server, ask: call } = await startHttp2(t, callbacks)
  assert.equal((await call({}, 'too long'))['grpc-status'], '16')
  const outcome = call({ 'content-type': 'text/plain', 'content-length': 2 }, 'ab')
  const { stream, headers } = await server.accept()
  assert.deepEqual([headers['content-length'], await text(stream)], ['3', '>ab'])
  stream.respond({ 'content-length': 1 })
  stream.end('c')
  assert.deepEqual([(await outcome)['content-length'], (await outcome)['body']], ['2', '>c'])
})

test('a filter that refuses a gRPC response chooses the status', async (t) => {
  const response_headers = `${must('send_local_response #200 #0 #0 #0 #0 #0 #0 #7')} #0`
  const { server, ask: call } = await startHttp2(t, { response_headers })
  const outcome = call()
  answerOk(await server.accept(), 'secret')
  assert.deepEqual([(await outcome)['grpc-status'], (await outcome)['body']], ['7', ''])
})

test('the upstream may answer a head before the body, unless a filter buffers that body', async (t) => {
  const { send, accept, clock, runtime } = await start(t, { request_body: '#0' })
  const expecting = send(ask('PUT /', 'Content-Length: 1', 'Expect: 100-continue'))
  assert.match((await accept()).send(answer(417)).head, /Expect: 100-continue/)
  assert.match(await expecting.read(), /^HTTP\/1.1 417 /)
  const waiting = send(ask('PUT /', 'Content-Length: 1'))
  await until(() => runtime.pendingCount === 1)
  clock.advance(50)
  ;(await accept()).send(answer(413))
  assert.match(await waiting.read(), /^HTTP\/1.1 413 /)
})

test('an upgrade passes the header callbacks, which may pause it, and its bytes pass unseen', async (t) => {
  const { send, accept, clock } = await start(t, {
    configure: `${must('set_tick_period_milliseconds #10')} #1`,
    request_headers: `${read(0, 'upgrade')} ${write(0, 'seen', result)} #0`,
    response_headers: `${write(2, 'marked', "'yes'")} (global.set $count (local.get 0)) #1`,
    tick: `(if (global.get $count) (then
      ${must('set_effective_context (global.get $count)')} ${must('continue_stream #1')}
      (global.set $count #0))) #0`,
    request_body: 'unreachable',
    response_body: 'unreachable',
  })
  for (const protocol of ['websocket', 'SPDY/3.1']) {
    const upgrade = ['Connection: upgrade', `Upgrade: ${protocol}`]
    const client = send(ask('GET /', ...upgrade))
    const upstream = await accept()
    assert.ok(upstream.head.includes(`seen: ${protocol}\r\n`))
    upstream.send(['HTTP/1.1 101 Switching Protocols', ...upgrade, '', 'hello'].join('\r\n'))
    await until(() => (clock.advance(10), client.received !== ''))
    assert.match(await client.read(), /^HTTP\/1.1 101 .*marked: yes.*upgrade: /is)
    client.send('ping')
    assert.equal(await upstream.read('ping'), 'ping')
    upstream.send(' pong').socket.end()
    assert.equal(await client.readAll(), 'hello pong')
  }
})
