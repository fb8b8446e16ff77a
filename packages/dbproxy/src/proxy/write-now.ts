/** Each statement through a proxy is two writes; these need not pay for the machinery of a stream. */
import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'

interface Internals {
  readonly encrypted?: boolean
  /** Its `fd` is -1 on Windows. */
  readonly _handle?: { readonly fd?: number } | null
}

/**
 * As `socket.write(bytes)`. While nothing waits in a plain socket, the system gets them at once; what
 * it does not take goes through the stream, which also meets an error again and tells it.
 */
export function writeNow(socket: Socket, bytes: Buffer): boolean {
  const { encrypted, _handle: handle } = socket as Internals
  const isFree = socket.writable && socket.writableLength === 0 && socket.writableCorked === 0
  const fd = isFree && encrypted !== true && !socket.connecting ? (handle?.fd ?? -1) : -1
  let count = 0
  try {
    if (fd >= 0) count = writeSync(fd, bytes, 0, bytes.length)
  } catch {
    // Mostly EAGAIN.
  }
  return count === bytes.length || socket.write(count === 0 ? bytes : bytes.subarray(count))
}
