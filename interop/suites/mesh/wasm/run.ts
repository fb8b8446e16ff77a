/** Runs one Rust filter in Envoy and in the sidecar, and compares what clients and upstreams get. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { join } from 'node:path'
import { buildRustModule, envoyVersion } from '@settee/interop/install'
import type { Report } from '@settee/interop/report'
import { resolveMeshDocument } from '../../../../packages/sidecars/mesh/src/config/document.ts'
import { Sidecar } from '../../../../packages/sidecars/mesh/src/sidecar.ts'
import { silentLogger } from '../../../../packages/sidecars/mesh/test/support/sidecar.ts'
import { describeCluster, describeListener, extension, startEnvoy } from '../envoy/process.ts'
import {
  cases,
  type Case,
  send,
  sendInHttp2,
  sendUpgrade,
  serveUpgrade,
  serveUpstream,
} from './requests.ts'

const target = join(import.meta.dirname, '../../../target/mesh')
const filterNames = ['x-first', 'x-second']

/** By the name of the upstream. */
type Ports = Readonly<Record<string, number>>

export async function runTestSet(report: Report): Promise<void> {
  const module = await buildRustModule(target, join(import.meta.dirname, 'filter'), 'test_filter')
  report.peer('Envoy', envoyVersion)
  for (const isHttp2 of [false, true]) {
    await using stack = new AsyncDisposableStack()
    const received: unknown[] = []
    const ports = await startUpstreams(stack, received, isHttp2)
    const envoyPort = await startEnvoy(stack, describeEnvoy(module, ports, isHttp2))
    const sidecarPort = await startSidecar(stack, module, ports)
    const group = report.group(isHttp2 ? 'wasm in HTTP/2' : 'wasm')
    const compare = async (run: (port: number) => ReturnType<typeof send>, one?: Case) => {
      received.length = 0
      const expected = { response: await run(envoyPort), received: received.splice(0) }
      const actual = { response: await run(sidecarPort), received: received.splice(0) }
      assert.equal(expected.response.status, one?.status ?? 101)
      // The filter returns the proxy's description of the failure.
      if (one?.headers?.['authorization'] === 'close') expected.response.body = actual.response.body
      assert.deepEqual(actual, expected)
    }
    for (const one of cases) {
      const run = (port: number) => (isHttp2 ? sendInHttp2(port, one) : send(port, one))
      await group.check(one.name, () => compare(run, one))
    }
    if (isHttp2) continue
    await group.check('a WebSocket passes the header callbacks', () => compare(sendUpgrade))
    for (const mode of ['trap', 'grpc-call'])
      await group.check(`a panic (${mode}) fails only its own request`, () =>
        checkPanic(sidecarPort, mode),
      )
  }
}

/** Other requests are paused in the same instance, at every step of their way. */
async function checkPanic(port: number, mode: string): Promise<void> {
  const body = 'x'.repeat(100_000)
  const modes = ['wait', 'wait-body', mode, 'wrap', 'queue']
  const all = Array.from({ length: 100 }, (_, index) => modes[index % modes.length]!)
  const responses = await Promise.all(all.map((one) => send(port, { modes: [one], body })))
  for (const [index, { status, body: text }] of responses.entries()) {
    assert.equal(status, all[index] === mode ? 500 : 200, `${all[index]}: ${text}`)
    if (status === 500) assert.match(text, /the filter "main\/test_filter.wasm" has trapped/)
  }
}

/** A filter's own calls, to `auth`, always use HTTP/1.1. */
async function startUpstreams(stack: AsyncDisposableStack, received: unknown[], isHttp2: boolean) {
  const ports: Record<string, number> = {}
  for (const name of ['shop', 'other', 'auth']) {
    const serve = serveUpstream(name, received)
    const server: Server =
      isHttp2 && name !== 'auth'
        ? createHttp2Server(serve as never)
        : createServer(serve).on('upgrade', serveUpgrade(received))
    server
      .listen(0, '127.0.0.1')
      .on('connection', (socket) => stack.defer(() => void socket.destroy()))
    stack.defer(() => void server.close())
    await once(server, 'listening')
    ports[name] = (server.address() as AddressInfo).port
  }
  return ports
}

async function startSidecar(stack: AsyncDisposableStack, module: string, ports: Ports) {
  const main = {
    address: '127.0.0.1:0',
    protocols: ['http', 'grpc'],
    filters: filterNames.map((configuration) => ({
      module,
      configuration,
      upstreams: 'auth',
      pathAsSent: true,
    })),
    routes: [
      { name: 'others', path: { prefix: '/other' }, to: 'other' },
      { name: 'rest', to: 'shop' },
    ],
  }
  const upstreams = Object.fromEntries(
    Object.entries(ports).map(([name, port]) => [name, { endpoints: [`127.0.0.1:${port}`] }]),
  )
  const sidecar = new Sidecar({ name: 'test', log: silentLogger })
  stack.defer(() => sidecar.destroy())
  await sidecar.start(resolveMeshDocument({ listeners: { main }, upstreams }, target).config)
  return sidecar.listeners.portOf('main')!
}

const httpOptions = 'envoy.extensions.upstreams.http.v3.HttpProtocolOptions'

function describeEnvoy(filename: string, ports: Ports, isHttp2: boolean): object {
  const filters = filterNames.map((name) =>
    extension('filters.http.wasm.v3.Wasm', {
      config: {
        name,
        configuration: { '@type': 'type.googleapis.com/google.protobuf.StringValue', value: name },
        vm_config: { vm_id: name, code: { local: { filename } } },
      },
    }),
  )
  const routes = [
    { name: 'others', match: { prefix: '/other' }, route: { cluster: 'other' } },
    { name: 'rest', match: { prefix: '/' }, route: { cluster: 'shop' } },
  ]
  const manager = extension('filters.network.http_connection_manager.v3.HttpConnectionManager', {
    stat_prefix: 'main',
    http_protocol_options: { enable_trailers: true },
    upgrade_configs: [{ upgrade_type: 'websocket' }],
    route_config: { virtual_hosts: [{ name: 'all', domains: ['*'], routes }] },
    http_filters: [...filters, extension('filters.http.router.v3.Router')],
  })
  const clusters = Object.entries(ports).map(([name, port]) => ({
    ...describeCluster(name, port),
    typed_extension_protocol_options: {
      [httpOptions]: {
        '@type': `type.googleapis.com/${httpOptions}`,
        explicit_http_config:
          isHttp2 && name !== 'auth'
            ? { http2_protocol_options: {} }
            : { http_protocol_options: { enable_trailers: true } },
      },
    },
  }))
  const listeners = [describeListener(manager)]
  return {
    node: { id: 'test' },
    static_resources: { listeners, clusters },
  }
}
