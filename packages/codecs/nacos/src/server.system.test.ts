import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { request } from 'node:http'
import { test, type TestContext } from 'node:test'
import { GrpcClient } from '@settee/grpc'
import { createManualClock, messageOf, Secret } from '@settee/kit'
import * as fc from 'fast-check'
import type { StoredConfig } from './configs.ts'
import { NacosConfigClient } from './internal.ts'
import { Login } from './login.ts'
import { decodePayload, encodePayload, unaryPath } from './payload.ts'
import { serveConfigs, startNacosServer, type ConfigStore } from './server.ts'

const key = { tenant: '', group: 'G', dataId: 'a' }

async function start(t: TestContext, { port = 0, password = 'right' } = {}) {
  const [clock, events, lines] = [createManualClock(), new EventEmitter(), [] as string[]]
  const documents = new Map<string, StoredConfig>()
  const store: ConfigStore = {
    idOf: ({ dataId }) => dataId,
    read({ dataId }) {
      events.emit('read')
      return documents.get(dataId)
    },
    async write({ dataId }, content) {
      documents.set(dataId, { content: content!, type: 'text', version: 1, at: 0 })
      events.emit('change', dataId)
    },
    onChange: (listener) => events.on('change', listener),
  }
  const log = { warn: (logged: unknown) => void lines.push(messageOf(logged)) }
  const server = await startNacosServer({
    services: [serveConfigs(store, clock)],
    port,
    password: new Secret(password),
    log,
    clock,
  })
  t.after(() => server.stop())
  const address = `127.0.0.1:${server.http.port}`
  const connect = (account = `nacos:${password}@`) => {
    const client = new NacosConfigClient(`http://${account}${address}`)
    t.after(() => client.close())
    return client
  }
  const post = async (path: string, fields: object, headers = {}) => {
    const body = new URLSearchParams({ username: 'nacos', password, ...key, ...fields })
    const response = await fetch(`http://${address}/nacos/v1/cs/${path}`, {
      method: 'POST',
      body,
      headers,
    })
    return `${response.status} ${await response.text()}`
  }
  return { server, clock, events, lines, documents, connect, post }
}

test('a payload is read as it was written', async () => {
  const text = fc.string({ unit: 'grapheme', size: 'medium' })
  const holds = fc.property(text, text, (type, value) => {
    const payload = { type, body: { value }, headers: { [type]: value } }
    assert.deepEqual(decodePayload(encodePayload(payload)), payload)
  })
  await fc.assert(holds, { seed: 1 })
})

test('a token survives a restart, but not its expiry or a change of password', () => {
  const clock = createManualClock()
  const login = (password: string) => new Login('ada', new Secret(password), clock)
  const { accessToken } = login('a').logIn({ username: 'ada', password: 'a' }, '')
  assert.equal(login('a').identify({ accessToken }, 'ip'), 'ada@ip')
  assert.throws(() => login('b').identify({ accessToken }, ''), /wrong/)
  assert.throws(() => login('a').identify({ accessToken: `9${String(accessToken)}` }, ''), /wrong/)
  clock.advance(18_000_000)
  assert.throws(() => login('a').identify({ accessToken }, ''), /expired/)
})

test('unauthenticated clients are refused on both ports, with one line in the log', async (t) => {
  const { connect, post, lines } = await start(t)
  await assert.rejects(connect('').read(key), { details: { errorCode: 403 } })
  await assert.rejects(connect('nacos:guess@').read(key), /check the user name and password/)
  assert.match(await post('configs', { content: 'x', password: 'guess' }), /^403/)
  assert.equal(lines.length, 1)
  await assert.rejects(
    startNacosServer({ services: [], host: '0.0.0.0', allowRemote: true, log: console }),
    /password/,
  )
})

test('an unsupported or invalid write changes nothing', async (t) => {
  const { connect, post, documents } = await start(t, { password: '' })
  assert.equal(await post('configs', { content: 'good' }), '200 true')
  const content = 'bad'
  assert.match(await post('configs', { content }, { origin: 'http://other' }), /^403/)
  assert.match(await post('configs', { content }, { betaIps: '10.0.0.1' }), /^400 betaIps/)
  assert.match(await post('configs', { content }, { casMd5: 'old' }), /^409/)
  assert.match(await post('configs', {}), /^400 content/)
  assert.match(await post('configs', { content: 'x'.repeat(5e6) }), /^413/)
  assert.match(await post('history', {}), /^501/)
  await assert.rejects(
    connect().request('ConfigPublishRequest', { ...key, content, additionMap: { tag: 'few' } }),
    /tag/,
  )
  await assert.rejects(connect().request('constructor', {}), /not served/)
  assert.equal(documents.get('a')?.content, 'good')
})

