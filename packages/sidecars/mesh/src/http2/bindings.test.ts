import assert from 'node:assert/strict'
import { createServer, type ClientHttp2Session, type Http2Session } from 'node:http2'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { dialHttp2 } from '../../test/support/http2.ts'
import { listenFor, startSidecar } from '../../test/support/sidecar.ts'

const call = (session: ClientHttp2Session, headers = {}) => text(session.request(headers))

test('an HTTP/2 connection on which a client has signed in serves only that client', async (t) => {
  const users = new Map<Http2Session, string>()
  const startServer = (): Promise<number> =>
    listenFor(
      t,
      createServer(({ stream, headers }, response) => {
        const session = stream.session!
        if (headers.authorization !== undefined) {
          users.set(session, 'ada')
          session.once('close', () => users.delete(session))
        }
        response.end(users.get(session) ?? 'nobody')
      }),
    )
  const clock = createManualClock()
  const endpoints = [await startServer(), await startServer()]
  const shop = { endpoints, balancing: 'roundRobin' as const }
  const second = await startSidecar(t, { upstreams: { shop } }, { clock })
  const { port } = await startSidecar(t, { upstreams: { shop: [second.port] } }, { clock })
  const [ada, bob] = [dialHttp2(t, port).session, dialHttp2(t, port).session]
  await call(ada, { authorization: 'Negotiate YIIB' })
  for (let i = 0; i < 3; i++)
    assert.deepEqual([await call(bob), await call(ada)], ['nobody', 'ada'])
  ada.close()
  await until(() => (clock.advance(1000), users.size === 0))
})
