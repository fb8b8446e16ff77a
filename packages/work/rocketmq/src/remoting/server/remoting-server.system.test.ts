import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { serviceTokenPrefix } from '@settee/kit/internal'
import { until } from '@settee/test-support/until'
import { parseAddress } from '@settee/wire/internal'
import {
  connectRemoting,
  inMemory,
  RemotingClient,
  startRemotingFixture,
} from '../../../test/support/remoting-fixture.ts'
import { requestCodes, responseCodes } from '../protocol/codes.ts'

const { SUCCESS, NO_PERMISSION } = responseCodes
const unverified = { rejectUnauthorized: false }

async function routeOf(client: RemotingClient, topic: string): Promise<unknown> {
  const { code, body } = await client.call(requestCodes.route, { topic })
  return code === SUCCESS ? JSON.parse(body.toString()) : code
}

function expectRoute(address: string, count: number): object {
  const brokerName = 'settee'
  const queues = { readQueueNums: count, writeQueueNums: count, perm: 6, topicSysFlag: 0 }
  return {
    brokerDatas: [{ cluster: 'DefaultCluster', brokerName, brokerAddrs: { 0: address } }],
    queueDatas: [{ brokerName, ...queues }],
    filterServerTable: {},
  }
}

test('every valid name has a route to the address that was reached, which creates nothing', async (t) => {
  const fixture = await startRemotingFixture(t)
  const address = fixture.addressOf('remoting')
  for (const isBinary of [false, true]) {
    const client = await fixture.connect({ isBinary })
    for (const topic of ['orders', 'ns%a|b', 'TBW102', 'RMQ_SYS_TRACE_TOPIC'])
      assert.deepEqual(await routeOf(client, topic), expectRoute(address, 8))
    assert.deepEqual(await routeOf(client, '%RETRY%ns%mail'), expectRoute(address, 1))
    assert.equal(await routeOf(client, 'a.b'), responseCodes.TOPIC_NOT_EXIST)
    const unknown = await client.call(9999)
    assert.deepEqual([unknown.code, unknown.isBinary], [3, isBinary])
  }
  assert.equal(fixture.broker().state.topics.size, 0)
  assert.equal(fixture.readMetric('settee_mq_remoting_requests_total'), 14)
  assert.equal(fixture.readMetric('settee_mq_remoting_connections'), 2)
  const admin = await fixture.connect()
  for (const topic of ['news', 'TBW102', '%RETRY%mail'])
    assert.equal((await admin.call(requestCodes.createTopic, { topic })).code, SUCCESS)
  assert.deepEqual([...fixture.broker().state.topics.keys()], ['news'])
})

test('with a secret each request is verified, over TLS on the same port', async (t) => {
  const flags = ['--rocketmq.tls-only', '--remoting.advertise=mq.example:1']
  const fixture = await startRemotingFixture(t, ...flags, { SETTEE_ROCKETMQ_SECRET: 'secret' })
  const connectSecurely = (options: object): RemotingClient => {
    const address = parseAddress(fixture.addressOf('remoting'))!
    const client = new RemotingClient(connectTls({ ...address, ...unverified }), options)
    t.after(() => client.close())
    return client
  }
  const credentials = { accessKey: 'rocketmq', secretKey: 'secret' }
  const client = connectSecurely(credentials)
  assert.equal((await client.send('1')).code, SUCCESS)
  assert.equal((await client.send('2', {}, { Signature: 'other' })).code, NO_PERMISSION)
  for (const options of [
    {},
    { ...credentials, secretKey: 'x' },
    { ...credentials, accessKey: 'x' },
  ]) {
    const stranger = connectSecurely(options)
    assert.deepEqual(await routeOf(stranger, 'orders'), expectRoute('mq.example:1', 8))
    assert.equal((await stranger.send('3')).code, NO_PERMISSION)
    assert.equal((await stranger.call(requestCodes.heartbeat)).code, NO_PERMISSION)
  }
  assert.match((await (await fixture.connect(credentials)).send('4')).remark, /requires TLS/)
  assert.equal(fixture.broker().topicOf('orders').end, 1)
  assert.equal(fixture.readMetric('settee_mq_remoting_refusals_total NO_PERMISSION'), 8)

  const poller = connectSecurely({})
  await poller.call(requestCodes.route, { topic: 'orders', padding: 'x'.repeat(40_000) })
  await client.send('5', {}, {}, Buffer.alloc(40_000))
  fixture.clock.advance(15_000)
  await poller.closed
  assert.equal((await client.send('6')).code, SUCCESS)
})

