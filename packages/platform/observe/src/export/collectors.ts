/** The destinations to which a process exports traces, logs and metrics. */
import type { Agent } from 'node:http'
import type { SecureContextOptions } from 'node:tls'
import type { AppContext } from '@settee/boot/internal'
import { Secret } from '@settee/kit/internal'
import type { Environment, Trust } from '@settee/wire/internal'

/** A receiver of traces, logs or metrics. */
export interface Collector {
  /** The name that log messages use. */
  readonly name: string
  /** Returns the base URL for the next request, given the number of consecutive failures. */
  readonly findUrl: (failures: number) => string | Promise<string>
  /** The last known base URL, for callers that cannot wait. Undefined before the first lookup. */
  readonly lastKnownUrl: () => string | undefined
  /** Calls `listener` when the address changes. Returns a function that unsubscribes. */
  readonly onMove?: (listener: () => void) => () => void
  /** The value of the Authorization header. If empty, the header is not sent. */
  readonly authorization: Secret
  /** The TLS verification options for a URL. Default: Node's. */
  readonly trustFor?: (url: URL) => Trust | undefined
  /** The HTTP agent. Default: Node's global agent. */
  readonly agent?: Agent | undefined
  /** The timeout of one request. */
  readonly timeoutMs: number
  /**
   * Whether this is the control plane's trace store. It detects duplicate batches, so the exporter
   * retries in more cases than OTLP allows.
   */
  readonly isControlPlane?: boolean
  /** The URL already includes the path of the signal. */
  readonly isFullUrl?: boolean
  readonly isGrpc?: boolean
  readonly isGzip?: boolean
  /** Additional headers, with lower-case names. */
  readonly headers?: Readonly<Record<string, string>>
  readonly tls?: Pick<SecureContextOptions, 'ca' | 'cert' | 'key' | 'allowPartialTrustChain'>
  /** The environment from which proxy variables are read. Default: no proxy. */
  readonly env?: Environment
}

/**
 * @param urls comma-separated URLs such as `http://127.0.0.1:4318`. After a failure, the next URL
 *   is tried.
 */
export function collectorAt(
  urls: string,
  authorization: Secret,
  options: Partial<Collector> = {},
): Collector {
  const urlList = urls.split(',').map((url) => url.trim())
  let index = 0
  return {
    name: urlList.map((url) => new URL(url).origin).join(', '),
    findUrl(failures) {
      // Keep using the URL that works. Otherwise every batch would first wait for a collector that
      // is down.
      if (failures > 0) index = failures % urlList.length
      return urlList[index]!
    },
    lastKnownUrl: () => urlList[index],
    authorization,
    timeoutMs: 10_000,
    ...options,
  }
}

/** The control plane's trace store. Its address is discovered on demand. */
export function controlPlaneStore(ctx: AppContext): Collector {
  const { token, admission } = ctx
  let cachedUrl: string | undefined
  return {
    name: 'the control plane',
    isControlPlane: true,
    timeoutMs: 2000,
    async findUrl(failures) {
      if (failures > 0 || cachedUrl === undefined) cachedUrl = await findStore(ctx)
      return cachedUrl
    },
    lastKnownUrl: () => cachedUrl,
    onMove: (listener) =>
      ctx.controlPlane.addressOf('observe').onMove!(() => {
        cachedUrl = undefined
        listener()
      }),
    trustFor: ({ hostname }) => admission.trustFor(hostname.replace(/^\[|\]$/g, '')),
    agent: admission.agent,
    get authorization() {
      return token.isEmpty ? token : new Secret(`Bearer ${token.reveal()}`)
    },
  }
}

async function findStore({ admission, controlPlane, modules }: AppContext): Promise<string> {
  // In the control plane, the store is in the same process and needs no discovery.
  const localStores = modules.filter(
    ({ module: { name, api } }) => name === 'observe' && api !== undefined,
  )
  const listener = localStores.flatMap(({ instance }) => instance.listeners ?? [])[0]
  const source = listener?.address ?? controlPlane.addressOf('observe')
  const address = typeof source === 'string' ? source : await source()
  return address.includes('://') ? address : `${admission.agent ? 'https' : 'http'}://${address}`
}

/** @param base the result of {@link Collector.findUrl}. */
export function urlOf({ isFullUrl }: Collector, base: string, path: string): URL {
  const url = new URL(base)
  if (!isFullUrl) url.pathname = `${url.pathname.replace(/\/+$/, '')}/${path}`
  return url
}

export function headersOf(
  type: string,
  { headers, authorization }: Collector,
): Record<string, string> {
  return {
    'user-agent': 'Settee-OTLP-Exporter',
    ...headers,
    'content-type': type,
    ...(!authorization.isEmpty && { authorization: authorization.reveal() }),
  }
}
