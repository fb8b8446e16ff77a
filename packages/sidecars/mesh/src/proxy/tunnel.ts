/** Copies bytes between two links in both directions, for plain TCP and for WebSocket. */
import type { ByteCount } from '../access-log/entry.ts'
import type { Link, LinkHandler } from '../net/link.ts'

/** Returns the handler that copies what `from` receives to `to`, with backpressure and half-close. */
export function copyBytes(from: Link, to: Link, count?: ByteCount): LinkHandler {
  return {
    onData(bytes, end) {
      if (count !== undefined) count.bytes += end
      to.write(bytes, 0, end)
      if (to.isCongested) from.pause()
      return end
    },
    onEnd() {
      // Bytes that arrived just before a pause are still unread.
      from.resume()
      to.end()
    },
    onDrain: () => to.resume(),
    onClose(error) {
      // After an orderly close, the other side still gets what is in its output.
      if (error !== undefined || !from.hasEnded) reset(to)
      else to.end()
    },
  }
}

/** Closes with an error, because a peer would take a normal close for the end of the data. */
export function reset(link: Link): void {
  const { socket } = link
  // A TLS socket cannot be reset. Its peer sees that the closing message of TLS is missing.
  // Node never closes a socket that is reset while it shuts down, and then its data is complete.
  const canReset = !socket.destroyed && !socket.writableEnded && !('encrypted' in socket)
  if (!link.isClosed && canReset) socket.resetAndDestroy()
  link.destroy()
}
