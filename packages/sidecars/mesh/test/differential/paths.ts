/** The ways from a client to a server that the differential tests compare. */
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import type { Protocol } from '../../src/config/model.ts'
import { Sidecar } from '../../src/sidecar.ts'
import { silentLogger, testConfig, type TestConfig } from '../support/sidecar.ts'
import { createAuthority } from '../support/tls.ts'

/** A server on 127.0.0.1. */
export interface Target {
  readonly port: number
  readonly protocol: Protocol
}

export interface Path {
  readonly name: string
  /** The number of proxies. Each appends to X-Forwarded-For. */
  readonly proxyCount: number
  /** Whether the client and the server use TLS, both with {@link credentials}. */
  readonly hasTlsEnds: boolean
  /** Starts the proxies, and returns the port on 127.0.0.1 to which the client connects. */
  open(owner: Owner, target: Target): Promise<number>
}

/** The name in the certificate of {@link credentials}. */
export const serverName = 'member'
/** PEM texts for the ends and the proxies. */
export const credentials = createAuthority('differential').issue('member')

const serverTls = { ...credentials, allowsPlaintext: false }
const clientTls = { ...credentials, serverName }
const retry = { attempts: 1 }
/** No time limit may end an exchange on a starved machine. */
const neverMs = 3_600_000
const limits = { defaultTimeoutMs: neverMs, headTimeoutMs: neverMs, stallTimeoutMs: neverMs }

/** The path with which one that has proxies is compared. */
export function createDirectPath(hasTlsEnds: boolean): Path {
  return {
    name: hasTlsEnds ? 'direct, TLS' : 'direct',
    proxyCount: 0,
    hasTlsEnds,
    open: (_owner, { port }) => Promise.resolve(port),
  }
}

/** @param usesTls for each connection of the path, starting with the client's. */
function createSidecarPath(name: string, ...usesTls: boolean[]): Path {
  return createPath(name, usesTls, {})
}

/** One sidecar without TLS, whose listener has these settings. */
export function createListenerPath(name: string, listener: TestConfig['listener']): Path {
  return createPath(name, [false, false], listener)
}

function createPath(name: string, usesTls: boolean[], listener: TestConfig['listener']): Path {
  return {
    name,
    proxyCount: usesTls.length - 1,
    hasTlsEnds: usesTls[0]!,
    async open(owner, { port, protocol }) {
      let nextPort = port
      for (let index = usesTls.length - 2; index >= 0; index--) {
        const tls = usesTls[index + 1] ? clientTls : undefined
        nextPort = await startProxy(owner, {
          upstreams: {
            next: { endpoints: [nextPort], tls, ejectionMs: 0, idleTimeoutMs: neverMs },
          },
          routes: [
            ...(protocol !== 'tcp' ? [{ match: { method: 'CONNECT' }, retry }] : []),
            { retry },
          ],
          listener: {
            tls: usesTls[index] ? serverTls : undefined,
            ...(protocol === 'tcp' && { protocols: ['tcp'] }),
            ...listener,
          },
          limits,
        })
      }
      return nextPort
    },
  }
}

async function startProxy(owner: Owner, config: TestConfig): Promise<number> {
  const sidecar = new Sidecar({ name: 'test', log: silentLogger })
  onCleanUp(owner, () => sidecar.destroy())
  await sidecar.start(testConfig(config))
  return sidecar.listeners.portOf('main')!
}

export const sidecarPaths: readonly Path[] = [
  createSidecarPath('one sidecar', false, false),
  createSidecarPath('one sidecar, TLS at the ends', true, true),
  createSidecarPath('two sidecars', false, false, false),
  createSidecarPath('two sidecars, TLS between them', false, true, false),
  createSidecarPath('two sidecars, TLS everywhere', true, true, true),
]
