/** Tests certificates, plaintext exceptions and limits at the listeners of small processes. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { renameSync, symlinkSync } from 'node:fs'
import { connect, createServer, Socket, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { createApp, defineModule, http, openAdmission } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { createManualClock, systemClock } from '@settee/kit'
import { log } from '@settee/observe/log'
import { Connection, listen, originOf } from '@settee/wire/internal'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import {
  closed,
  filesIn,
  flagsOf,
  host,
  portOf,
  refusalsOf,
  TestAuthority,
} from './support/authority.ts'

const authority = new TestAuthority()
const ca = authority.root.cert
const files = authority.settingsOf('ada')
const { admission: ada } = await openAdmission(files, systemClock)
const { admission: anonymous } = await openAdmission({ 'tls.ca': files['tls.ca']! }, systemClock)
after(() => authority.remove())

/**
 * Starts a process with HTTP and the listener `who`, which answers each chunk with the name of its
 * client.
 */
async function start(t: TestContext, settings: Record<string, string>) {
  const clock = createManualClock(Date.now())
  const sockets: Socket[] = []
  const gauges = new Map<string, () => number>()
  const server = createServer((socket) => {
    sockets.push(socket.on('data', () => socket.write(originOf(socket).subject ?? 'nobody')))
  })
  const who = defineModule({
    name: 'who',
    summary: '',
    create: ({ admission, meter }) => ({
      meter: { ...meter, gauge: (name, _options, read) => void gauges.set(name, read) },
      start: () => listen(server, 'who', settings['host'] ?? host, 0, admission),
      async stop() {
        for (const socket of sockets) socket.destroy()
        await once(server.close(), 'close')
      },
    }),
  })
  const argv = flagsOf({ 'log.level': 'error', ...settings })
  const app = await createApp({ name: 'a' })
    .use(log)
    .use(who)
    .use(http({ port: 0 }))
    .start({ argv, clock })
  t.after(() => app.stop())
  const at = { host, port: (server.address() as AddressInfo).port }
  const incidents = () =>
    app.context.modules.flatMap(({ instance }) => instance.incidents?.() ?? [])
  return {
    app,
    at,
    clock,
    gauges,
    incidents,
    refusals: refusalsOf(app),
    url: app.listeners[0]!.address,
  }
}

/** Sends `text` and resolves with the response; empty if the connection is refused. */
function ask(socket: Socket, text = '?'): Promise<string> {
  socket.write(text)
  return Promise.race([closed(socket), once(socket, 'data').then(String, () => '')])
}

test('a process with an insecure or unusable configuration does not start', async (t) => {
  const other = authority.settingsOf('other')
  for (const [settings, message] of [
    [{ host: '0.0.0.0', 'allow-plaintext': 'http=10.0.0.0/8' }, /--allow-plaintext who=NETWORK/],
    [{ host: '0.0.0.0', 'tls.ca': files['tls.ca']! }, /allow it with --tls.cert/],
    [{ ...files, host: '0.0.0.0' }, /SETTEE_TOKEN/],
    [{ ...files, 'tls.ca': '' }, /needed together/],
    [{ ...files, 'tls.ca': files['tls.key']! }, /holds no certificate/],
    [{ ...files, 'tls.key': other['tls.key']! }, /key does not match/],
    [{ ...files, 'tls.ca': other['tls.cert']! }, /none of the authorities/],
    [authority.settingsOf('old', { expiresAt: 1000 }), /and not now/],
    [{ ...files, url: 'http://plane:7091' }, /must begin with https/],
    [{ url: 'https://a,http://b' }, /must begin with https/],
    [{ 'allow-plaintext': 'tx=10.0.0.0/' }, /takes a list like/],
  ] as const) {
    await assert.rejects(start(t, settings), message)
  }
})

