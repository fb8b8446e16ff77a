import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createPlainServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect, createServer } from 'node:tls'
import { accessServer } from '@settee/access/internal/server'
import { createApp, defineModule, http, type RunningApp } from '@settee/boot'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { config } from '@settee/config/internal/module'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { log } from '@settee/observe/log'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { callerOfSocket, listen, listEquivalents } from '@settee/wire/internal'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import { sharedToken } from '../support/access-site.ts'

const authority = createCertificate('authority', { isAuthority: true })
const issue = (name: string) => createCertificate(name, { issuer: authority, hosts: ['127.0.0.1'] })
const fingerprintOf = ({ cert }: Certificate) => new X509Certificate(cert).fingerprint256
const closed = (socket: Socket) => until(() => socket.destroyed)

/** Runs only on the leader, and sends each client its verified name. */
const greeter = defineModule({
  name: 'greeter',
  summary: 'Greets.',
  settings: { port: { type: 'port', default: 0, summary: 'The port.' } },
  create({ admission }, { port }) {
    const server = createPlainServer((socket) => {
      socket
        .on('error', () => {})
        .resume()
        .write(`${callerOfSocket(socket)?.name}`)
    })
    const address = { name: 'greeter', host: '127.0.0.1', port }
    return {
      leaderPorts: [address],
      start: () => listen(server, 'greeter', address.host, port, admission),
      stop: async () => void server.close(),
    }
  },
})

test('a revocation closes accepted, forwarded, resumed and outgoing connections on every node', async (t) => {
  const dir = createTemporaryFolder(t)
  const write = (name: string, text: string) => (
    writeFileSync(join(dir, name), text),
    join(dir, name)
  )
  const database = await sharePostgres()
  t.after(() => database.stop())
  const app = createApp({ name: 'settee' }).use([log, cluster, accessServer, config, greeter])
  await using nodes = new TestCluster(database.url, app.use(http({ port: 0 })))
  const own = [issue('node0'), issue('node1')]
  const ports = [await freePort(), await freePort()]
  const start = (index: number) =>
    nodes.start(index, {
      'tls.cert': write(`${index}.crt`, own[index]!.cert),
      'tls.key': write(`${index}.key`, own[index]!.key),
      'tls.ca': write('ca.crt', authority.cert),
      'greeter.port': String(ports[index]),
      'config.key': 'a'.repeat(32),
      'log.level': 'error',
      token: sharedToken,
    })
  const leader = await start(0)
  await nodes.leader()
  const follower = await start(1)
  await until(() => follower.context.notReadyReasons().length === 0)
  const change = async (certificate: Certificate, verb: string) => {
    const { address } = leader.listeners.find(({ name }) => name === 'http')!
    const url = `${address}/api/v1/access/certificates/${fingerprintOf(certificate)}/${verb}`
    const headers = { authorization: `Bearer ${sharedToken}`, 'content-type': 'application/json' }
    const init = { method: 'POST', headers, body: '{"by":"test"}' }
    return (await leader.context.admission.fetch(url, init)).status
  }
  const greet = async (port: number, { cert, key }: Certificate, session?: Buffer) => {
    const socket = connect({ host: '127.0.0.1', port, cert, key, ca: authority.cert, session })
    t.after(() => socket.destroy())
    const result = { socket, name: '', isResumed: false, session }
    socket.on('error', () => {}).on('session', (one) => (result.session = one))
    socket.on('secureConnect', () => (result.isResumed = socket.isSessionReused()))
    socket.on('data', (bytes) => (result.name += bytes))
    await until(() => result.name !== '' || socket.destroyed)
    return result
  }

  const [order, mail] = [issue('order'), issue('mail')]
  const [direct, forwarded] = [await greet(ports[0]!, order), await greet(ports[1]!, order)]
  const resumed = await greet(ports[0]!, order, await until(() => direct.session))
  // Its holder can give an ECDSA certificate another valid signature, and so another fingerprint.
  const [otherForm] = listEquivalents(new X509Certificate(order.cert).raw)
  const altered = { ...order, cert: String(new X509Certificate(otherForm!)) }
  const disguised = await greet(ports[1]!, altered)
  assert.equal(disguised.name, 'order')
  const other = await greet(ports[1]!, mail)
  assert.deepEqual([direct.name, forwarded.name, resumed.name], ['order', 'order', 'order'])
  assert.ok(resumed.isResumed)
  const server = createServer(order, (socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const target = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const dial = ({ context }: RunningApp) => context.admission.connect(target).on('error', () => {})
  const outgoing = dial(follower)
  await once(outgoing, 'secureConnect')

  assert.equal(await change(order, 'revoke'), 200)
  await Promise.all([direct.socket, forwarded.socket, resumed.socket, outgoing].map(closed))
  await closed(disguised.socket)
  assert.equal((await greet(ports[0]!, altered)).name, '')
  assert.equal((await greet(ports[1]!, order)).name, '')
  assert.partialDeepStrictEqual(await greet(ports[0]!, order, direct.session), { name: '' })
  await assert.rejects(once(dial(leader), 'secureConnect'), /revoked/)
  assert.ok(!other.socket.destroyed)
  for (const certificate of own) assert.equal(await change(certificate, 'revoke'), 409)
  assert.equal(await change(order, 'restore'), 200)
  assert.equal((await greet(ports[0]!, order)).name, 'order')
})
