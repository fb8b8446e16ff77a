/** The binding of the token's proofs to the TLS session, on real sockets. */
import assert from 'node:assert/strict'
import { createHmac, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect as connectTcp, type AddressInfo, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { connect, createServer, type ConnectionOptions, type TLSSocket } from 'node:tls'
import { systemClock } from '@settee/kit/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { parseAddress } from '@settee/wire/internal'
import { createCertificate, Credentials, StrictAdmission } from '@settee/wire/internal/secure'
import { dialService, type ServiceOptions } from '../src/index.ts'
import { createFixture, type NodeOptions } from './support/transports.ts'

type Fields = Record<string, string | number | number[]>
type Rewrite = (fields: Fields) => Fields

const issuer = createCertificate('ca', { isAuthority: true })
const certify = (name: string) => ({
  ...createCertificate(name, { issuer, hosts: ['127.0.0.1'] }),
  ca: issuer.cert,
})
const tls = { ...certify('node'), requireClientCertificate: true }
const serviceTls = certify('service')
const token = 'the-token'
const limits = { maxMessageBytes: 2 ** 20, silenceMs: 60_000 }
const idleHandler = { onFrame() {}, onClose() {} }

function sign(...values: unknown[]): string {
  return createHmac('sha256', token).update(JSON.stringify(values)).digest('base64')
}

function write(socket: Socket, fields: object): void {
  const frame = Buffer.from(`....${JSON.stringify(fields)}`)
  frame.writeUInt32BE(frame.length - 4)
  socket.write(frame)
}

/** Passes on each frame that is not a heartbeat. */
function onFrames(socket: Socket, onFrame: (fields: Fields) => void): void {
  let input = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    input = Buffer.concat([input, chunk])
    while (input.length >= 4 && input.length >= 4 + input.readUInt32BE()) {
      const body = input.subarray(4, 4 + input.readUInt32BE())
      input = input.subarray(4 + body.length)
      if (body.length > 0) onFrame(JSON.parse(String(body)))
    }
  })
}

function own<Opened extends Socket>(t: TestContext, socket: Opened): Opened {
  t.after(() => socket.destroy())
  return socket.on('error', () => {})
}

