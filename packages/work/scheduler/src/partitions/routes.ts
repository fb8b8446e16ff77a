/** Tells clients where the partitions are, as soon as that changes. */
import { hash53, type Clock } from '@settee/kit/internal'
import { jobError } from '../errors.ts'
import type { PartitionMap } from '../protocol/partition-map.ts'
import { routesWaitMs, type Routes } from '../protocol/partitions.ts'

export class RoutesFeed {
  readonly #clock: Clock
  readonly #waiters = new Set<() => void>()
  #map: PartitionMap | undefined
  #routes: Routes | undefined
  #isStopped = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  set(map: PartitionMap, addresses: readonly string[]): void {
    if (map === this.#map && String(addresses) === String(this.#routes?.addresses)) return
    const { count, lastEarlyToken, slots } = (this.#map = map)
    const content = { count, lastEarlyToken, slots, spread: [...map.spread], addresses }
    const stamp = String(hash53(JSON.stringify(content)))
    if (stamp === this.#routes?.stamp) return
    this.#routes = { stamp, ...content }
    this.#release()
  }

  /** Resolves when the routes differ from those with this stamp, or after {@link routesWaitMs}. */
  async read(stamp: string): Promise<Routes> {
    if (stamp !== this.#routes!.stamp) return this.#routes!
    if (this.#isStopped) throw jobError('SETTEE_JOB_CLOSED', 'the node is stopping')
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock.after(routesWaitMs, resolve)
    this.#waiters.add(resolve)
    await promise
    this.#waiters.delete(resolve)
    timer.cancel()
    return this.#routes!
  }

  /** Ends the waits and refuses new ones, because a client asks again at once. */
  stop(): void {
    this.#isStopped = true
    this.#release()
  }

  #release(): void {
    for (const resolve of this.#waiters) resolve()
  }
}
