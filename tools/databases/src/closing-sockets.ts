/**
 * Waits for the connections that this process is closing. `pool.end()` of pg resolves before the
 * server has read the last message, and the pool emits any error that still arrives.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'

/** A server does not notice the end of a connection while it runs a statement or waits for a lock. */
const maxWaitMs = 10_000

export interface SocketWatch {
  /** Stops watching, and resolves when each socket that has sent its end has closed. */
  finish(): Promise<void>
}

/** The open sockets and the port of each watch. */
const watches = new Map<Set<Socket>, number>()

/** All watches share these listeners, because Node warns about more than ten on a socket. */
function onSocket(message: unknown): void {
  const { socket } = message as { socket: Socket }
  socket.once('connect', () => {
    for (const [sockets, port] of watches) if (socket.remotePort === port) sockets.add(socket)
    socket.once('close', () => {
      for (const sockets of watches.keys()) sockets.delete(socket)
    })
  })
}

/** Watches the sockets that this process opens to `port` from now on. */
export function watchSockets(port: number): SocketWatch {
  const sockets = new Set<Socket>()
  if (watches.size === 0) subscribe('net.client.socket', onSocket)
  watches.set(sockets, port)
  return {
    async finish() {
      watches.delete(sockets)
      if (watches.size === 0) unsubscribe('net.client.socket', onSocket)
      // pg ends its socket in the callback of its last write.
      await setImmediate()
      const closing = [...sockets].filter((socket) => socket.writableEnded && !socket.closed)
      const closed = closing.map((socket) => new Promise((done) => socket.once('close', done)))
      const { promise: late, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, maxWaitMs)
      await Promise.race([Promise.all(closed), late])
      clearTimeout(timer)
    },
  }
}