test('a connection without a handshake is refused as unregistered', async (t) => {
  const client = new GrpcClient(`http://127.0.0.1:${(await start(t)).server.grpc.port}`)
  t.after(() => client.close())
  const answer = await client.unary(
    unaryPath,
    encodePayload({ type: 'ConfigQueryRequest', body: key }),
  )
  assert.partialDeepStrictEqual(decodePayload(answer), {
    type: 'ErrorResponse',
    body: { errorCode: 301 },
  })
})

test('a long poll ends before its time is up, or with a change', async (t) => {
  const { post, clock, events } = await start(t)
  const poll = async (meanwhile: () => unknown) => {
    const answer = post(
      'configs/listener',
      { 'Listening-Configs': 'a\u0002G\u0002\u0001' },
      { 'long-pulling-timeout': '30000' },
    )
    await once(events, 'read')
    await meanwhile()
    return answer
  }
  assert.equal(await poll(() => clock.advance(29_500)), '200 ')
  assert.equal(await poll(() => post('configs', { content: 'x' })), '200 a%02G%01')
  assert.equal(clock.pendingCount, 0)
})

test('a push is repeated until the document is read', async (t) => {
  const { connect, clock, events } = await start(t)
  const client = connect()
  client.listeners.add(() => events.emit('push'))
  await client.request('ConfigBatchListenRequest', { configListenContexts: [key] })
  const idleCount = clock.pendingCount
  await Promise.all([once(events, 'push'), client.publish(key, 'x')])
  clock.advance(5000)
  await once(events, 'push')
  await client.read(key)
  clock.advance(5000)
  assert.equal(clock.pendingCount, idleCount)
})

test('a listener is notified of an outage, and resumes after it', async (t) => {
  const { connect, server, events } = await start(t)
  connect().listen(key, {
    onContent: (content) => events.emit(content ?? 'none'),
    onFailure: () => events.emit('failure'),
  })
  await once(events, 'none')
  await Promise.all([once(events, 'failure'), server.stop()])
  const { post } = await start(t, { port: server.http.port })
  for (const content of ['x', 'y'])
    await Promise.all([once(events, content), post('configs', { content })])
})

test('a form of very many fields is refused unread', async (t) => {
  const { post } = await start(t)
  const fields = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [index, '']))
  assert.match(await post('configs', fields), /more than 100 fields/)
})

test('guessing passwords blocks an address for a minute; repeating one wrong password does not', () => {
  const clock = createManualClock()
  const login = new Login('ada', new Secret('right'), clock)
  const logIn = (password: string, ip = 'here') => login.logIn({ username: 'ada', password }, ip)
  for (let i = 0; i < 20; i++) assert.throws(() => logIn('old'), /is wrong/)
  const { accessToken } = logIn('right')
  for (let i = 0; i < 9; i++) assert.throws(() => logIn(`${i}`), /is wrong/)
  assert.throws(() => logIn('right'), /too many/)
  login.identify({ accessToken }, 'here')
  logIn('right', 'there')
  for (let i = 0; i < 1010; i++) assert.throws(() => logIn(`${i}`, `${i}`))
  assert.throws(() => logIn('right', 'yonder'), /too many/)
  clock.advance(60_000)
  logIn('right')
})

test('incomplete forms share a budget, from which short forms are exempt', async (t) => {
  const { server, post } = await start(t)
  const half = Buffer.alloc(3 * 2 ** 20)
  const unauthenticated = Array.from({ length: 21 }, () =>
    request(`http://127.0.0.1:${server.http.port}`, { method: 'POST' }).on('error', () => {}),
  )
  const untilLargeIs = async (status: string) => {
    const content = 'x'.repeat(2 ** 21)
    for (let i = 0; !(await post('history', { content })).startsWith(status); i++)
      assert.ok(i < 100)
  }
  for (const one of unauthenticated) await new Promise((resolve) => one.write(half, resolve))
  // Each request gives the server a turn of the event loop to read the pending data.
  for (let i = 0; i < 50; i++) await post('history', {})
  await untilLargeIs('503')
  assert.equal(await post('configs', { content: 'x' }), '200 true')
  for (const one of unauthenticated) one.destroy()
  await untilLargeIs('501')
})
