/**
 * Reads `:authority`. gRPC clients send their target there, which may be a list of addresses, an
 * escaped path, or a host with a named port.
 */
import { hostOf, isAuthority, normalizePath } from '../core/http-target.ts'

/** Returns the host that routes and filters see. */
export function readHost(authority: string): string {
  return isAuthority(authority) ? hostOf(authority) : listHosts(authority)[0]!
}

/** Returns each host that a server may find in a text that is more than a host and a port. */
export function listHosts(authority: string): string[] {
  return normalizePath(authority)
    .split(',')
    .flatMap((address) => address.split('@').toReversed())
    .map((address) => hostOf(/^(?:\[[^\]]*\]|[^:]*)/.exec(address)![0]))
}

/** Whether `Host` and `:authority` name the same server. Either may omit a default port. */
export function isSameAuthority(host: string, authority: string): boolean {
  if (host === authority) return true
  const [first, second] = [host.toLowerCase(), authority.toLowerCase()]
  return ['', ':80', ':443'].some((port) => first + port === second || first === second + port)
}
