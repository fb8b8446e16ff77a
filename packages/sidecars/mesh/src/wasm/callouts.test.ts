import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodePairs } from '@settee/wasm/internal/host'
import { ask, dial, startHttpServer } from '../../test/support/http1.ts'
import { startSidecar } from '../../test/support/sidecar.ts'
import { describe, must } from '../../test/support/wasm.ts'

test("a connection on which a filter's call has signed in serves no other request", async (t) => {
  for (const [authorization, isShared] of [
    ['Bearer abc', true],
    ['Negotiate YIIB', false],
  ] as const) {
    const ports: unknown[] = []
    const server = await startHttpServer(t, ({ socket }, response) => {
      ports.push(socket.remotePort)
      response.end()
    })
    const pairs = encodePairs([
      [':method', 'GET'],
      [':path', '/check'],
      [':authority', 'shop'],
      ['authorization', authorization],
    ])
    const call = `http_call 'shop' '${Buffer.from(pairs).toString()}' #0 #0 #0 #0 #5000 #0`
    // The first request has the context 2.
    const resume = `${must('set_effective_context #2')} ${must('continue_stream #0')}`
    const callbacks = { request_headers: `${must(call)} #1`, http_call_response: `${resume} #0` }
    const { port } = await startSidecar(t, describe(t, callbacks, server, { upstreams: ['shop'] }))
    assert.match(await dial(t, port, ask('GET /')).read(), /^HTTP\/1.1 200/)
    assert.equal(ports.length, 2)
    assert.equal(ports[0] === ports[1], isShared, authorization)
  }
})
