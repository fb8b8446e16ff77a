/** Finds the store that the addresses of a URL stand for. */
import type { StoreDescription } from '../protocol/messages.ts'
import { wrongStore } from './known-store.ts'
import { Router, type RouterOptions } from './router.ts'

const describe = { call: 'describe' } as const

/**
 * The first node that answers may be alone in another store, such as one that has lost its folder.
 * So the addresses that it does not count as members are asked too, and a majority decides.
 */
export async function connectRouter(
  seeds: readonly string[],
  options: RouterOptions,
): Promise<Router> {
  const router = new Router(seeds, options)
  const isMajority = (some: readonly string[]): boolean => some.length * 2 > seeds.length
  let elsewhere: string[] | undefined
  try {
    router.splitKeys = (await router.admin<StoreDescription>(0, describe, {})).splitKeys
    const { store } = router
    const timeoutMs = Math.min(options.timeoutMs, options.attemptTimeoutMs)
    const unknown = seeds.filter((address) => !store.isConfirmed(address))
    await Promise.allSettled(
      unknown.map((address) => router.admin(0, describe, { address, timeoutMs })),
    )
    const { strangers } = store
    const own = seeds.filter((address) => store.isConfirmed(address) && !strangers.has(address))
    if (strangers.size === 0 || isMajority(own)) return router
    elsewhere = [...strangers.values()]
      .map(({ members }) => members.map(({ address }) => address))
      .map((members) => seeds.filter((seed) => members.includes(seed) && !own.includes(seed)))
      .find(isMajority)
    if (elsewhere === undefined) {
      throw wrongStore(
        `${own.join(', ')} and ${[...strangers.keys()].join(', ')} belong to different stores, and ` +
          "neither has most of the URL's addresses; correct the URL, or stop the wrong nodes",
      )
    }
  } catch (error) {
    await router.close()
    throw error
  }
  await router.close()
  return connectRouter(elsewhere, options)
}
