/** Copies bytes between two links in both directions, for plain TCP and for tunnels through HTTP/1.1. */
import type { ByteCount } from '../access-log/entry.ts'
import type { Link, LinkHandler } from '../net/link.ts'

/** Returns the handler that copies what `from` receives to `to`, with backpressure and half-close. */
export function copyBytes(from: Link, to: Link, count?: ByteCount): LinkHandler {
  to.isUnframed = true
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
      if (error !== undefined || !from.hasEnded) to.reset()
      else to.end()
    },
  }
}
