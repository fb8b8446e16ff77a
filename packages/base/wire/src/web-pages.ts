/**
 * Recognises the requests of web pages, which reach a port on loopback through their visitor's
 * browser. A page cannot remove or change any of the headers that are read here.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { isIPv4 } from 'node:net'

/**
 * Whether a Host header names loopback. A page that points its own name to 127.0.0.1 (DNS rebinding)
 * sends that name. Only the spellings that browsers send count, because a proxy treats other
 * spellings of an IP address as host names.
 */
export function isLoopbackHostHeader(host: string): boolean {
  const name = host.toLowerCase().replace(/:\d*$/, '')
  return name === 'localhost' || name === '[::1]' || (isIPv4(name) && name.startsWith('127.'))
}

/**
 * For an API on loopback that has no pages of its own. Browsers send Sec-Fetch-Site only to HTTPS and
 * loopback names, and Origin not with every GET, so the Host header must be checked too. An address
 * that the user has typed is not from a page.
 */
export function mayComeFromWebPage(headers: IncomingHttpHeaders): boolean {
  const { host, origin, 'sec-fetch-site': site = 'none' } = headers
  return (
    origin !== undefined || site !== 'none' || (host !== undefined && !isLoopbackHostHeader(host))
  )
}
