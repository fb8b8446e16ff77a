/** TLS, services, invalid input and the recorded protocol, on real sockets. */
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import {
  createManualClock,
  currentContext,
  runWithContext,
  Secret,
  systemClock,
  TokenList,
  type SetteeError,
} from '@settee/kit'
import { until } from '@settee/test-support/until'
import { parseAddress, type ByteWriter, type Connection } from '@settee/wire/internal'
import { createCertificate, StrictAdmission } from '@settee/wire/internal/secure'
import {
  beginFrame,
  dialService,
  endFrame,
  sendLimitOf,
  type ServiceOptions,
} from '../src/index.ts'
import { dialAndGreet } from '../src/transport/handshake.ts'
import { readSettings } from '../src/transport/options.ts'
import { createTcpDial } from '../src/transport/tcp-network.ts'
import { createTcpTransport } from '../src/transport/tcp-transport.ts'
import {
  append,
  commit,
  createFixture,
  type NodeOptions,
  type TestNode,
} from './support/transports.ts'

const issuer = createCertificate('ca', { isAuthority: true })
const ca = issuer.cert
const tls = { ...createCertificate('node', { issuer, hosts: ['127.0.0.1', 'raft.test'] }), ca }
const mutual = { ...tls, requireClientCertificate: true }
const foreign = createCertificate('foreign', { hosts: ['127.0.0.1'] })

function writeText(writer: ByteWriter, text: string): void {
  const start = beginFrame(writer)
  writer.utf8(text)
  endFrame(writer, start)
}

async function startEcho(t: TestContext, options: NodeOptions = {}) {
  const node = await createFixture(t, 'tcp').start('b#1', options)
  const closed: SetteeError[] = []
  node.transport.serve('echo', (connection) => ({
    onFrame: (reader) => connection.respond(writeText, reader.utf8(reader.remaining)),
    onClose: (reason) => void closed.push(reason),
  }))
  return { node, closed }
}

async function dialEcho(node: TestNode, options: ServiceOptions = {}) {
  const received: string[] = []
  const connection: Connection = await dialService(
    node.greeting.address,
    'echo',
    { timeoutMs: 60_000, ...options },
    () => ({
      onFrame: (reader) => void received.push(reader.utf8(reader.remaining)),
      onClose() {},
    }),
  )
  connection.send(writeText, 'hello', true)
  await until(() => received.length > 0)
  assert.deepEqual(received, ['hello'])
  return connection
}

function frame(body: Buffer): Buffer {
  const prefix = Buffer.alloc(4)
  prefix.writeUInt32BE(body.length)
  return Buffer.concat([prefix, body])
}

/** A connection to the test's node that is written and read frame by frame. */
function openRaw(t: TestContext, node: TestNode) {
  const socket = connect(parseAddress(node.greeting.address)!).on('error', () => {})
  t.after(() => socket.destroy())
  let input = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => (input = Buffer.concat([input, chunk])))
  const read = async (): Promise<Buffer> => {
    await until(() => input.length >= 4 && input.length >= 4 + input.readUInt32BE())
    const body = input.subarray(4, 4 + input.readUInt32BE())
    input = input.subarray(4 + body.length)
    return body.length > 0 ? body : read()
  }
  const exchange = async (fields: object): Promise<Record<string, string>> => {
    socket.write(frame(Buffer.from(JSON.stringify(fields))))
    return JSON.parse(String(await read()))
  }
  const sendHex = (hex: string) => socket.write(frame(Buffer.from(hex.replaceAll(' ', ''), 'hex')))
  return { socket, read, exchange, sendHex }
}

/** Greets as a node of protocol version 1 with the token `t`. */
async function greetRaw(t: TestContext, node: TestNode) {
  const raw = openRaw(t, node)
  const { version, nonce } = await raw.exchange({ versions: [2, 1], nonce: 'bound:n' })
  const sign = (...values: unknown[]) =>
    createHmac('sha256', 't').update(JSON.stringify(values)).digest('base64')
  const body =
    '{"greeting":{"cluster":"test","clusterId":"c1","id":"a#1","address":"a:1","electionTimeoutMs":100},' +
    '"expectedId":"b#1","maxMessageBytes":8388608,"silenceMs":60000}'
  const answer = await raw.exchange({ body, proof: sign('dial', ['bound:n', nonce], body, '') })
  assert.deepEqual(
    [version, answer.proof],
    [1, sign('accept', ['bound:n', nonce], answer.body, null, '')],
  )
  assert.deepEqual(JSON.parse(answer.body!), {
    greeting: node.greeting,
    maxMessageBytes: 8388608,
    silenceMs: 60_000,
  })
  return raw
}

