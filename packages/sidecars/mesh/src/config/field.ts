/** One value of a sidecar's configuration: kit's `Field`, with addresses and this package's error. */
import { Field as BaseField, type FieldOrigin } from '@settee/kit/internal'
import { parseAddress } from '@settee/wire/internal'
import { badConfig } from '../errors.ts'

export { advise } from '@settee/kit/internal'

export type Origin = Pick<FieldOrigin, 'positionOf' | 'onRead' | 'isLikeGo'>

/**
 * Reads `host:port`. A port alone is on loopback. As in Go, `:port` is every interface for a
 * listener, and this machine otherwise.
 */
export function parseWrittenAddress(
  text: string,
  isListener: boolean,
): { host: string; port: number } | undefined {
  const [, colon, port] = /^(:?)(\d+)$/.exec(text) ?? []
  if (port === undefined) return parseAddress(text)
  return parseAddress(`${colon && isListener ? '0.0.0.0' : '127.0.0.1'}:${port}`)
}

export class Field extends BaseField {
  constructor(value: unknown, origin: Origin, parent?: Field, key: string = '') {
    super(value, { ...origin, createError: badConfig }, parent, key)
  }

  /** @param minPort 0 for an address to listen on, and 1 for one to connect to. */
  address(minPort: 0 | 1, text: string = this.text()): { host: string; port: number } {
    const address = parseWrittenAddress(text, minPort === 0)
    const isValid = address !== undefined && /^[\w.:-]+$/.test(address.host)
    if (isValid && address.port >= minPort) return address
    this.expect(`host:port with a port from ${minPort} to 65535, such as 127.0.0.1:12220`)
  }
}
