/** Imported accounts and operators, on both RocketMQ listeners. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { http } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { config } from '@settee/config/internal/module'
import { freePort } from '@settee/databases/free-port'
import { GrpcClient } from '@settee/grpc'
import { Secret } from '@settee/kit'
import { brokerOf } from '@settee/mq/internal/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { mq, remoting, rocketmq } from '../src/module.ts'
import { requestCodes } from '../src/remoting/protocol/codes.ts'
import { signatureOf } from '../src/remoting/protocol/signature.ts'
import { sign } from '../src/grpc/protocol/signature.ts'
import { RemotingConsumer } from './support/remoting-consumer.ts'
import { connectRemoting, type ClientOptions } from './support/remoting-fixture.ts'
import { createCaller, pushReceive } from './support/rocketmq-fixture.ts'

const only = (name: string, permission: string) => [{ name, permission }]
const accountOf = (accessKey: string, rights: object) => ({
  accessKey,
  secretKey: `hush-${accessKey}`,
  isAdmin: false,
  defaultTopic: 'DENY',
  defaultGroup: 'DENY',
  topics: [],
  groups: [],
  address: '',
  ...rights,
})
const writer = accountOf('writer', { topics: only('orders', 'PUB') })
const reader = accountOf('reader', { defaultTopic: 'SUB', groups: only('billing', 'SUB') })
const admin = accountOf('admin', { isAdmin: true })
const accounts = [writer, reader, admin]
const [allowed, denied, unknown] = ['0 OK', '16 FORBIDDEN', '16 UNAUTHORIZED']

async function start(t: TestContext, env: Record<string, string> = {}, ...flags: string[]) {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const argv = ['--rocketmq.enabled', '--remoting.enabled', '--mq.min-free=0', ...flags]
  const modules = [config, mq, rocketmq, remoting, http({ port: 0 })]
  const app = await startControlPlane(stack, modules, { argv, env })
  const headers = { 'content-type': 'application/json', authorization: env['SETTEE_TOKEN'] ?? '' }
  const post = (path: string, body: object) =>
    ask(app.url, `/api/v1/mq/accounts/${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ by: 'ada', ...body }),
    })
  let lastId = 0
  return {
    app,
    post,
    stop: () => stack.disposeAsync(),
    async import(body: object) {
      const response = await post('import', { accounts, ...body })
      assert.equal(response.status, 200, response.text)
      return response.json<{ changes: object[]; warnings: string[] }>()
    },
    async connect(keys: ClientOptions = {}) {
      const client = stack.adopt(await connectRemoting(app.addressOf('remoting'), keys), (one) =>
        one.close(),
      )
      const channel = stack.adopt(new GrpcClient(`http://${app.addressOf('rocketmq')}`), (one) =>
        one.close(),
      )
      const { accessKey, secretKey = '' } = keys
      const grpc = createCaller(channel, {
        'x-mq-client-id': `client-${++lastId}`,
        'x-mq-date-time': 'now',
        authorization: accessKey ? sign({ accessKey, secret: new Secret(secretKey) }, 'now') : '',
      })
      const send = async () =>
        `${(await client.send(`m${++lastId}`)).code} ${(await grpc.send(`m${++lastId}`)).code}`
      return { client, grpc, send }
    },
  }
}

test("a VIP channel does not get the rights of a group's consumers", async (t) => {
  const port = await freePort(-2)
  const server = await start(t, {}, `--remoting.port=${port}`)
  const mailer = accountOf('mailer', { topics: only('mails', 'SUB'), defaultGroup: 'SUB' })
  await server.import({ accounts: [writer, reader, mailer] })
  await new RemotingConsumer((await server.connect(reader)).client, 'one').announce()
  for (const keys of [reader, writer, mailer]) {
    const vip = new RemotingConsumer(await connectRemoting(`127.0.0.1:${port - 2}`, keys), 'one')
    const answers = [await vip.members(), await vip.readOffset(0), await vip.commit(0, 0)]
    assert.deepEqual(answers, keys === reader ? [['one'], 0, 0] : [undefined, 'code 16', 16])
  }
})

test('each account has its own rights', async (t) => {
  const server = await start(t, { SETTEE_ROCKETMQ_SECRET: 'shared' })
  await server.import({})
  for (const [keys, outcome] of [
    [writer, allowed],
    [reader, denied],
    [admin, allowed],
    [{ ...writer, secretKey: reader.secretKey }, unknown],
    [{ ...writer, secretKey: 'shared' }, unknown],
    [{ accessKey: 'rocketmq', secretKey: 'shared' }, allowed],
    [{}, unknown],
  ] as const)
    assert.equal(await (await server.connect(keys)).send(), outcome, JSON.stringify(keys))
  const { client, grpc } = await server.connect(reader)
  const consumer = new RemotingConsumer(client, 'one')
  await consumer.announce()
  assert.equal(await consumer.sendBack((await consumer.take(0)).messages[0]!), 0)
  assert.equal((await new RemotingConsumer(client, 'one', { group: 'mail' }).announce()).code, 16)
  assert.equal(await grpc.code('ReceiveMessage', pushReceive), 'FORBIDDEN')
  brokerOf(server.app.context).openTopic('RMQ_SYS_TRACE_TOPIC')
  assert.equal((await client.send('trace', {}, { b: 'RMQ_SYS_TRACE_TOPIC' })).code, 0)
  const query = { topic: 'orders', queueId: '0', AccessKey: reader.accessKey }
  const Signature = signatureOf(new Secret(reader.secretKey), query, Buffer.alloc(0))
  const withUnsignedFlag = { ...query, Signature, _UNIQUE_KEY_QUERY: true }
  assert.equal((await client.call(requestCodes.lastOffset, withUnsignedFlag)).code, 0)
  const stranger = (await server.connect()).client
  assert.equal((await stranger.call(requestCodes.route, { topic: 'orders' })).code, 0)
})

test('changes apply to open connections of a server without a secret', async (t) => {
  const server = await start(t)
  const clients = [await server.connect(), await server.connect(writer)]
  const outcomes = () => Promise.all(clients.map((one) => one.send()))
  assert.match((await server.import({ dryRun: true })).warnings.join(), /refuses clients without/)
  assert.deepEqual(await outcomes(), [allowed, allowed])
  await server.import({})
  assert.deepEqual(await outcomes(), [unknown, allowed])
  assert.deepEqual((await server.import({})).changes, [])
  await server.import({ accounts: [{ ...writer, topics: [] }] })
  assert.deepEqual(await outcomes(), [unknown, denied])
  await server.import({ accounts: [{ ...writer, secretKey: 'new' }] })
  assert.deepEqual(await outcomes(), [unknown, unknown])
  await server.import({ accounts: [writer], replace: true })
  assert.deepEqual(await outcomes(), [unknown, allowed])
  await server.post('remove', { account: 'writer' })
  assert.deepEqual(await outcomes(), [unknown, unknown])
  await server.import({ accounts: [], replace: true })
  assert.deepEqual(await outcomes(), [allowed, allowed])
})

test('two accounts share a connection, and a waiting pull ends with its account', async (t) => {
  const server = await start(t)
  await server.import({})
  const keys = { ...writer }
  const { client } = await server.connect(keys)
  const as = <Result>(account: object, act: () => Result) => (Object.assign(keys, account), act())
  const consumer = new RemotingConsumer(client, 'one')
  await client.send('a')
  await as(reader, () => consumer.announce())
  const { next } = await consumer.take(0)
  assert.equal((await as(writer, () => consumer.pull(0, 0))).code, 16)
  const first = as(reader, () => consumer.pull(0, next, { waitMs: 30_000 }))
  assert.equal((await client.send('refused')).code, 16)
  await as(writer, () => client.send('b'))
  assert.equal((await first).ids, 'b')
  const second = as(reader, () => consumer.pull(0, next + 1, { waitMs: 30_000 }))
  await consumer.members()
  await server.post('remove', { account: 'reader' })
  await as(writer, () => client.send('c'))
  assert.equal((await second).code, 16)
})

test('addresses bypass the checks only with consent', async (t) => {
  const server = await start(t)
  const clients = [await server.connect(), await server.connect({ ...reader, secretKey: 'wrong' })]
  const outcomes = () => Promise.all(clients.map((one) => one.send()))
  const own = { accounts: [{ ...reader, address: '127.0.0.*' }] }
  const global = { accounts, globalAddresses: ['127.0.0.{1,2}'] }
  for (const [file, expected] of [
    [own, unknown],
    [global, allowed],
  ] as const) {
    assert.match((await server.post('import', file)).text, /SETTEE_MQ_BAD_OPTION/)
    await server.import({ ...file, addresses: 'trust' })
    assert.deepEqual(await outcomes(), [expected, allowed])
    await server.import({ ...file, addresses: 'ignore' })
    assert.deepEqual(await outcomes(), [unknown, unknown])
  }
})

test("a forwarded gRPC client with TLS does not get the follower's trusted address", async (t) => {
  const server = await start(t)
  const origin = { remoteAddress: '127.0.0.9', remotePort: 1, entry: '127.0.0.1:1' }
  const follower = createServer((socket) =>
    server.app.context.admission.enter('rocketmq', socket, origin),
  )
  await once(follower.listen(0, '127.0.0.1'), 'listening')
  const url = `https://127.0.0.1:${(follower.address() as AddressInfo).port}`
  const channel = new GrpcClient(url, { tls: { rejectUnauthorized: false } })
  t.after(() => (follower.close(), channel.close()))
  for (const [address, code] of [
    ['127.0.0.1', 'UNAUTHORIZED'],
    ['127.0.0.9', 'OK'],
  ]) {
    await server.import({ globalAddresses: [address], addresses: 'trust' })
    assert.equal((await createCaller(channel, { 'x-mq-client-id': 'one' }).send('a')).code, code)
  }
})

test('accounts survive a restart and a change of the key; a wrong key is an incident', async (t) => {
  const data = `--data=${createTemporaryFolder(t)}`
  const [old, next] = ['a'.repeat(32), 'b'.repeat(32)]
  for (const [key, imports, outcome] of [
    [old, true, allowed],
    [next, false, unknown],
    [`${next},${old}`, true, allowed],
    [next, false, allowed],
  ] as const) {
    const server = await start(t, { SETTEE_CONFIG_KEY: key }, data)
    if (imports) await server.import({})
    assert.equal(await (await server.connect(writer)).send(), outcome)
    const { text } = await ask(server.app.url, '/api/v1/system/incidents')
    assert.equal(text.includes('accountKeys'), outcome === unknown)
    await server.stop()
  }
})

test('an invalid secret key is not quoted', async (t) => {
  const { post } = await start(t)
  const { status, text } = await post('import', {
    accounts: [{ ...writer, secretKey: 87_654_321 }],
  })
  assert.deepEqual([status, text.includes('87654321')], [400, false])
})
