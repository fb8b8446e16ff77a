/**
 * The form in which every protocol publishes an endpoint: `[scheme://]host:port[/path][?metadata]`.
 * The metadata `weight` is a whole number, and 100 if it is absent.
 */

/** The parts of the URL under which an endpoint is published. */
export interface EndpointUrl {
  /** Empty if the URL has none, which means Bolt to an RPC client. */
  readonly scheme: string
  /** An IPv6 address has no brackets. */
  readonly host: string
  readonly port: number
  /** Empty, or with its leading slash. */
  readonly path: string
  readonly metadata: Readonly<Record<string, string>>
}

export const defaultWeight = 100
const urlPattern =
  /^(?:([a-z][\w+.-]*):\/\/)?(?:\[([\da-f:.]+)\]|([^\s:/?#@[\]]+)):(\d{1,5})(\/[^?]*)?(?:\?(.*))?$/is

/** Returns undefined if `url` has no address, because SOFARegistry's clients may publish any text. */
export function parseEndpoint(url: string): EndpointUrl | undefined {
  const [, scheme = '', ipv6, host = ipv6, port, path = '', query = ''] = urlPattern.exec(url) ?? []
  if (host === undefined || Number(port) > 65_535) return undefined
  const metadata = Object.create(null) as Record<string, string>
  for (const [name, value] of new URLSearchParams(query)) metadata[name] = value
  return { scheme, host, port: Number(port), path, metadata }
}

/**
 * `host` may be an IPv6 address as Java writes it, with brackets or a scope such as `%eth0`. The
 * scope is dropped, because it names an interface of the provider's machine.
 */
export function formatEndpoint(
  endpoint: Pick<EndpointUrl, 'host' | 'port'> & Partial<EndpointUrl>,
): string {
  const { scheme = '', host, port, path = '', metadata = {} } = endpoint
  const address = host.includes(':') ? `[${plainHostOf(host)}]:${port}` : `${host}:${port}`
  const query = new URLSearchParams(metadata).toString()
  return `${scheme && `${scheme}://`}${address}${path}${query && `?${query}`}`
}

/** Returns an IPv6 address without brackets and scope, and any other host unchanged. */
export function plainHostOf(host: string): string {
  if (!host.includes(':')) return host
  return host.replace(/^\[(.*)\]$/, '$1').replace(/%[\w.-]+$/, '')
}

/** Returns the weight of an endpoint; 0 means no calls. An invalid number is ignored. */
export function weightOf({ metadata }: EndpointUrl): number {
  const text = [metadata['weight'], metadata['_WEIGHT']].find((one) => /^\d{1,9}$/.test(one ?? ''))
  return text === undefined ? defaultWeight : Number(text)
}

/** Returns the one spelling of an IPv6 address, and any other text unchanged. */
export function canonicalIpOf(host: string): string {
  const ip = host.replace(/^::ffff:(?=\d+\.)/i, '')
  return (
    (/^[\da-f]*:[\da-f]*:/i.test(ip) && URL.parse(`http://[${ip}]`)?.hostname.slice(1, -1)) || ip
  )
}
