/** The Upgrade header, with which a connection changes to another protocol. */
import type { Head } from '@settee/http1/internal'

/** These protocols carry further HTTP requests, which routes and access rules would not see. */
const carriesHttp = /h2c|(?:^|[ \t,])(?:h2|http|tls)(?![\w-])/i

/** Returns the protocols that a request offers, if the offer may be forwarded. */
export function readOffer(head: Head): string | undefined {
  if (!head.wantsUpgrade || head.minorVersion === 0 || head.bodyLength < 0) return undefined
  const protocols = head.get('upgrade')
  return protocols && !carriesHttp.test(protocols) ? protocols : undefined
}

/** Whether a response with status 101 changes to a protocol that may pass. */
export function isAllowedSwitch(head: Head): boolean {
  return !carriesHttp.test(head.get('upgrade') ?? '')
}

export function formatUpgrade(protocols: string | undefined): string {
  return protocols === undefined ? '' : `Connection: Upgrade\r\nUpgrade: ${protocols}\r\n`
}
