import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { causeOf, openClient, startServer, wires } from '../../test/support/frames.ts'
import { answer, ask } from '../../test/support/http1.ts'
import { answerOk, dialHttp2, startManualHttp2 } from '../../test/support/http2.ts'
import { startSidecar, testConfig } from '../../test/support/sidecar.ts'
import type { Protocol } from '../config/model.ts'

const { assembleFilter, result } = await import('@settee/test-support/wasm-filter')
const { buffer, describe, hasToken, refuse, start } = await import('../../test/support/wasm.ts')

const setUser = (value: string) => `(drop (call $replace_header_map_value #0 'user' ${value}))`
/** It returns "continue" also after its refusal. */
const authorize = `(if ${hasToken} (then ${setUser(result)}) (else ${refuse})) #0`

test('a refused request is not forwarded, and its connection serves the next', async (t) => {
  const { server, send } = await start(t, { request_headers: authorize, response_headers: '#0' })
  const client = send(`${ask('POST /a', 'Content-Length: 1')}x${ask('GET /b', 'Token: ann')}`)
  assert.match(await client.read('no token'), /^HTTP\/1.1 401 /)
  assert.match(await (await server.accept()).read(), /^GET \/b .*user: ann\r\n/s)
})

test('a refused body is not forwarded, even if the callback returns "continue"', async (t) => {
  const { send, runtime } = await start(t, { request_body: `${refuse} #0` })
  await send(`${ask('POST /', 'Content-Length: 1')}x`).read('no token')
  assert.ok(runtime.endpoints.values().every(({ pools }) => pools.http1 === undefined))
})

test('gRPC, Bolt and Dubbo show their request headers, and carry a refusal', async (t) => {
  const callbacks = { request_headers: authorize, response_headers: 'unreachable' }
  const serve = async (protocol: Protocol, port: number) => {
    const options = { protocols: [protocol], requestHeadersOnly: true }
    return (await startSidecar(t, describe(t, callbacks, port, options))).port
  }
  for (const [scheme, wire] of Object.entries(wires)) {
    const frames: Buffer[] = []
    const server = await startServer(t, wire, (one) => (frames.push(one.frame), one.respond()))
    const client = openClient(t, wire, await serve(scheme as Protocol, server.port))
    assert.match(String(await client.send(wire.request(1))), /FILTER_REFUSED: .*401: no token/)
    const response = await client.send(wire.request(2, { headers: { Token: '安' } }))
    assert.deepEqual([causeOf(response), frames.length], ['forwarded', 1])
    assert.match(String(frames[0]), /user.{1,4}安/s)
  }
  const server = await startManualHttp2(t)
  const client = dialHttp2(t, await serve('http2', server.port))
  assert.equal((await client.ask())['grpc-status'], '16')
  const plain = await client.ask({ 'content-type': 'text/plain' })
  assert.deepEqual([plain[':status'], plain['body']], [401, 'no token'])
  const outcome = client.ask({ token: 'ann' })
  const arrived = await server.accept()
  answerOk(arrived)
  assert.deepEqual([arrived.headers['user'], (await outcome)['grpc-status']], ['ann', '0'])
})

test('a filter is refused where requests would bypass it', async (t) => {
  for (const [callback, options, problem] of [
    ['request_body', { protocols: ['http1', 'bolt'] }, /run only in HTTP and gRPC/],
    ['request_headers', { protocols: ['tcp'] }, /plain TCP/],
    ['request_body', { requestHeadersOnly: true }, /no callback that the sidecar would call/],
  ] as const) {
    const config = describe(t, { [callback]: '#0' }, 1, options as never)
    await assert.rejects(startSidecar(t, config), problem)
  }
})

test('a message that is never resumed fails', async (t) => {
  for (const [callback, code] of [
    ['request_headers', 'FAILED'],
    ['request_body', 'FAILED'],
    ['response_headers', 'ABORTED'],
    ['response_body', 'ABORTED'],
  ] as const) {
    const pause = `(drop (call $log #2 'paused')) #1`
    const { send, accept, clock, runtime } = await start(t, {
      response_body: '#0',
      [callback]: pause,
    })
    const info = t.mock.method(runtime.log, 'info')
    const client = send(`${ask('POST /', 'Content-Length: 1')}x`)
    if (code === 'ABORTED') (await accept()).send(answer(200, 'secret')).socket.end()
    await until(() => info.mock.calls.some((call) => String(call.arguments[0]).endsWith('paused')))
    info.mock.restore()
    clock.advance(runtime.limits.defaultTimeoutMs + 1000)
    assert.match(await client.read('in time'), new RegExp(`FILTER_${code}.*has not resumed`, 's'))
  }
})

test('a filter buffers a body only up to its limit', async (t) => {
  const { send, accept, server } = await start(t, { request_body: buffer, response_body: buffer })
  const upload = send(ask('POST /', 'Content-Length: 2000', 'Expect: 100-continue'))
  assert.match(await upload.read(), /100 Continue/)
  assert.match(await upload.send('x'.repeat(1025)).read('maxBodyBytes'), /^HTTP\/1.1 413 /)
  assert.equal(server.peers.length, 0)
  const download = send(ask('GET /'))
  ;(await accept()).send(answer(200, 'x'.repeat(2000)).slice(0, -1))
  assert.match(await download.read('maxBodyBytes'), /^HTTP\/1.1 502 /)
})

test('a streamed body that outgrows its declared length is not forwarded', async (t) => {
  const grow = `(drop (call $set_buffer_bytes #0 #0 #0 'abc')) #0`
  const { send, server } = await start(t, { request_body: grow })
  await send(`${ask('POST /', 'Content-Length: 4')}x`).read('has not removed content-length')
  send(`${ask('POST /', 'Content-Length: 1')}x`)
  assert.match(await (await server.accept()).read('abcx'), /content-length: 4\r\n/)
})

test('an event stream passes part by part', async (t) => {
  const prefix = `(drop (call $set_buffer_bytes #1 #0 #0 '>')) #0`
  const { send, accept } = await start(t, { response_body: prefix })
  const client = send(ask('GET /'))
  const upstream = (await accept()).send('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n')
  assert.match(await client.read(), /chunked/)
  upstream.send('1\r\na\r\n')
  assert.equal(await client.read('a\r\n'), '2\r\n>a\r\n')
})

test('a reload takes a changed file, and a running request keeps the old one', async (t) => {
  const mark = (text: string) => ({
    response_headers: `(drop (call $replace_header_map_value #2 'version' '${text}')) #0`,
  })
  const { send, accept, sidecar, config } = await start(t, mark('old'))
  const { module } = config.listener!.filters![0]!
  const [first, firstPeer] = [send(ask('GET /')), await accept()]
  writeFileSync(module, 'half a file')
  await assert.rejects(sidecar.configure(testConfig(config)), /is not WebAssembly/)
  writeFileSync(module, assembleFilter(mark('new')))
  await sidecar.configure(testConfig(config))
  const [second, secondPeer] = [send(ask('GET /')), await accept()]
  for (const peer of [firstPeer, secondPeer]) peer.send(answer(200))
  assert.match(await first.read(), /version: old/)
  assert.match(await second.read(), /version: new/)
})
