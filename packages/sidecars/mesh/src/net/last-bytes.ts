/**
 * Node closes a socket whose write has failed, although the peer may have answered before it reset
 * the connection. These functions get those bytes.
 */
import { readSync } from 'node:fs'
import type { Socket } from 'node:net'

const readBytes = 64 * 1024

/** Whether the peer had closed its side in the usual way before a write failed with `error`. */
export function hasEndedBefore(error: Error): boolean {
  return (error as NodeJS.ErrnoException).code === 'EPIPE'
}

/** Returns what the kernel still holds of a plain connection. */
export function readRest(fd: number): Buffer {
  const parts: Buffer[] = []
  try {
    for (;;) {
      const bytes = Buffer.allocUnsafe(readBytes)
      const size = readSync(fd, bytes)
      if (size === 0) break
      parts.push(bytes.subarray(0, size))
    }
  } catch {
    // Nothing more is unread, and the caller already has the error of the write.
  }
  return Buffer.concat(parts)
}

/**
 * Only Node can decrypt what a TLS socket has received, so this lets it read for one more turn of the
 * event loop. `onError` is told at once, because those reads end like an orderly close.
 */
export function delayWriteError(socket: Socket, onError: (error: Error) => void): void {
  const write = socket['_write'].bind(socket)
  socket['_write'] = (chunk, encoding, done) =>
    write(chunk, encoding, (error) => {
      if (!error) return done()
      onError(error)
      setImmediate(() => setImmediate(done, error))
    })
}
