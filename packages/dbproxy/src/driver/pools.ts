/** What the doors in the process do alike with the pools that they are given, and that they give. */
import { keepContext, trackStatement } from '@settee/at/internal'
import { currentContext } from '@settee/kit'
import type { ShardPools } from '../engine/options.ts'

/** Under any names: from this, unlike from the engine's options, the compiler learns their class. */
export type Pools<Pool> = Readonly<Record<string, ShardPools<Pool>>>

/** The same shards with `change` of each pool. What is no such record is left to the engine's check. */
export function mapPools<From, To>(pools: Pools<From>, change: (pool: From) => To): Pools<To> {
  const changeShard = (shard: ShardPools<From>): ShardPools<To> =>
    typeof shard === 'object' && shard !== null && 'primary' in shard
      ? { primary: change(shard.primary), replicas: [...(shard.replicas ?? [])].map(change) }
      : change(shard)
  const shards = Object.entries(pools ?? {})
  return Object.fromEntries(shards.map(([name, shard]) => [name, changeShard(shard)]))
}

/** Keeps the global transaction of now from ending until the result is called; undefined without one. */
export function holdTransaction(text: unknown): (() => void) | undefined {
  if (currentContext().xid === undefined) return undefined
  const { promise, resolve } = Promise.withResolvers<void>()
  void trackStatement(text, promise)
  return resolve
}

/** A pool serves who waits in the context of whoever gives a connection back, which is not theirs. */
export function keepWaiter<Args extends unknown[]>(
  callback: (...args: Args) => void,
): (...args: Args) => void {
  const bound = keepContext(callback as never) as typeof callback
  const letGo = holdTransaction(undefined)
  if (letGo === undefined) return bound
  return (...args) => {
    try {
      bound(...args)
    } finally {
      letGo()
    }
  }
}

export function ignore(): void {}
