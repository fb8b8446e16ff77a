import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, describe, test } from 'node:test'
import type { EventStreamOptions } from './event-streams.ts'
import { createRoutes } from './api-routes.ts'
import { ask, follow } from '../../test/support/http-client.ts'
import { createTestServer, type TestServer } from '../../test/support/http/server.ts'

const pollMs = 250

let server: TestServer
let isStopped = false

async function start(streams: Omit<EventStreamOptions, 'clock' | 'source'> = {}): Promise<string> {
  isStopped = false
  server = createTestServer({ streams })
  await server.start()
  return server.url
}

/** Stops the server, and advances the clock past its grace period. */
async function stop(): Promise<void> {
  isStopped = true
  const stopped = server.stop()
  server.clock.advance(1000)
  await stopped
}

/** Lets the time of one poll pass, and waits until it is done. */
async function poll(): Promise<void> {
  server.clock.advance(pollMs)
  while (server.clock.pendingCount === 0) await new Promise(setImmediate)
}

interface Value {
  readonly value: number
}

describe('event streams', () => {
  afterEach(async () => {
    if (!isStopped) await stop()
  })

  test('send each response at the start, and again only when it changes', async () => {
    const url = await start()
    server.change('b', { value: 0 })
    const stream = await follow(url, '/test/a,/test/b')
    assert.equal(stream.headers['content-type'], 'text/event-stream; charset=utf-8')
    await stream.until('/test/a')
    await stream.until('/test/b')
    for (let i = 0; i < 10; i++) await poll()
    server.change('b', { value: 7 })
    await poll()
    await stream.until<Value>('/test/b', ({ value }) => value === 7)
    assert.equal(stream.count('/test/a'), 1)
    assert.equal(stream.count('/test/b'), 2)
  })

  test('changes between two polls are one event', async () => {
    const url = await start()
    const stream = await follow(url, '/test/a')
    await stream.until('/test/a')
    for (let i = 1; i <= 100; i++) {
      server.change('a', { value: i })
      if (i % 25 === 0) await poll()
    }
    await stream.until<Value>('/test/a', ({ value }) => value === 100)
    assert.equal(stream.count('/test/a'), 1 + 4)
  })

  test('many streams of an address share one read', async () => {
    const url = await start()
    const streams = await Promise.all(Array.from({ length: 100 }, () => follow(url, '/test/a')))
    await Promise.all(streams.map((stream) => stream.until('/test/a')))
    server.readCount = 0
    server.change('a', { value: 1 })
    await poll()
    await Promise.all(
      streams.map((stream) => stream.until<Value>('/test/a', ({ value }) => value === 1)),
    )
    assert.equal(server.readCount, 1)
  })

  test('a missing item is sent when it appears; an invalid topic is refused', async () => {
    const url = await start()
    const stream = await follow(url, '/test/later')
    assert.equal(stream.status, 200)
    server.change('later', { value: 1 })
    await poll()
    await stream.until('/test/later')
    for (const address of ['', 'test/a', '/test/broken', '//evil.example/']) {
      const { status } = await ask(url, `/api/v1/events?follow=${encodeURIComponent(address)}`)
      assert.ok(status === 400 || status === 500, `${address}: ${status}`)
    }
    const many = Array.from({ length: 33 }, (_, i) => `follow=/test/${i}`).join('&')
    for (const query of ['', `?${many}`]) {
      assert.equal((await ask(url, `/api/v1/events${query}`)).status, 400)
    }
  })

  test('a stream over the limit gets 503, until another stream closes', async () => {
    const url = await start({ maxStreams: 2 })
    const first = await follow(url, '/test/a')
    await follow(url, '/test/a')
    const answer = await ask(url, '/api/v1/events?follow=/test/a')
    assert.equal(answer.status, 503)
    assert.match(answer.text, /SETTEE_HTTP_TOO_MANY_STREAMS.*2 event streams are open/)
    first.close()
    while (server.connectionCount > 1) await new Promise(setImmediate)
    assert.equal((await follow(url, '/test/a')).status, 200)
  })

  test('a client that leaves before its stream is open does not count towards the limit', async () => {
    isStopped = false
    const asked = Promise.withResolvers<void>()
    const answered = Promise.withResolvers<void>()
    const routes = createRoutes()
    routes.get('/api/v1/test/slow', async (context) => {
      asked.resolve()
      await answered.promise
      return context.json({ value: 0 })
    })
    server = createTestServer({ streams: { maxStreams: 1 }, routes: async () => routes })
    await server.start()
    const { url } = server
    const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1' })
    socket.write('GET /api/v1/events?follow=/test/slow HTTP/1.1\r\nhost: localhost\r\n\r\n')
    await asked.promise
    socket.destroy()
    while (server.connectionCount > 0) await new Promise(setImmediate)
    answered.resolve()
    await new Promise(setImmediate)
    assert.equal((await follow(url, '/test/slow')).status, 200)
  })

  test('an idle stream sends keep-alive comments', async () => {
    const url = await start({ pollsPerComment: 3 })
    const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1' })
    socket.write('GET /api/v1/events?follow=/test/a HTTP/1.1\r\nhost: localhost\r\n\r\n')
    let text = ''
    socket.setEncoding('utf8').on('data', (chunk: string) => (text += chunk))
    while (!text.includes('event: /test/a')) await once(socket, 'data')
    for (let i = 0; i < 3; i++) await poll()
    while (!text.includes(': still here')) await once(socket, 'data')
    socket.destroy()
  })

  test('a slow client is sent fewer events, and is finally disconnected', async () => {
    const url = await start({ maxStalledPolls: 5 })
    const large = 'x'.repeat(4_000_000)
    server.change('a', { value: 0, large })
    const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1' })
    socket.on('error', () => {})
    socket.write('GET /api/v1/events?follow=/test/a HTTP/1.1\r\nhost: localhost\r\n\r\n')
    await once(socket, 'readable')
    for (let i = 1; i <= 20 && server.connectionCount > 0; i++) {
      server.change('a', { value: i, large })
      await poll()
    }
    assert.ok(
      server.readCount <= 5,
      `${server.readCount} responses were created that no client reads`,
    )
    while (server.connectionCount > 0) await new Promise(setImmediate)
    socket.destroy()
  })

  test('nothing is polled while there is no stream', async () => {
    const url = await start()
    const stream = await follow(url, '/test/a')
    assert.equal(server.clock.pendingCount, 1)
    stream.close()
    while (server.connectionCount > 0) await new Promise(setImmediate)
    server.clock.advance(pollMs)
    await new Promise(setImmediate)
    assert.equal(server.clock.pendingCount, 0)
  })

  test('end cleanly when the server stops', async () => {
    const url = await start()
    const streams = await Promise.all([follow(url, '/test/a'), follow(url, '/test/a')])
    // The clock is frozen, so the grace period cannot be what ends the streams.
    isStopped = true
    await server.stop()
    for (const stream of streams) assert.equal(await stream.ended, true)
    assert.equal(server.clock.pendingCount, 0)
  })
})
