// Needs its own process: no other test may have loaded the protocols.
/** Code that is loaded late can be unreadable for a while, for example without free descriptors. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { registerHooks } from 'node:module'
import { test, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { startServer, startTimed, wires } from '../../test/support/frames.ts'
import { serverOf } from './protocols.ts'

function breakImport(t: TestContext, ending: string): () => void {
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (specifier.endsWith(ending)) throw new Error('too many open files')
      return next(specifier, context)
    },
  })
  t.after(() => hooks.deregister())
  return () => hooks.deregister()
}

test('a protocol that could not be loaded is loaded for a later connection', async (t) => {
  const repair = breakImport(t, 'http1/downstream.ts')
  await assert.rejects(async () => serverOf('http1'), /too many open files/)
  repair()
  assert.equal(typeof (await serverOf('http1')), 'function')
})

test('an endpoint that has refused a connection recovers without further code', async (t) => {
  breakImport(t, '/probes')
  const { server, port } = await startServer(t, wires.bolt)
  const config = { upstreams: { bank: [port] }, routes: [{ retry: { attempts: 1 } }] }
  const { client, runtime, advanceUntil } = await startTimed(t, wires.bolt, config)
  await once(server.close(), 'close')
  assert.equal(await client.call(), 'CONNECT_FAILED')
  await once(server.listen(port, '127.0.0.1'), 'listening')
  await advanceUntil(() => [...runtime.endpoints][0]!.problem === undefined, 100)
})

test('a health check whose code cannot be loaded fails, and is repeated', async (t) => {
  const repair = breakImport(t, '/probes')
  const { port } = await startServer(t, wires.bolt)
  const times = { intervalMs: 100, timeoutMs: 600_000, healthyAfter: 1, unhealthyAfter: 1 }
  const healthCheck = { check: 'tcp', path: '', port: 0, ...times } as const
  const config = { upstreams: { bank: { endpoints: [port], healthCheck } } }
  const { runtime, advanceUntil } = await startTimed(t, wires.bolt, config)
  const [endpoint] = runtime.endpoints
  await until(() => endpoint!.problem?.includes('too many open files'))
  repair()
  await advanceUntil(() => endpoint!.problem === undefined, 100)
})
