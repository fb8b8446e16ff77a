import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import {
  answerOk,
  createGrpcClient,
  dialHttp2,
  startHttp2Sidecar,
} from '../../test/support/http2.ts'
import { startGrpcServer, untilSettled } from '../../test/support/http2.ts'
import { startSidecar } from '../../test/support/sidecar.ts'
import { cancelStream } from './endings.ts'

test('a client that resets streams rapidly loses its connection, and harms no other', async (t) => {
  const { server, ask, port, sidecar } = await startHttp2Sidecar(t)
  const [outcome, first] = [ask(), await server.accept()]
  const { session, open } = dialHttp2(t, port)
  for (let round = 0; round < 200 && !session.destroyed; round++) {
    const streams = Array.from({ length: 100 }, () => open())
    const wantedCount = server.arrived.length + 100
    await until(() => server.arrived.length >= wantedCount || session.destroyed, { intervalMs: 0 })
    for (const stream of streams) cancelStream(stream)
  }
  assert.equal(session.destroyed, true)
  answerOk(first)
  assert.equal((await outcome)['grpc-status'], '0')
  await untilSettled(sidecar)
})

test("many calls survive drains, over mutual TLS with the deployment script's certificates", async (t) => {
  const folder = createTemporaryFolder(t)
  const script = fileURLToPath(new URL('../../../../../deploy/certificates.sh', import.meta.url))
  for (const words of ['nodes settee', 'service shop', 'service bank']) {
    execFileSync('sh', [script, folder, ...words.split(' ')])
  }
  const read = (path: string): string => readFileSync(join(folder, path), 'utf8')
  const filesOf = (name: string) => ({
    ca: read('node/ca.crt'),
    cert: read(`services/${name}.crt`),
    key: read(`services/${name}.key`),
  })
  const seen: string[] = []
  const server = await startGrpcServer(
    t,
    {
      unary({ request }, answer) {
        const count = seen.push(String(request).trim())
        const drained = { 0: sidecar, 250: inbound.sidecar }[count % 500]
        for (const connection of drained?.proxy.runtime.connections ?? []) connection.drain()
        setImmediate(() => answer(null, request))
      },
    },
    { 'grpc.max_connection_age_ms': 300 },
  )
  const inbound = await startSidecar(t, {
    upstreams: { bank: [server.port] },
    listener: { tls: { ...filesOf('bank'), allowsPlaintext: false } },
  })
  const tls = { ...filesOf('shop'), serverName: 'member' }
  const upstreams = { bank: { endpoints: [inbound.port], tls } }
  const { port, sidecar } = await startSidecar(t, { upstreams })
  const clients = [createGrpcClient(t, port), createGrpcClient(t, port)]
  let next = 0
  const work = async (_: unknown, index: number): Promise<void> => {
    for (let id = next++; id < 4000; id = next++) {
      const text = `${id}`.padEnd(id % 10 === 0 ? 100_000 : 100)
      assert.ok((await clients[index % 2]!.call(text)) === text)
    }
  }
  await Promise.all(Array.from({ length: 64 }, work))
  assert.deepEqual([seen.length, new Set(seen).size], [4000, 4000])
  await untilSettled(sidecar)
  await untilSettled(inbound.sidecar)
})
