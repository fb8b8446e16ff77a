import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createServer, type TLSSocket } from 'node:tls'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { listenFor, startSidecar } from '../../test/support/sidecar.ts'
import { createAuthority, recordLog } from '../../test/support/tls.ts'

const [ours, foreign] = [createAuthority('ours'), createAuthority('foreign')]
const working = { ...ours.issue('bank'), requestCert: true }

for (const [fault, options] of Object.entries({
  'has an untrusted certificate': { ...working, ...foreign.issue('bank') },
  'refuses the client after the handshake': working,
})) {
  test(`an endpoint that ${fault} is healthy only when its TLS works again`, async (t) => {
    const server = createServer(options, (socket: TLSSocket) => socket.on('error', () => {}))
    let connectionCount = 0
    const port = await listenFor(
      t,
      server.on('connection', () => connectionCount++),
    )
    const tls = { ca: ours.ca, serverName: 'member' }
    const [clock, { log, lines }] = [createManualClock(), recordLog()]
    const upstreams = { bank: { endpoints: [port], tls, connectTimeoutMs: 3_600_000 } }
    const { sidecar } = await startSidecar(t, { upstreams }, { clock, log })
    const [endpoint] = sidecar.proxy.runtime.endpoints
    endpoint!.connectSocket(['http/1.1']).resume()
    const countLines = (text: string) => lines.filter((line) => line.includes(text)).length
    // The clock stands still while a connection is open, so that no refusal is late.
    const getConnections = () =>
      new Promise((resolve) => server.getConnections((_, n) => resolve(n)))
    await until(() => countLines('is unhealthy') > 0)
    await until(async () => {
      if ((await getConnections()) === 0) clock.advance(100)
      return connectionCount >= 3
    })
    assert.equal(countLines('healthy again'), 0)
    server.setSecureContext(working)
    Object.assign(server, { requestCert: false })
    await until(() => (clock.advance(250), countLines('healthy again') === 1))
    assert.equal(endpoint!.problem, undefined)
  })
}
