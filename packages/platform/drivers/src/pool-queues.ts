/**
 * The global transactions that wait for a connection of a pool. If all connections wait for the locks
 * of such a transaction, none becomes free, so the pool must open one beyond its limit.
 */
import { currentContext } from '@settee/kit/internal'

/** Serves a queued caller with an extra connection. Returns false if the pool cannot do that. */
export type Bypass = () => boolean

interface QueuedCaller {
  readonly bypass: Bypass
  readonly sinceMs: number
}

/** The most connections that a pool opens beyond its limit. It closes them after use. */
export const maxExtraConnections = 4
/** Without an extra connection, a wait of this length is taken for one that will not end, in ms. */
const maxWaitMs = 500

const queuedCallers = new Map<string, Set<QueuedCaller>>()

/** Call it when the caller begins to wait, and the returned function when the wait has ended. */
export function enterQueue(bypass: Bypass): () => void {
  const { xid } = currentContext()
  if (xid === undefined) return () => {}
  const caller = { bypass, sinceMs: performance.now() }
  const callers = queuedCallers.getOrInsert(xid, new Set()).add(caller)
  return () => {
    if (callers.delete(caller) && callers.size === 0) queuedCallers.delete(xid)
  }
}

/** Gives `xid` the connections for which it is waiting. Returns false if one cannot be had. */
export function makeRoomFor(xid: string): boolean {
  const isServed = ({ bypass, sinceMs }: QueuedCaller): boolean =>
    bypass() || performance.now() - sinceMs < maxWaitMs
  return [...(queuedCallers.get(xid) ?? [])].map(isServed).every(Boolean)
}
