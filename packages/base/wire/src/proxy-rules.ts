/** Selects the forward proxy for a URL from HTTP_PROXY, HTTPS_PROXY and NO_PROXY. */
import { BlockList, isIP } from 'node:net'
import { readVariable } from '@settee/kit/internal'
import { badOption } from './errors.ts'
import { isLoopback } from './listener.ts'

/** Environment variables, such as `process.env` or `ctx.env`. */
export type Environment = Readonly<Record<string, string | undefined>>

/**
 * Returns the proxy for `url`, or undefined for a direct connection. Loopback is always direct. A
 * lower-case variable takes precedence over its upper-case form, as in curl and Node.
 *
 * @throws SETTEE_WIRE_BAD_OPTION if the variable that applies is not an HTTP or HTTPS address.
 */
export function findProxy(url: URL, env: Environment): URL | undefined {
  const lowerName = url.protocol === 'https:' ? 'https_proxy' : 'http_proxy'
  const name = readVariable(lowerName, env) ? lowerName : lowerName.toUpperCase()
  const text = readVariable(name, env)?.trim() ?? ''
  const exemptions = readVariable('no_proxy', env) ?? readVariable('NO_PROXY', env) ?? ''
  if (text === '' || isExempt(url, exemptions)) return undefined
  const proxy = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (proxy !== null && /^https?:$/.test(proxy.protocol)) return proxy
  // The value may contain a password, so the message does not quote it.
  throw badOption(`${name} must be an address such as http://proxy:3128; SOCKS is not supported`)
}

function isExempt({ hostname, port, protocol }: URL, noProxy: string): boolean {
  const host = hostname.replaceAll(/^\[|\]$|\.$/g, '')
  if (isLoopback(host) || host.endsWith('.localhost') || ['0.0.0.0', '::'].includes(host))
    return true
  const usedPort = port || (protocol === 'https:' ? '443' : '80')
  return noProxy
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => entry === '*' || matches(entry, host, usedPort))
}

/** An entry is a domain with its subdomains, an IP address or a CIDR range; a port may follow. */
function matches(entry: string, host: string, port: string): boolean {
  const [, entryHost = entry, entryPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (entryPort !== port) return false
  const name = entryHost.replaceAll(/^\*?\.|\.$|[[\]]/g, '')
  const version = isIP(host)
  if (version === 0) return name !== '' && (host === name || host.endsWith(`.${name}`))
  const maxPrefix = version === 4 ? 32 : 128
  const [address = '', prefix = String(maxPrefix)] = name.split('/')
  if (isIP(address) !== version || !/^\d+$/.test(prefix) || Number(prefix) > maxPrefix) return false
  const [range, family] = [new BlockList(), version === 4 ? 'ipv4' : 'ipv6'] as const
  range.addSubnet(address, Number(prefix), family)
  return range.check(host, family)
}
