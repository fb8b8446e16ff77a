/** The requests with which sagas in slow steps wait for signals. */
import type { ChannelSources } from '@settee/durable/internal/runner'

type Link = ChannelSources['link']

/**
 * For the whole process. These requests share a connection's 4,096 calls in flight with starts,
 * signals and cancellations, which they must not delay. Further sagas poll.
 */
const maxListens = 512
let listenCount = 0

export function limitListens(loadLink: () => Promise<Link>): Link {
  return {
    setAttributes: async (update) => (await loadLink()).setAttributes(update),
    async listen(token, seen) {
      if (listenCount >= maxListens) return undefined
      listenCount++
      try {
        return await (await loadLink()).listen(token, seen)
      } finally {
        listenCount--
      }
    },
  }
}
