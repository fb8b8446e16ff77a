/** The private networks whose clients need no credentials. */
import { BlockList, isIPv6 } from 'node:net'
import { addNetwork, isListed } from './networks.ts'

const privateNetworks = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '127.0.0.0/8',
  'fc00::/7',
  '::1/128',
]

/**
 * Returns a test for a client's IP address, or undefined if the text names no network.
 * @param text such as `10.1.0.0/16,127.0.0.1`.
 * @param flag the setting's name, for errors.
 * @param badOption creates the error that is thrown for an invalid text.
 */
export function parseTrustedNetworks(
  text: string,
  flag: string,
  badOption: (message: string) => Error,
): ((ip: string) => boolean) | undefined {
  const networks = text.split(/[\s,]+/).filter(Boolean)
  if (networks.length === 0) return undefined
  const list = new BlockList()
  for (const network of networks) {
    if (!addNetwork(list, network))
      throw badOption(`${flag} takes a list like 10.1.0.0/16, not "${network}"`)
    if (privateNetworks.some((outer) => contains(outer, network))) continue
    throw badOption(
      `"${network}" of ${flag} is not a private network; name a part of ${privateNetworks.join(', ')}`,
    )
  }
  return (ip) => isListed(list, ip)
}

function contains(outer: string, inner: string): boolean {
  const [outerIp, outerBits] = outer.split('/') as [string, string]
  const [ip, bits = '128'] = inner.split('/') as [string, string?]
  const list = new BlockList()
  addNetwork(list, outer)
  return isIPv6(ip) === isIPv6(outerIp) && Number(bits) >= Number(outerBits) && isListed(list, ip)
}