for (const [name, options] of [
  ['TLS', tls],
  ['mutual TLS', mutual],
] as const) {
  test(`nodes exchange messages over ${name}`, async (t) => {
    const [a, b] = await createFixture(t, 'tcp').startPair({ tls: options, token: 't' })
    const [there, back] = [append(a, b, 2 ** 20), append(b, a, 2 ** 20)]
    a.transport.send('g', there)
    b.transport.send('g', back)
    await until(() => a.messages.length > 0 && b.messages.length > 0)
    assert.deepEqual([b.messages, a.messages], [[['g', there]], [['g', back]]])
  })
}

test('a client is served with TLS, a server name, a certificate or a rotated token', async (t) => {
  const token = new TokenList(new Secret('the-new-token,the-old-token'))
  const cases: [NodeOptions, ServiceOptions][] = [
    [{ tls }, { tls: { ca } }],
    [{ tls }, { tls: { ca, serverName: 'raft.test' } }],
    [{ tls: mutual }, { tls }],
    [{ token }, { token: 'the-old-token' }],
    [{ token }, { token: 'the-new-token' }],
  ]
  for (const [server, client] of cases) await dialEcho((await startEcho(t, server)).node, client)
})

const refusals: [string, NodeOptions, ServiceOptions, clientCode: string, isReported: boolean][] = [
  ['a wrong token', { token: 'one' }, { token: 'two' }, 'REFUSED', true],
  ['a token that the node lacks', {}, { token: 'two' }, 'REFUSED', true],
  ['a node of another authority', { tls: foreign }, { tls }, 'REFUSED', false],
  ['a node with another name', { tls }, { tls: { ca, serverName: 'other' } }, 'REFUSED', false],
  ['a client without a certificate', { tls: mutual }, { tls: { ca } }, 'UNREACHABLE', true],
  [
    'a client of another authority',
    { tls: mutual },
    { tls: { ...foreign, ca } },
    'UNREACHABLE',
    true,
  ],
  ['a client without TLS', { tls }, {}, 'UNREACHABLE', true],
  ['a node without TLS', {}, { tls }, 'UNREACHABLE', true],
]
for (const [name, server, client, code, isReported] of refusals) {
  test(`${name} is refused`, async (t) => {
    const { node } = await startEcho(t, server)
    await assert.rejects(dialEcho(node, client), {
      code: `SETTEE_RAFT_${code}`,
      message: /TLS|token/,
    })
    if (isReported)
      assert.match((await until(() => node.refusals[0])).message, /127\.0\.0\.1.*(TLS|token)/)
  })
}

test('the admission control of a process counts wrong tokens', async (t) => {
  const admission = new StrictAdmission({
    credentials: undefined,
    name: '',
    plaintext: '',
    listenersWithSecret: ['raft'],
    handshakeLimitMs: 60_000,
    clock: systemClock,
    maxConnections: 100,
    maxConnectsPerSecond: 100,
    maxFailuresPerMinute: 1,
  })
  const { node } = await startEcho(t, { admission, token: 't' })
  await dialEcho(node, { admission, token: 't' })
  await assert.rejects(dialEcho(node, { token: 'wrong' }))
  await assert.rejects(dialEcho(node, { token: 't' }), { code: 'SETTEE_RAFT_UNREACHABLE' })
})

test('unsafe and invalid options are refused before anything listens', () => {
  const create = (options: NodeOptions) =>
    createTcpTransport({ port: 0, silenceMs: 900, ...options })
  const host = '0.0.0.0'
  const invalid: NodeOptions[] = [
    { host },
    { host, token: 't' },
    { host, tls },
    { tls: { ca } },
    { tls: { ...tls, key: foreign.key } },
    { tls: { ...foreign, requireClientCertificate: true } },
    { keepaliveMs: 301 },
    { maxMessageBytes: 100 },
    { silenceMs: NaN },
  ]
  for (const options of invalid)
    assert.throws(() => create(options), { code: 'SETTEE_RAFT_BAD_OPTION' })
  for (const options of [{ allowPlaintext: true }, { tls, token: 't' }, { tls: mutual }])
    create({ host, ...options })
})