/** Listens with the certificate of a service, and returns the address. */
async function listen(t: TestContext, accept: (socket: TLSSocket) => void): Promise<string> {
  const server = createServer(serviceTls, (socket) => accept(own(t, socket)))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

function connectTls(t: TestContext, address: string, options: ConnectionOptions = {}): TLSSocket {
  return own(t, connect({ ...parseAddress(address)!, ...serviceTls, ...options }))
}

/** Terminates TLS, and forwards the frames of the handshake. */
async function intercept(
  t: TestContext,
  connectNode: () => Socket,
  toNode: Rewrite = keep,
  toDialler: Rewrite = keep,
): Promise<string> {
  const relay = await startRelay(t, connectNode, {
    tls: serviceTls,
    onConnection({ client: dialler, target: node }) {
      onFrames(dialler, (fields) => write(node, toNode(fields)))
      onFrames(node, (fields) => write(dialler, toDialler(fields)))
    },
    filterRequest: () => undefined,
    filterResponse: () => undefined,
    endDelayMs: Infinity,
  })
  return relay.address
}

function keep(fields: Fields): Fields {
  return fields
}

function removeOffer(fields: Fields): Fields {
  if (typeof fields.nonce !== 'string') return fields
  return { ...fields, nonce: fields.nonce.replace('bound:', '') }
}

async function startNode(t: TestContext, options: NodeOptions = { tls, token }) {
  const node = await createFixture(t, 'tcp').start('b#1', options)
  node.transport.serve('idle', () => idleHandler)
  return { node, address: node.greeting.address }
}

async function dialClient(address: string, options: ServiceOptions = { tls, token }) {
  const all = { timeoutMs: 60_000, ...options }
  const connection = await dialService(address, 'idle', all, () => idleHandler)
  connection.close()
}

/** Greets as a dialler, and checks the node's proof. Without `binding`, this is release 0.2.0. */
async function greet(socket: Socket, purpose: object, ...binding: string[]): Promise<void> {
  const answers: Fields[] = []
  onFrames(socket, (fields) => answers.push(fields))
  const nonce = `${binding.length > 0 ? 'bound:' : ''}${randomUUID()}`
  write(socket, { versions: [1], nonce })
  const challenge = await until(() => answers[0])
  assert.equal(challenge.version, 1)
  const nonces = [nonce, challenge.nonce]
  const body = JSON.stringify({ ...purpose, ...limits })
  write(socket, { body, proof: sign('dial', nonces, body, ...binding) })
  const answer = await until(() => answers[1])
  if (typeof answer.refusal === 'string') throw new Error(answer.refusal)
  assert.equal(answer.proof, sign('accept', nonces, answer.body, null, ...binding))
}

/** Accepts connections as a node of release 0.2.0. */
function listenAsOldNode(t: TestContext): Promise<string> {
  return listen(t, (socket) => {
    onFrames(socket, (fields) => {
      assert.equal(fields.proof, undefined)
      write(socket, { version: 1, nonce: randomUUID() })
    })
  })
}

async function createAdmission(t: TestContext): Promise<StrictAdmission> {
  const dir = createTemporaryFolder(t)
  const files = { cert: `${dir}/cert`, key: `${dir}/key`, ca: `${dir}/ca` }
  for (const kind of ['cert', 'key', 'ca'] as const) await writeFile(files[kind], tls[kind])
  return new StrictAdmission({
    credentials: await Credentials.read(files),
    name: '',
    plaintext: '',
    listenersWithSecret: [],
    handshakeLimitMs: 60_000,
    clock: systemClock,
    maxConnections: 100,
    maxConnectsPerSecond: 100,
    maxFailuresPerMinute: 100,
  })
}

const relayRefusal = { code: 'SETTEE_RAFT_REFUSED', message: /proxy between them terminates TLS/ }

const oldRefusal = { message: /0\.2\.0 or earlier.*upgrade through/ }

test('an unbound proof of the token is refused, from a node and from a client', async (t) => {
  const { node, address } = await startNode(t)
  await assert.rejects(greet(connectTls(t, address), { service: 'idle' }), oldRefusal)
  const purpose = { greeting: { ...node.greeting, id: 'a#1' }, expectedId: 'b#1' }
  await assert.rejects(greet(connectTls(t, address), purpose), oldRefusal)
  assert.deepEqual(node.events, [])
})

test('a client sends no unbound proof', async (t) => {
  await assert.rejects(dialClient(await listenAsOldNode(t)), oldRefusal)
})

for (const maxVersion of ['TLSv1.3', 'TLSv1.2'] as const) {
  test(`the format of a bound proof stays the same with ${maxVersion}`, async (t) => {
    const socket = connectTls(t, (await startNode(t)).address, { maxVersion })
    await once(socket, 'secureConnect')
    const exported = socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0))
    const finished =
      maxVersion === 'TLSv1.2' ? [socket.getFinished()!, socket.getPeerFinished()!] : []
    const binding = [
      exported.toString('base64'),
      ...finished.map((bytes) => bytes.toString('base64')).toSorted(),
    ]
    await greet(socket, { service: 'idle' }, binding.join(' '))
  })
}

const relays = [
  ['changes nothing', keep, keep],
  ['removes the dialler’s offer', removeOffer, keep],
  ['removes the acceptor’s offer', keep, removeOffer],
  ['removes both offers', removeOffer, removeOffer],
] as const
for (const [name, toNode, toDialler] of relays) {
  test(`a relay that ${name} connects neither a node nor a client`, async (t) => {
    const { node, address } = await startNode(t)
    const relay = await intercept(t, () => connectTls(t, address), toNode, toDialler)
    await assert.rejects(dialClient(relay), { code: 'SETTEE_RAFT_REFUSED', message: /tokens/ })
    const dialler = await createFixture(t, 'tcp').start('a#1', { tls, token })
    dialler.transport.setPeers(new Map([['b#1', relay]]))
    assert.equal((await until(() => dialler.refusals[0])).code, 'SETTEE_RAFT_REFUSED')
    assert.deepEqual([dialler.events, node.events], [[], []])
  })
}

test('a relay that uses TLS with only one side is refused', async (t) => {
  const { address } = await startNode(t, { token })
  const relay = await intercept(t, () => own(t, connectTcp(parseAddress(address)!)))
  await assert.rejects(dialClient(relay), relayRefusal)
})

test("the proofs are also bound with the TLS of a process's admission control", async (t) => {
  const options = { admission: await createAdmission(t), token }
  const { address } = await startNode(t, options)
  await dialClient(address, options)
  await dialClient(address)
  const relay = await intercept(t, () => connectTls(t, address))
  await assert.rejects(dialClient(relay, options), relayRefusal)
})

test('a proxy may terminate TLS if there is no token', async (t) => {
  const { address } = await startNode(t, { tls })
  await dialClient(await intercept(t, () => connectTls(t, address)), { tls })
})
