/** Starts a sidecar in the test's process, from a configuration with defaults. */
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import type { TestContext } from 'node:test'
import type { Logger } from '@settee/kit'
import { defaultLimits, defaultRetry, upstreamDefaults } from '../../src/config/model.ts'
import type {
  ListenerConfig,
  MeshConfig,
  RouteConfig,
  UpstreamConfig,
} from '../../src/config/model.ts'
import { Sidecar, type SidecarOptions } from '../../src/sidecar.ts'

const ignore = (): void => {}
export const silentLogger: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  component: () => silentLogger,
}

export interface TestConfig extends Partial<
  Omit<MeshConfig, 'limits' | 'upstreams' | 'listeners'>
> {
  /** By name. An array is the ports or addresses of static endpoints. */
  readonly upstreams: Record<
    string,
    (number | string)[] | (Partial<UpstreamConfig> & { endpoints?: (number | string)[] })
  >
  /** Default: one route to the first upstream. */
  readonly routes?: TestRoute[]
  /** Changes the one listener, `main`. */
  readonly listener?: Partial<ListenerConfig>
  readonly limits?: Partial<MeshConfig['limits']>
}

type TestRoute = Partial<Omit<RouteConfig, 'to' | 'retry'>> & {
  readonly to?: string | RouteConfig['to']
  readonly retry?: Partial<RouteConfig['retry']>
}

export function testConfig({
  upstreams,
  routes = [{}],
  listener,
  limits,
  ...rest
}: TestConfig): MeshConfig {
  const main: ListenerConfig = {
    name: 'main',
    host: '127.0.0.1',
    port: 0,
    protocols: ['bolt', 'dubbo', 'http1', 'http2'],
    filters: [],
    routes: routes.map(({ to = Object.keys(upstreams)[0]!, retry, ...route }, index) => ({
      name: `route${index + 1}`,
      match: {},
      timeoutMs: 0,
      to: typeof to === 'string' ? [{ upstream: to, weight: 1 }] : to,
      retry: { ...defaultRetry, ...retry },
      ...route,
    })),
    ...listener,
  }
  return {
    listeners: [main],
    upstreams: Object.entries(upstreams).map(([name, value]) => {
      const { endpoints = [], ...options } = Array.isArray(value) ? { endpoints: value } : value
      const addresses = endpoints.map((one) => (typeof one === 'number' ? `127.0.0.1:${one}` : one))
      const source = { kind: 'static', endpoints: addresses } as const
      // A busy test machine may need longer than the default to connect.
      return { ...upstreamDefaults, connectTimeoutMs: 20_000, name, source, ...options }
    }),
    limits: { ...defaultLimits, ...limits },
    tracing: 'sampled',
    ...rest,
  }
}

export async function startSidecar(
  t: TestContext,
  config: TestConfig,
  options: Partial<SidecarOptions> = {},
) {
  const sidecar = new Sidecar({ name: 'test', log: silentLogger, ...options })
  t.after(() => sidecar.destroy())
  await sidecar.start(testConfig(config))
  return { sidecar, port: sidecar.listeners.portOf('main')! }
}

/** Listens on a free loopback port until the test ends. */
export async function listenFor(t: TestContext, server: Server, port = 0): Promise<number> {
  server.on('connection', (socket) => t.after(() => socket.destroy()))
  t.after(() => void server.close())
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}
