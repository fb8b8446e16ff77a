/** The connections that a transport runs on: TCP, or the memory network. */
import type { SetteeError, Timer } from '@settee/kit/internal'
import type { Connection, ConnectionHandler } from '@settee/wire/internal'

/** The part of a `Connection` that the transport uses. */
export type Channel = Pick<
  Connection,
  | 'remoteAddress'
  | 'isKnown'
  | 'isOpen'
  | 'send'
  | 'flushNow'
  | 'takeSignOfLife'
  | 'takeHasWritten'
  | 'close'
  | 'destroy'
> &
  // The memory network has no sockets.
  Partial<Pick<Connection, 'socket'>>

export type OpenChannel = (channel: Channel) => ConnectionHandler

/** Makes one attempt to connect. Cancelling it after `open` was called has no effect. */
export type Dial = (
  address: string,
  open: OpenChannel,
  onFailure: (error: SetteeError) => void,
) => Timer

/** For each memory network, how a client at a given address connects. Simulations use it. */
export const dialsOf: WeakMap<object, (address: string) => Dial> = new WeakMap()

export interface Network {
  readonly dial: Dial
  /** Resolves with the port. `onRefused` receives failed TLS handshakes. */
  listen(accept: OpenChannel, onRefused: (ip: string, error: SetteeError) => void): Promise<number>
  /** Counts a wrong token for the admission control. */
  countFailure?(ip: string): void
  /** Stops listening, and closes all connections. */
  close(): Promise<void>
}