test('a client learns the limit of its node, and may retry a missing service', async (t) => {
  const { node, closed } = await startEcho(t, { maxMessageBytes: 20_000 })
  const missing = dialService(node.greeting.address, 'other', { timeoutMs: 60_000 }, () =>
    assert.fail(),
  )
  await assert.rejects(missing, { code: 'SETTEE_RAFT_UNREACHABLE', message: /"other"/ })
  const connection = await dialEcho(node)
  assert.equal(sendLimitOf(connection), 20_000)
  connection.send(writeText, 'x'.repeat(20_000), true)
  assert.equal((await until(() => closed[0])).code, 'SETTEE_WIRE_FRAME_TOO_LARGE')
})

for (const paused of ['client', 'node']) {
  test(`a paused ${paused} is noticed after the client's silenceMs`, async (t) => {
    const [running, stopped] = [createManualClock(), createManualClock()]
    const { node, closed } = await startEcho(t, {
      clock: paused === 'node' ? stopped : running,
      keepaliveMs: 10,
    })
    const connection = await dialEcho(node, {
      clock: paused === 'node' ? running : stopped,
      keepaliveMs: 10,
    })
    running.advance(50)
    await until(() => connection.isOpen && closed.length === 0)
    running.advance(10)
    await until(() => !connection.isOpen && closed.length > 0)
    assert.match(
      (paused === 'node' ? connection.closeReason : closed[0]!).message,
      /silent for 50 ms/,
    )
  })
}

