/** Expired certificates, with which no process of Settee starts. `settee` tests the other refusals. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { connect, createServer } from 'node:tls'
import { dialedSockets, explainRefusal } from './refused-connection.ts'
import { createCertificate, type Certificate } from './secure/certificate.ts'

const issuer = createCertificate('authority', { isAuthority: true })
const valid = createCertificate('valid', { issuer, hosts: ['127.0.0.1'] })
const period = { validFrom: Date.UTC(2020, 0), expiresAt: Date.UTC(2021, 0) }
const expired = createCertificate('expired', { issuer, hosts: ['127.0.0.1'], ...period })

async function explain(t: TestContext, server: Certificate, client: Certificate, reply = '') {
  const listener = createServer({ ...server, requestCert: true, rejectUnauthorized: false })
  listener.on('secureConnection', (socket) => socket.on('error', () => {}).end(reply))
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.after(() => listener.close())
  const { port } = listener.address() as AddressInfo
  const socket = connect({ host: '127.0.0.1', port, ...client, ca: issuer.cert }).resume()
  dialedSockets.set(socket, new X509Certificate(client.cert))
  await once(socket, 'close').catch(() => {})
  return explainRefusal(socket, socket.errored)
}

test('it says whose certificate has expired', async (t) => {
  assert.match((await explain(t, expired, valid))!, /^this process refuses .* not valid now/)
  assert.match(
    (await explain(t, valid, expired))!,
    /the server refuses .* expired on Jan +1 .* 2021/,
  )
})

test('a server that has answered has not refused the connection', async (t) => {
  assert.equal(await explain(t, valid, valid, 'hello'), undefined)
})
