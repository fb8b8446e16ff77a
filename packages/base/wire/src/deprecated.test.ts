import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import type { Socket, TcpNetConnectOpts } from 'node:net'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { connect } from 'node:tls'
import { systemClock, systemRandom } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { testFrameLength as frameLength } from '../test/support/protocol.ts'
import {
  Admission,
  Dialer,
  Gate,
  Listener,
  type DialerOptions,
  type GateRequest,
} from '@settee/wire'
import { createCertificate, Credentials, StrictGate } from '@settee/wire/secure'
import type { StrictGateOptions } from '@settee/wire/secure'

const handler = { onFrame() {}, onClose() {} }

/** Resolves `outcome` with `accepted` when the first connection is served. */
async function startListener(t: TestContext, name: string, gate: Gate) {
  const outcome = Promise.withResolvers<string>()
  const accept = () => (outcome.resolve('accepted'), handler)
  const listener = new Listener({ name, port: 0, gate, frameLength, accept })
  await listener.start()
  t.after(() => listener.stop())
  return { port: listener.port, outcome }
}

async function createCredentials(t: TestContext): Promise<Credentials> {
  const dir = createTemporaryFolder(t)
  const issuer = createCertificate('authority', { isAuthority: true })
  const { cert, key } = createCertificate('127.0.0.1', { issuer })
  const files = { cert: join(dir, 'cert'), key: join(dir, 'key'), ca: join(dir, 'ca') }
  await writeFile(files.cert, cert)
  await writeFile(files.key, key)
  await writeFile(files.ca, issuer.cert)
  return Credentials.read(files)
}

class CountingGate extends Gate {
  connectCount = 0

  override connect(options: TcpNetConnectOpts): Socket {
    this.connectCount++
    return super.connect(options)
  }
}

test('Gate is the same class as Admission, and its address finders have "gate"', () => {
  const gate: Gate = new Admission()
  const request: GateRequest = { method: 'GET' }
  assert.ok(gate instanceof Gate && (request satisfies Parameters<Gate['fetch']>[1]))
  assert.equal(gate.to('127.0.0.1:1').gate, gate)
})

for (const place of ['its options', 'its address finder']) {
  test(`a dialer connects through the "gate" of ${place}`, async (t) => {
    const { port, outcome } = await startListener(t, 'test', new Gate())
    const gate = new CountingGate()
    const find = Object.assign(async () => `127.0.0.1:${port}`, { gate })
    const given: Partial<DialerOptions> = place === 'its options' ? { gate } : { find }
    const required = { clock: systemClock, random: systemRandom, frameLength, open: () => handler }
    const dialer = new Dialer({ ...required, host: '127.0.0.1', port, ...given })
    dialer.start()
    await outcome.promise
    dialer.close()
    assert.equal(gate.connectCount, 1)
  })
}

for (const [name, expected] of [
  ['open', 'accepted'],
  ['other', 'certificate'],
] as const) {
  test(`a subclass of StrictGate applies "doorsWithSecret" to the listener "${name}"`, async (t) => {
    const credentials = await createCredentials(t)
    const limits = { maxConnections: 0, maxConnectsPerSecond: 0, maxFailuresPerMinute: 0 }
    const options: StrictGateOptions = {
      ...limits,
      credentials,
      name: '',
      plaintext: '',
      doorsWithSecret: ['open'],
      handshakeLimitMs: 30_000,
      clock: systemClock,
    }
    const gate: StrictGate = new (class extends StrictGate {})(options)
    const { port, outcome } = await startListener(t, name, gate)
    gate.onRefused = (reason) => outcome.resolve(reason)
    const socket = connect({ host: '127.0.0.1', port, ca: credentials.reveal().ca! })
    const closed = once(socket.on('error', () => {}).resume(), 'close').catch(() => {})
    assert.equal(await outcome.promise, expected)
    socket.destroy()
    await closed
  })
}