test('a client in a trusted network needs no key, but a token must be valid', async (t) => {
  const flag = '--remoting.trusted-networks=10.1.0.0/16,127.0.0.1'
  const fixture = await startRemotingFixture(t, inMemory, flag, { SETTEE_REMOTING_SECRET: 'a' })
  for (const options of [{}, { accessKey: 'old' }, { accessKey: 'rocketmq', secretKey: 'b' }])
    assert.equal((await (await fixture.connect(options)).send('1')).code, SUCCESS)
  const revoked = await fixture.connect({ accessKey: `${serviceTokenPrefix}revoked` })
  assert.match((await revoked.send('2')).remark, /not a service's valid token/)
})

test('other clients need the secret, and are refused if there is none', async (t) => {
  const start = (networks: string, env = {}) =>
    startRemotingFixture(t, inMemory, `--remoting.trusted-networks=${networks}`, env)
  const withSecret = await start('10.1.0.0/16', { SETTEE_REMOTING_SECRET: 'a' })
  const withoutSecret = await start('10.1.0.0/16')
  const accessKey = 'rocketmq'
  for (const [fixture, options, code, remark] of [
    [withSecret, { accessKey, secretKey: 'a' }, SUCCESS, /^$/],
    [withSecret, { accessKey, secretKey: 'b' }, NO_PERMISSION, /secret key is wrong/],
    [withSecret, {}, NO_PERMISSION, /has no access key/],
    [withoutSecret, {}, NO_PERMISSION, /not in --remoting.trusted-networks/],
    [withoutSecret, { accessKey, secretKey: '' }, NO_PERMISSION, /not in --remoting.trusted/],
  ] as const) {
    const response = await (await fixture.connect(options)).send('1')
    assert.equal(response.code, code)
    assert.match(response.remark, remark)
  }
  for (const networks of ['0.0.0.0/0', '203.0.113.0/24', 'lan'])
    await assert.rejects(start(networks), /--remoting.trusted-networks/, networks)
})

test('the log names a refused request, and one mistake does not hide another', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory, { SETTEE_REMOTING_SECRET: 'a' })
  for (const options of [{}, {}, { accessKey: 'rocketmq' }])
    await (await fixture.connect(options)).send('1')
  assert.equal(fixture.logLines.length, 2)
  assert.match(
    fixture.logLines[0]!,
    /310 \(send, topic "orders", group "shop"\).* has no access key/,
  )
  assert.match(fixture.logLines[1]!, /secret key is wrong/)
  const client = await fixture.connect({ accessKey: 'rocketmq', secretKey: 'a' })
  for (let code = 9000; code < 9020; code++) await client.call(code)
  assert.equal(fixture.logLines.length, 2 + 5)
  fixture.clock.advance(60_000)
  await client.call(9000)
  assert.equal(fixture.logLines.length, 2 + 5 + 1)
})

test('a client at the wrong port is logged once a minute, with the right port', async (t) => {
  const fixture = await startRemotingFixture(t)
  const addressOf = (name: string) => fixture.addressOf(name).replace('http://', '')
  const portOf = (name: string) => parseAddress(addressOf(name))!
  const expectLine = async (port: string, rightPort: string, speak: () => Promise<unknown>) => {
    fixture.clock.advance(60_000)
    fixture.logLines.length = 0
    await speak()
    await speak()
    await until(() => fixture.logLines.length > 0)
    const advice = `to port ${portOf(port).port} \\(${port}\\); give it port ${portOf(rightPort).port}$`
    assert.equal(fixture.logLines.length, 1)
    assert.match(fixture.logLines[0]!, new RegExp(`client at 127.0.0.1:\\d+ speaks .* ${advice}`))
  }
  const ask = async (client: RemotingClient) => {
    client.oneWay(requestCodes.route, { topic: 'orders' })
    await client.closed
  }
  for (const port of ['rocketmq', 'http'])
    await expectLine(port, 'remoting', async () => ask(await connectRemoting(addressOf(port))))
  await expectLine('rocketmq', 'remoting', () =>
    ask(new RemotingClient(connectTls({ ...portOf('rocketmq'), ...unverified }))),
  )
  const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
  const secure = { ...portOf('remoting'), ...unverified, ALPNProtocols: ['h2'] }
  for (const [open, text, rightPort] of [
    [() => connect(portOf('remoting')), preface, 'rocketmq'],
    [() => connectTls(secure), preface, 'rocketmq'],
    [() => connect(portOf('remoting')), 'GET / HTTP/1.1\r\n\r\n', 'http'],
  ] as const) {
    await expectLine('remoting', rightPort, () => {
      const socket = open().on('error', () => {})
      socket.resume().write(text)
      return new Promise((resolve) => socket.once('close', resolve))
    })
  }
})

test('a remoting client is told how to turn the listener on', async (t) => {
  const fixture = await startRemotingFixture(t, '--remoting.enabled=false')
  const client = await connectRemoting(fixture.addressOf('rocketmq'))
  client.oneWay(requestCodes.route, { topic: 'orders' })
  await client.closed
  assert.match(fixture.logLines.join(), /start Settee with --remoting\.enabled/)
})

test('a connection is closed for an oversized frame, and after two silent minutes', async (t) => {
  const fixture = await startRemotingFixture(t)
  const socket = connect(parseAddress(fixture.addressOf('remoting'))!).resume()
  socket.write(Buffer.of(1, 0, 0, 0, 0, 0, 0, 2))
  await once(socket, 'close')
  await until(() => /over the limit of 16777216 bytes/.test(fixture.logLines.join()))
  const [silent, active] = [await fixture.connect(), await fixture.connect()]
  await routeOf(silent, 'orders')
  for (let i = 0; i < 5; i++) {
    await routeOf(active, 'orders')
    fixture.clock.advance(30_000)
  }
  await silent.closed
  assert.equal((await active.send('1')).code, SUCCESS)
})

test('an SQL filter is checked before its consumer starts', async (t) => {
  const client = await (await startRemotingFixture(t)).connect()
  const check = (subString: string) => {
    const subscriptionData = { topic: 'orders', expressionType: 'SQL92', subString }
    return client.call(requestCodes.checkFilter, {}, { group: 'mail', subscriptionData })
  }
  assert.equal((await check('amount > 5')).code, SUCCESS)
  const { code, remark } = await check('amount >> 5')
  assert.equal(code, responseCodes.SUBSCRIPTION_PARSE_FAILED)
  assert.match(remark, /position/)
})
