/** What the clients of one seed share. */
import type { Comparison } from './comparison.ts'
import type { Servers } from './servers.ts'
import type { Topics } from './topics.ts'

export interface SeedContext {
  readonly seed: number
  /** The start of the names of its topics and groups. */
  readonly prefix: string
  readonly servers: Servers
  readonly comparison: Comparison
  readonly topics: Topics
  /** Sends the heartbeats that are due. A step with hundreds of requests must call it. */
  keepAlive(): Promise<void>
}

/** A step chooses among what exists when it runs. */
export function itemAt<Item>(items: readonly Item[], choice: number): Item {
  return items[choice % items.length]!
}