test('a client sends no data to a server that is untrusted, expired, misnamed or without TLS', async () => {
  const issuer = createCertificate('authority', { isAuthority: true })
  const received: Promise<string>[] = []
  const receive = (socket: Socket) =>
    void received.push(closed(socket.end('HTTP/1.0 200 OK\r\n\r\n')))
  const impostors = [{ issuer }, { expiresAt: 1000 }, { hosts: ['elsewhere'] }].map((flaw) =>
    createTlsServer(authority.issue('x', flaw), receive),
  )
  for (const server of [...impostors, createServer(receive)]) {
    await using _ = server
    await once(server.listen(0, host), 'listening')
    const { port } = server.address() as AddressInfo
    assert.equal(await ask(ada.connect({ host, port }), 'secret'), '')
    await assert.rejects(ada.fetch(`http://${host}:${port}/secret`, {}))
    await assert.rejects(
      ada.fetch(`https://${host}:${port}/secret`, {}),
      ({ cause }: { cause: { code: string } }) => cause.code === 'SETTEE_WIRE_CONNECT_FAILED',
    )
  }
  assert.doesNotMatch(String(await Promise.all(received)), /secret/)
})

test('--tls.name is verified in place of an IP address, and a process connects to itself without it', async (t) => {
  const { app, at } = await start(t, authority.settingsOf('pod', { hosts: ['shop'] }))
  const { admission } = await openAdmission({ ...files, 'tls.name': 'shop' }, systemClock)
  assert.equal(await ask(ada.connect(at)), '')
  assert.equal(await ask(admission.connect(at)), 'ada')
  assert.equal(await ask(app.context.admission.connect(at)), 'pod')
})

test('a plaintext exception applies only to its listener and its network', async (t) => {
  const one = await start(t, { ...files, 'allow-plaintext': 'who=127.0.0.0/8,all=10.0.0.0/8' })
  assert.equal(await ask(connect(one.at)), 'nobody')
  assert.equal(await ask(ada.connect(one.at)), 'ada')
  await assert.rejects(fetch(`${one.url.replace('https', 'http')}/health`))
  const other = await start(t, { ...files, 'allow-plaintext': 'http=127.0.0.1,who=10.0.0.0/8' })
  assert.equal((await fetch(`${other.url.replace('https', 'http')}/health`)).status, 200)
  assert.equal(await ask(connect(other.at), 'PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n?'), '')
  for (const [word, name] of [
    ['all', 'ada'],
    ['providers', 'nobody'],
  ]) {
    const { admission } = await openAdmission(
      { ...files, 'allow-plaintext': `${word}=${host}` },
      systemClock,
    )
    assert.equal(await ask(admission.connect(one.at, 'providers')), name)
  }
})

test('a TLS session that began without a certificate does not gain one when it is resumed', async (t) => {
  const { app, at } = await start(t, files)
  const first = connectTls({ host, port: portOf(app.listeners[0]!), ca }).resume()
  const [session] = (await once(first, 'session')) as [Buffer]
  first.destroy()
  assert.equal(await ask(connectTls({ ...at, ca, session })), '')
})

test('with TLS a connection is congested when the peer does not read, not after each write', async () => {
  await using server = createTlsServer(authority.issue('deaf'))
  await once(server.listen(0, host), 'listening')
  const socket = ada.connect({ host, port: (server.address() as AddressInfo).port })
  const [deaf] = (await once(server, 'secureConnection')) as [Socket]
  const handler = { onFrame() {}, onClose() {} }
  const connection = new Connection(
    socket,
    () => 0,
    () => handler,
    { isAccepted: true },
  )
  let count = 0
  for (; count < 10_000 && !connection.isCongested; count++) {
    connection.send((writer) => writer.raw(Buffer.alloc(4096)), undefined)
    await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)))
  }
  deaf.destroy()
  assert.ok(count > 1 && count < 10_000, String(count))
})

test('floods and silent connections are closed, and their address is admitted again later', async (t) => {
  const limits = { 'admission.max-connections': '4', 'admission.max-connects': '3' }
  const { at, url, clock, refusals, gauges } = await start(t, { ...files, ...limits })
  const flood = () => Array.from({ length: 10 }, () => closed(connect(at)))
  const ends = flood()
  await until(() => refusals.length === 7)
  clock.advance(1000)
  ends.push(...flood())
  await until(() => refusals.length === 16)
  assert.equal((await anonymous.fetch(`${url}/health`, {})).status, 200)
  clock.advance(10_000)
  await Promise.all(ends)
  assert.deepEqual([...new Set(refusals)], ['rate', 'connections', 'slow'])
  assert.equal(gauges.get('settee_admission_refused_total')!(), 4)
  assert.equal(await ask(ada.connect(at)), 'ada')
})

