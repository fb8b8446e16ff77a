/**
 * Finds the victims of deadlocks that span shards. A server knows which of its connections waits
 * for which. It does not know that an idle connection belongs to a transaction that waits on
 * another shard.
 */

/** One connection to one shard, as `shard:id` with the server's own id. */
export type Backend = `${number}:${number}`

/** The first backend cannot continue before the second does. */
export type Wait = readonly [Backend, Backend]

/**
 * Whether the statement on `waiter` must fail. Each process reaches the same answer from the same
 * graph: of the backends at which a cycle changes the shard, the greatest is the victim. A cycle
 * within one shard has no victim here, because its server ends it.
 * @param lockWaits the waits that the servers report.
 * @param siblingWaits pairs of backends of one transaction, of which the second waits for a lock.
 *   A backend that is paired with itself runs a schema change, and counts as less than the others.
 */
export function isVictim(
  waiter: Backend,
  lockWaits: readonly Wait[],
  siblingWaits: readonly Wait[],
): boolean {
  const blockers = Map.groupBy(lockWaits, ([from]) => from)
  const spared = new Set(siblingWaits.flatMap(([from, to]) => (from === to ? from : [])))
  const rankOf = (backend: Backend): string => `${spared.has(backend) ? 0 : 1}${backend}`
  const siblings = Map.groupBy(
    siblingWaits.filter(([from, to]) => from !== to),
    ([from]) => from,
  )
  const reached = new Set([waiter])
  for (const backend of reached) {
    for (const [, blocker] of blockers.get(backend) ?? []) {
      reached.add(blocker)
      for (const [, sibling] of siblings.get(blocker) ?? []) {
        if (sibling === waiter) return true
        if (rankOf(sibling) < rankOf(waiter)) reached.add(sibling)
      }
    }
  }
  return false
}
