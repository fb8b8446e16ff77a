import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterEach, describe, test } from 'node:test'
import { createSeededRandom, systemClock, type Random } from '@settee/kit'
import type { HttpServerOptions } from './http-server.ts'
import { ask, follow } from '../../test/support/http-client.ts'
import { createTestServer, type TestServer } from '../../test/support/http/server.ts'

const cleanups: (() => Promise<void>)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup()
})

async function start(
  changes: Partial<HttpServerOptions> & { readonly secret?: string } = {},
): Promise<TestServer> {
  const server = createTestServer({ clock: systemClock, ...changes })
  await server.start()
  cleanups.push(() => server.stop())
  return server
}

async function openSocket(server: TestServer): Promise<Socket> {
  const socket = connect({ port: Number(new URL(server.url).port), host: '127.0.0.1' })
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

const codeOf = (answer: { json<Body>(): Body }): string =>
  answer.json<{ error: { code: string } }>().error.code

describe('access control', () => {
  test('names of this machine are answered, others are refused', async () => {
    const { url } = await start()
    for (const host of ['localhost', 'localhost:7091', '127.0.0.1:1', '[::1]:80', '127.8.9.1']) {
      const { status } = await ask(url, '/health', { headers: { host } })
      assert.equal(status, 200, host)
    }
    for (const host of ['evil.example', '127.0.0.1.evil.example', 'localhost.evil:7091', ':']) {
      const answer = await ask(url, '/api/v1/test/a', { headers: { host } })
      assert.equal(answer.status, 403, host)
      assert.equal(codeOf(answer), 'SETTEE_HTTP_FORBIDDEN')
      assert.equal(answer.headers['access-control-allow-origin'], undefined)
    }
  })

  test('with a token set, the API requires it in a header, the query or the cookie', async () => {
    const { url } = await start({ secret: 'geheim +%' })
    const path = '/api/v1/test/a'
    for (const options of [{}, { headers: { authorization: 'Bearer wrong' } }]) {
      const answer = await ask(url, path, options)
      assert.equal(answer.status, 401)
      assert.equal(answer.headers['www-authenticate'], 'Bearer')
      assert.equal(codeOf(answer), 'SETTEE_HTTP_UNAUTHORIZED')
    }
    assert.equal((await ask(url, `${path}?token=geheim`)).status, 401)
    assert.equal((await ask(url, `${path}?token=geheim%20%2B%25`)).status, 200)
    assert.equal(
      (await ask(url, path, { headers: { authorization: 'Bearer geheim +%' } })).status,
      200,
    )
    assert.equal((await ask(url, '/health')).status, 200)
    // The token protects the API, so any host name is allowed.
    assert.equal((await ask(url, '/health', { headers: { host: 'settee.internal' } })).status, 200)
  })

  test('the console is opened with the token once and keeps it as a cookie', async () => {
    const { url } = await start({ secret: 'secret' })
    assert.equal((await ask(url, '/?token=wrong')).status, 401)
    const opened = await ask(url, '/?token=secret')
    assert.equal(opened.status, 303)
    assert.equal(opened.headers.location, './')
    const [cookie] = opened.headers['set-cookie']!
    assert.match(cookie!, /; HttpOnly; SameSite=Strict$/)
    const headers = { cookie: `other=1; ${cookie!.split(';', 1)[0]}` }
    assert.equal((await ask(url, '/api/v1/test/a', { headers })).status, 200)
    const stream = await follow(url, '/test/a', { headers })
    assert.equal(stream.status, 200)
    stream.close()
  })

  test('beyond loopback it is refused at the start without permission and token', async () => {
    await assert.rejects(createTestServer({ host: '0.0.0.0' }).start(), {
      code: 'SETTEE_WIRE_LISTEN_FAILED',
      message: /^http would listen on 0\.0\.0\.0, .*`allowRemote`$/,
    })
    await assert.rejects(createTestServer({ host: '0.0.0.0', allowRemote: true }).start(), {
      code: 'SETTEE_HTTP_TOKEN_NEEDED',
      message: /^the HTTP port would expose .* set one with SETTEE_TOKEN/,
    })
  })

  test('permission for other listeners does not open this one to foreign names', async () => {
    const { url } = await start({ allowRemote: true })
    const answer = await ask(url, '/api/v1/test/a', { headers: { host: 'evil.example' } })
    assert.equal(answer.status, 403)
  })
})

describe('requests', () => {
  test('an unsupported method gets 405 with the allowed methods', async () => {
    const { url } = await start()
    const headers = { 'content-type': 'application/json' }
    for (const method of ['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS']) {
      const answer = await ask(url, '/api/v1/test/a', { method, headers })
      assert.equal(answer.status, 405, method)
      assert.equal(answer.headers.allow, 'GET')
      assert.equal((await ask(url, '/health', { method })).status, 405)
    }
  })

  test('a request that changes state must be JSON, which a form on another site cannot send', async () => {
    const { url } = await start()
    const headers = { 'content-type': 'text/plain' }
    const answer = await ask(url, '/api/v1/test/a', { method: 'POST', headers, body: '{}' })
    assert.equal(answer.status, 400)
  })

  test('HEAD has the status of GET and no body', async () => {
    const { url } = await start()
    for (const path of ['/health', '/api/v1/test/a', '/api/v1/none']) {
      const head = await ask(url, path, { method: 'HEAD' })
      assert.equal(head.status, (await ask(url, path)).status)
      assert.equal(head.text, '')
    }
    // A HEAD response has no body, so its stream must not stay open.
    assert.equal((await ask(url, '/api/v1/events?follow=/test/a', { method: 'HEAD' })).status, 200)
  })

  test('absolute request targets get 400, and unusual paths 404', async () => {
    const { url } = await start()
    assert.equal((await ask(url, 'http://evil.example/api/v1/test/a')).status, 400)
    assert.equal((await ask(url, '@evil.example/api/v1/test/a')).status, 400)
    assert.equal((await ask(url, ':1/health')).status, 400)
    for (const path of ['//evil.example/health', '/%2e%2e/%2e%2e/etc/passwd', '/api', '/%00']) {
      assert.equal((await ask(url, path)).status, 404, path)
    }
    assert.equal((await ask(url, `/api/v1/test/${'x'.repeat(8000)}`)).status, 404)
    assert.equal((await ask(url, `/api/v1/test/${'x'.repeat(20_000)}`)).status, 431)
  })

  test('an unexpected error gives 500 and affects only its own request', async () => {
    const { url } = await start()
    const answer = await ask(url, '/api/v1/test/broken')
    assert.equal(answer.status, 500)
    assert.equal(codeOf(answer), 'SETTEE_HTTP_INTERNAL')
    assert.equal((await ask(url, '/health')).status, 200)
  })

  test('every response forbids sniffing, framing, foreign content and caching', async () => {
    const { url } = await start()
    for (const path of ['/api/v1/test/a', '/api/v1/none', '/', '/health']) {
      const { headers } = await ask(url, path)
      assert.equal(headers['x-content-type-options'], 'nosniff')
      assert.equal(headers['referrer-policy'], 'no-referrer')
      assert.equal(headers['cross-origin-resource-policy'], 'same-origin')
      assert.match(String(headers['content-security-policy']), /^default-src 'self';/)
      assert.match(String(headers['content-security-policy']), /frame-ancestors 'none'/)
      assert.equal(headers['cache-control'], 'no-store')
    }
  })

  test('the readiness check lists why the process is not ready', async () => {
    const notReadyReasons: string[] = []
    const { url } = await start({ notReadyReasons: () => notReadyReasons })
    assert.deepEqual((await ask(url, '/ready')).json(), {
      status: 'ready',
      notReadyReasons,
    })
    notReadyReasons.push('the registry has lost its mind')
    const answer = await ask(url, '/ready')
    assert.equal(answer.status, 503)
    assert.deepEqual(answer.json(), {
      status: 'not ready',
      notReadyReasons,
    })
    assert.equal((await ask(url, '/health')).status, 200, 'a restart would not help')
  })
})

describe('bad company', () => {
  test('an incomplete request times out', async () => {
    const server = await start({ requestTimeoutMs: 200 })
    const headers = await openSocket(server)
    headers.write('GET /health HTTP/1.1\r\nhost: localhost\r\nx-slow: ')
    assert.match(String((await once(headers, 'data'))[0]), /^HTTP\/1\.1 408/)
    await once(headers, 'close')
  })

  test('the server still works after ten thousand malformed requests', async () => {
    const server = await start()
    const random = createSeededRandom(20_260_101)
    for (let batch = 0; batch < 100; batch++) {
      await Promise.all(
        Array.from({ length: 100 }, async () => {
          const socket = await openSocket(server)
          socket.resume()
          socket.end(mutateRequest(random))
          await once(socket, 'close')
        }),
      )
    }
    assert.equal((await ask(server.url, '/health')).text, '{"status":"up"}')
  })
})

const goodRequests = [
  'GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n',
  'GET /api/v1/test/a?limit=5 HTTP/1.1\r\nhost: 127.0.0.1:7091\r\n\r\n',
  'HEAD /api/v1/test/a%2Fb HTTP/1.1\r\nhost: localhost\r\naccept: */*\r\n\r\n',
  'POST /api/v1/test/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\nabc',
  'GET / HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n',
]

/** A good request with some bytes changed, left out or repeated. */
function mutateRequest(random: Random): Buffer {
  const bytes = Buffer.from(goodRequests[random.below(goodRequests.length)]!)
  for (let changes = 1 + random.below(4); changes > 0; changes--) {
    bytes[random.below(bytes.length)] = random.below(256)
  }
  const from = random.below(bytes.length)
  const to = from + random.below(bytes.length - from)
  switch (random.below(4)) {
    case 0:
      return bytes.subarray(0, to)
    case 1:
      return Buffer.concat([bytes.subarray(0, from), bytes.subarray(to)])
    case 2:
      return Buffer.concat([bytes.subarray(0, to), bytes.subarray(from)])
    default:
      return bytes
  }
}
