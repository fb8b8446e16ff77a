/**
 * Parses and formats `host:port`, with an IPv6 address in brackets. Control characters are
 * rejected, because Node throws on some of them instead of failing to connect.
 */
import type { Socket, TcpNetConnectOpts } from 'node:net'

const addressPattern = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s[\]\p{C}]+)):(\d{1,5})$/u

/** A peer's address: `host:port`, or a function that is called before each attempt to connect. */
export type AddressSource = string | AddressFinder

/** Resolves with the peer's current `host:port`. */
export interface AddressFinder {
  (): Promise<string>
  /** Opens the connection, possibly with TLS; usually `ctx.admission`. Default: plain TCP. */
  readonly admission?: { connect(options: TcpNetConnectOpts, kind?: string): Socket }
  /**
   * Calls `listener` when the address that was last returned is outdated, even if the connection to
   * it still seems open.
   * @returns a function that unsubscribes.
   */
  readonly onMove?: (listener: () => void) => () => void
  /**
   * Returns an error while calls must fail at once, instead of waiting for a connection.
   * @internal
   */
  readonly findRefusal?: () => Error | undefined
}

/** What a {@link Dialer} connects to. */
export interface DialTarget {
  readonly host: string
  readonly port: number
  /**
   * Called before each connection attempt. Until it first returns an address, `host` and `port`
   * serve only as a label for the peer.
   */
  readonly find?: AddressFinder
}

/**
 * Reads an address option.
 * @param badOption makes the error of the package that the option belongs to.
 */
export function readTarget(
  address: AddressSource,
  examplePort: string,
  badOption: (message: string) => Error,
): DialTarget {
  if (typeof address === 'function') return { host: 'an unknown address', port: 0, find: address }
  const parsed = parseAddress(address)
  if (parsed !== undefined) return parsed
  throw badOption(
    `address must have the form host:port, as 127.0.0.1:${examplePort} or [::1]:${examplePort}, ` +
      `not "${address}"`,
  )
}

/** Formats `host:port` in the form that {@link parseAddress} reads. */
export function formatAddress(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Reads `host:port` or `[::1]:port`; undefined when `address` has another form. */
export function parseAddress(address: string): { host: string; port: number } | undefined {
  const match = addressPattern.exec(address)
  const port = Number(match?.[3])
  if (match === null || port > 65_535) return undefined
  return { host: match[1] ?? match[2]!, port }
}
