/**
 * The client side of `RaftNode.serve`. Both sides of a service write and read frames in this way:
 *
 * ```ts
 * function writeGet(writer: ByteWriter, key: string): void {
 *   const start = beginFrame(writer)
 *   writer.u8(getKind)
 *   writer.utf8(key)
 *   endFrame(writer, start)
 * }
 * connection.send(writeGet, key, true) // A server uses `connection.respond(writeValue, value)`.
 *
 * const handler = {
 *   // The reader starts after the length, and ends with the frame.
 *   onFrame: (reader) => handle(reader.u8(), reader.utf8(reader.remaining)),
 *   onClose: (reason) => failPendingCalls(reason),
 * }
 * ```
 *
 * A frame needs at least one byte, because an empty one is a heartbeat. A frame above the
 * receiver's `maxMessageBytes` closes the connection, so compare the result of `endFrame` with
 * `sendLimitOf(connection)`; if the encoder throws, nothing is sent.
 */
import { durationRange, numberOption, type Clock } from '@settee/kit/internal'
import type { Connection, ConnectionHandler } from '@settee/wire/internal'
import { dialAndGreet, sendLimits } from './handshake.ts'
import type { Dial } from './network.ts'
import { badOption, readSettings, type NetworkOptions } from './options.ts'
import { createTcpDial } from './tcp-network.ts'

export { beginFrame, endFrame } from './frames.ts'

/** The options of a connection to a service that a Raft node offers with `serve`. */
export interface ServiceOptions extends NetworkOptions {
  /** The time to connect and authenticate, in ms. Default 5000. */
  readonly timeoutMs?: number | undefined
  /**
   * Each side closes the connection when the other has been silent for this long, in ms. Default:
   * five times `keepaliveMs` if that is set, or else 5000.
   */
  readonly silenceMs?: number | undefined
  readonly clock?: Clock | undefined
}

export interface IdentifiedServiceOptions extends ServiceOptions {
  /** Signs the node's challenge, if `token` is the client's own; see service-identity.ts. */
  readonly signChallenge?: ((challenge: string) => string | undefined) | undefined
}

/**
 * Connects once to a service. It rejects with SETTEE_RAFT_REFUSED for the token, the version or the
 * node's certificate, and with SETTEE_RAFT_UNREACHABLE if the node is away, closes the connection
 * or does not offer the service yet.
 */
export function dialService(
  address: string,
  service: string,
  options: ServiceOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Connection> {
  return dialServiceWith(undefined, address, service, options, accept)
}

/** @param dial replaces TCP in a simulation. */
export function dialServiceWith(
  dial: Dial | undefined,
  address: string,
  service: string,
  options: IdentifiedServiceOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const keepaliveMs = numberOption(
      'keepaliveMs',
      options.keepaliveMs,
      1000,
      durationRange,
      badOption,
    )
    const settings = readSettings({ ...options, silenceMs: options.silenceMs ?? 5 * keepaliveMs })
    dialAndGreet(dial ?? createTcpDial(options, settings), settings, {
      address,
      timeoutMs: numberOption('timeoutMs', options.timeoutMs, 5000, durationRange, badOption),
      getPurpose: () => ({ service }),
      signChallenge: options.signChallenge,
      open(channel) {
        try {
          const handler = accept(channel as Connection)
          resolve(channel as Connection)
          return handler
        } catch (error) {
          reject(error)
          throw error
        }
      },
      onFailure: reject,
    })
  })
}

/** The `maxMessageBytes` of the other side of a service's connection. */
export function sendLimitOf(connection: Connection): number {
  return sendLimits.get(connection) ?? connection.maxFrameBytes
}