test('a listener that is silent, foreign or without the token is not accepted', async (t) => {
  const json = (fields: object) => frame(Buffer.from(JSON.stringify(fields)))
  const impostor = Buffer.concat([
    json({ version: 1, nonce: 'n' }),
    json({ body: '{}', proof: 'p' }),
  ])
  for (const [answer, code] of [
    ['', 'UNREACHABLE'],
    ['HTTP/1.1 400\r\n\r\n', 'REFUSED'],
    [impostor, 'REFUSED'],
  ] as const) {
    const server = createServer(
      (socket: Socket) =>
        void socket
          .on('error', () => {})
          .resume()
          .write(answer),
    )
    t.after(() => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    const dialling = dialService(address, 'echo', { timeoutMs: answer === '' ? 20 : 60_000 }, () =>
      assert.fail(),
    )
    await assert.rejects(dialling, { code: `SETTEE_RAFT_${code}` })
  }
})

test('the frames of version 1 stay the same, and version 2 alone is refused', async (t) => {
  const { node } = await startEcho(t, { token: 't' })
  const raw = await greetRaw(t, node)
  const message = '00 0000 0000000000000001 03 0000000000000005'
  for (const hex of ['01 0000 67', '', message, '02 00000007 6869']) raw.sendHex(hex)
  assert.equal((await raw.read()).toString('hex'), '03000000076869')
  const received = { from: 'a#1', to: 'b#1', term: 1, body: { type: 'commit', index: 5 } } as const
  assert.deepEqual(node.messages, [['g', received]])
  node.transport.send('g', { ...received, from: 'b#1', to: 'a#1' })
  assert.equal((await raw.read()).toString('hex'), '01000067')
  assert.equal((await raw.read()).toString('hex'), message.replaceAll(' ', ''))
  const { refusal } = await openRaw(t, node).exchange({ versions: [2], nonce: 'n' })
  assert.match(refusal!, /version 2 and the node has 1/)
})

test('an invalid frame closes its connection, and is reported', async (t) => {
  const { node } = await startEcho(t, { token: 't' })
  for (const hex of ['09 00000000', '00 0001 00', '02 00', '04 00000001 7b7d']) {
    const raw = await greetRaw(t, node)
    raw.sendHex(hex)
    await until(() => raw.socket.closed && !node.isUp)
  }
  for (const text of ['null', '{', '{"versions":1}', ' '.repeat(20_000)]) {
    const { socket } = openRaw(t, node)
    socket.write(frame(Buffer.from(text)))
    await until(() => socket.closed)
  }
  await until(() => node.refusals.length === 3)
  assert.deepEqual(
    node.refusals.map(({ code }) => code),
    ['SETTEE_WIRE_BAD_FRAME', 'SETTEE_WIRE_TRUNCATED', 'SETTEE_RAFT_REFUSED'],
  )
  assert.deepEqual(node.messages, [])
})

test('a connection that does not authenticate is closed', async (t) => {
  const clock = createManualClock()
  const { node } = await startEcho(t, { clock })
  const raw = openRaw(t, node)
  await raw.exchange({ versions: [1], nonce: 'n' })
  clock.advance(10_000)
  await until(() => raw.socket.closed)
})

test('a restarted member replaces its former connection', async (t) => {
  const { node } = await startEcho(t, { token: 't' })
  const former = await greetRaw(t, node)
  await greetRaw(t, node)
  await until(() => former.socket.closed)
  assert.deepEqual(node.events, ['up a#1', 'down a#1', 'up a#1'])
})

test('a message that cannot be queued closes the connection', async (t) => {
  const { node } = await startEcho(t, { token: 't' })
  const { socket } = await greetRaw(t, node)
  socket.pause()
  const message = { ...append(node, node, 4 * 2 ** 20), to: 'a#1' }
  for (let i = 0; i < 30; i++) node.transport.send('g', message)
  await until(() => !node.isUp)
  assert.equal(node.refusals[0]!.code, 'SETTEE_WIRE_OVERLOADED')
})

test('a node stops although a member does not read', async (t) => {
  const { node } = await startEcho(t, { token: 't' })
  const { socket } = await greetRaw(t, node)
  socket.pause()
  for (let i = 0; i < 4; i++)
    node.transport.send('g', { ...append(node, node, 4 * 2 ** 20), to: 'a#1' })
  await node.transport.close()
  await until(() => socket.resume().closed)
})

test("callbacks do not run in a caller's request context", async (t) => {
  const net = createFixture(t, 'tcp')
  const [a, b] = [await net.start('a#1'), await net.start('b#1')]
  const xids: unknown[] = []
  const record = (): void => void xids.push(currentContext().xid)
  a.onMessage = record
  b.answer = () => b.transport.send('g', commit(b, a, 1))
  await runWithContext({ xid: 'caller' }, async () => {
    a.dial(b)
    await until(() => a.isUp)
    a.transport.request('b#1', Buffer.of(1), 10, record)
  })
  await until(() => xids.length === 2)
  assert.deepEqual(xids, [undefined, undefined])
})

test('a signature admits the client of a service that asks for it, and never a node', async (t) => {
  const { node } = await startEcho(t, { token: 'of the cluster' })
  const handler = { onFrame() {}, onClose() {} }
  const caller = { name: 'order', verifiedBy: 'token', credential: '1' } as const
  const seen: unknown[] = []
  node.transport.serve(
    'own',
    (_connection, verified) => (seen.push(verified), handler),
    async ({ challenge, signature }) => (signature === `signed ${challenge}` ? caller : undefined),
  )
  const settings = readSettings({ token: 'of the client', silenceMs: 60_000 })
  const signed: string[] = []
  const signChallenge = (challenge: string): string => (
    signed.push(challenge),
    `signed ${challenge}`
  )
  const dial = (purpose: object, sign = signChallenge): Promise<unknown> =>
    new Promise((resolve, reject) => {
      dialAndGreet(createTcpDial({}, settings), settings, {
        address: node.greeting.address,
        timeoutMs: 60_000,
        getPurpose: () => purpose,
        signChallenge: sign,
        open: (channel) => (resolve(channel), handler),
        onFailure: reject,
      })
    })
  const refused = { code: 'SETTEE_RAFT_REFUSED' }
  const asNode = { greeting: { ...node.greeting, id: 'a#1' }, expectedId: 'b#1' }
  await dial({ service: 'own' })
  await assert.rejects(
    dial({ service: 'own' }, () => `signed ${signed[0]}`),
    refused,
  )
  await assert.rejects(dial({ service: 'echo' }), refused)
  await assert.rejects(dial(asNode), refused)
  await assert.rejects(dial({ greeting: asNode.greeting }), refused)
  await dial({ ...asNode, service: 'own' })
  assert.deepEqual([seen, node.events], [[caller, caller], []])
})