test('an address that guesses tokens is blocked for a while, except for clients with a certificate', async (t) => {
  const { url, clock } = await start(t, { ...files, token: 'right', 'admission.max-failures': '3' })
  const statusOf = (token: string, admission = anonymous) =>
    admission
      .fetch(`${url}/api/v1/system/incidents`, { headers: { authorization: `Bearer ${token}` } })
      .then(
        ({ status }) => status,
        () => 0,
      )
  assert.deepEqual([await statusOf('a'), await statusOf('b')], [401, 401])
  await statusOf('c')
  assert.deepEqual([await statusOf('right'), await statusOf('right', ada)], [0, 200])
  clock.advance(21_000)
  assert.equal(await statusOf('right'), 200)
})

test('failed guesses are counted per address, however a listener formats the address', async (t) => {
  const settings = { ...files, host: '0.0.0.0', token: 'right', 'admission.max-failures': '1' }
  const { app, refusals } = await start(t, settings)
  for (const remoteAddress of ['2001:db8::1', '::ffff:192.0.2.1']) {
    app.context.admission.countFailure('who', `[${remoteAddress}]`)
    app.context.admission.enter('who', new Socket(), { remoteAddress, remotePort: 1, entry: '' })
  }
  assert.deepEqual(refusals, ['failures', 'failures'])
})

test('a connection cannot pipeline many requests, which would bypass the limits', async (t) => {
  const { app, refusals } = await start(t, { ...files, token: 'right' })
  const socket = anonymous.connect({ host, port: portOf(app.listeners[0]!) })
  await ask(socket, 'GET /api/v1/system/incidents?token=x HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(50))
  socket.destroy()
  assert.deepEqual(refusals, ['pipelining'])
})

test('a browser that received the token over TLS never sends it in plaintext', async (t) => {
  const { url } = await start(t, { ...files, token: 'right' })
  const { headers } = await anonymous.fetch(`${url}/?token=right`, {})
  assert.match(headers.get('set-cookie')!, /; Secure$/)
})

test('TLS files are renewed under load, and invalid files are ignored and raise an incident', async (t) => {
  const link = join(authority.dir, 'current')
  const swap = (certificate: Certificate): void => {
    symlinkSync(authority.write(certificate), `${link}.new`)
    renameSync(`${link}.new`, link)
  }
  const old = authority.issue('old', { expiresAt: Date.now() + 86_400_000 })
  const fresh = authority.issue('fresh')
  swap(old)
  const settings = {
    ...filesIn(link),
    'tls.check-every': '10ms',
    'admission.max-connects': '0',
    'admission.handshake-limit': '1h',
  }
  const { app, at, clock, incidents, gauges } = await start(t, settings)
  const lasting = ada.connect(at)
  assert.equal(await ask(lasting), 'ada')
  assert.match(incidents()[0]!.message, /renew it/)
  assert.ok(gauges.get('settee_tls_expiry_seconds')!() <= 86_400)
  const names = new Set<string>()
  const loadUntil = (holds: () => boolean) =>
    until(async () => {
      const sockets = Array.from({ length: 4 }, () => app.context.admission.connect(at))
      const answers = Promise.all(sockets.map((socket) => ask(socket)))
      clock.advance(10)
      for (const name of await answers) names.add(name)
      for (const socket of sockets) socket.destroy()
      return holds()
    })
  for (const [bad, problem] of [
    [{ ...fresh, cert: fresh.cert + old.cert.slice(0, 200) }, /PEM|asn1/],
    [{ ...fresh, key: old.key }, /key does not match/],
    [authority.issue('late', { expiresAt: 1000 }), /and not now/],
  ] as const) {
    swap(bad)
    await loadUntil(() => incidents().some(({ message }) => problem.test(message)))
  }
  assert.deepEqual([...names], ['old'])
  swap(fresh)
  await loadUntil(() => names.has('fresh') && incidents().length === 0)
  assert.deepEqual([...names], ['old', 'fresh'])
  const later = connectTls({ ...at, ca, ...fresh })
  await ask(later)
  assert.equal(later.getPeerCertificate().subject.CN, 'fresh')
  assert.equal(await ask(lasting), 'ada')
})
