/** Tests the client against a fake that answers as Nacos 2.5.1 and the source of Nacos 3 do. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { GrpcServer } from '@settee/grpc/internal/server'
import { systemClock } from '@settee/kit'
import { startProxy } from '@settee/test-support/forward-proxy'
import { NacosClient, NacosConfigClient } from './internal.ts'
import { decodePayload, encodePayload, streamPath, unaryPath } from './payload.ts'
import type { Fields, Payload } from './payload.ts'

const key = { tenant: 'public', group: 'SHOP', dataId: 'stock' }
const answer = (body: Fields, type = 'ConfigQueryResponse'): Payload => ({ type, body })
const found = (content: unknown) => answer({ resultCode: 200, content })
const refused = (errorCode: number, type?: string) => answer({ resultCode: 500, errorCode }, type)

/** Its login fails until `login.status` changes. It is reached through a proxy, so that any two ports will do. */
async function start(t: TestContext, ...answers: Payload[]) {
  const asked: Fields[] = []
  const setup = Promise.withResolvers<Buffer>()
  const unary = (bytes: Buffer): Buffer => {
    const { type, body, headers } = decodePayload(bytes)
    if (type === 'InstanceRequest' && headers['accessToken'] !== 'token')
      return encodePayload(refused(403, 'InstanceResponse'))
    if (!type.startsWith('Config')) return encodePayload(answer({ resultCode: 200 }, 'Response'))
    asked.push(body)
    return encodePayload(answers.shift()!)
  }
  const stream = async (messages: AsyncIterable<Buffer>): Promise<void> => {
    for await (const bytes of messages) setup.resolve(bytes)
  }
  const methods = { [unaryPath]: { unary }, [streamPath]: { stream } }
  const grpc = new GrpcServer({ name: 'nacos', methods, onError: assert.ifError })
  const grpcPort = await grpc.start(0)
  t.after(() => grpc.stop())
  const login = { status: 500 }
  const http = createServer((_, response) =>
    response.writeHead(login.status).end('{"accessToken":"token"}'),
  ).listen(0, '127.0.0.1')
  t.after(() => http.close())
  await once(http, 'listening')
  const httpPort = (http.address() as AddressInfo).port
  const { address, seen } = await startProxy(t, (port) => (port === 9848 ? grpcPort : httpPort))
  const env = { HTTP_PROXY: address }
  const client = new NacosConfigClient('http://me:pass@nacos.invalid:8848', systemClock, env)
  t.after(() => client.close())
  return { client, asked, seen, login, env, setup: setup.promise }
}

test('the client uses the proxy, sends its address, and continues after a failed login', async (t) => {
  const { client, seen, setup } = await start(t, found('a'), refused(403), refused(403))
  assert.equal(await client.read(key), 'a')
  assert.deepEqual(seen, [
    'CONNECT nacos.invalid:9848',
    'POST http://nacos.invalid:8848/nacos/v1/auth/users/login',
  ])
  // Field 8 of the metadata, with nine bytes.
  assert.ok((await setup).includes('\x42\x09127.0.0.1'))
  await assert.rejects(client.read(key), /answered the login with 500/)
})

test('only the response to a query can report a missing document', async (t) => {
  const { client } = await start(t, refused(300, 'ErrorResponse'), refused(300))
  await assert.rejects(client.read(key), { retryable: true, message: /not ready/ })
  assert.equal(await client.read(key), undefined)
})

test('a query is repeated after a write conflict and on a forgotten connection', async (t) => {
  const { client } = await start(t, refused(400), refused(301, 'ErrorResponse'), found('a'))
  assert.equal(await client.read(key), 'a')
})

test('a document of 10 MiB is read, and an encrypted one is refused', async (t) => {
  const encrypted = answer({ resultCode: 200, content: 'x', encryptedDataKey: 'k' })
  const { client } = await start(t, found('x'.repeat(10 * 2 ** 20)), encrypted)
  assert.equal((await client.read(key))?.length, 10 * 2 ** 20)
  await assert.rejects(client.read(key), /encrypted/)
})

test('the namespace public is sent as the empty one', async (t) => {
  const { client, asked } = await start(t, ...Array.from({ length: 4 }, () => found('a')))
  await client.publish(key, 'a')
  await client.remove(key)
  await new Promise((onContent, onFailure) => client.listen(key, { onContent, onFailure }))
  assert.deepEqual(JSON.stringify(asked).match(/"tenant":"\w*"/g), Array(4).fill('"tenant":""'))
})

test('a naming connection whose first login has failed logs in again when it is refused', async (t) => {
  class NamingClient extends NacosClient {
    protected override readonly module = 'naming'
  }
  const { login, env, seen } = await start(t)
  const client = new NamingClient('http://me:pass@nacos.invalid:8848', systemClock, env)
  t.after(() => client.close())
  // Nacos answers 500 until the user exists.
  for (let i = 0; i < 2; i++)
    await assert.rejects(client.request('InstanceRequest', {}), /answered the login with 500/)
  login.status = 200
  await client.request('InstanceRequest', {})
  assert.equal(seen.filter((line) => line.endsWith(':9848')).length, 1)
})

test('a lost compare-and-set is a conflict, and the connection of the listeners stays', async (t) => {
  const message = 'Cas publish fail, server md5 may have changed.'
  const lost = answer({ resultCode: 500, errorCode: 500, message }, 'ConfigPublishResponse')
  const { client, seen } = await start(t, lost, found('b'))
  await assert.rejects(client.publish(key, 'c', 'a'), { details: { errorCode: 409 } })
  assert.equal(await client.read(key), 'b')
  assert.equal(seen.filter((line) => line.endsWith(':9848')).length, 1)
})
