/**
 * Leases from the application's pool of `postgres`, with extra connections; see ../../pool-queues.ts.
 * postgres.js cannot grow a pool, so an extra connection belongs to a temporary `sql` function.
 */
import { currentContext } from '@settee/kit/internal'
import { override, runOutside } from '../../caller-context.ts'
import { enterQueue, maxExtraConnections } from '../../pool-queues.ts'
import { ignoreError } from '../pg-driver.ts'
import type { JsRoot } from './driver.ts'
import { cloneSql, leaseConnection, type Lease } from './lease.ts'

interface PoolUse {
  /** The callers that have a connection of the pool for themselves, or wait for one. */
  exclusiveCount: number
  extraCount: number
}

const uses = new WeakMap<JsRoot, PoolUse>()

function useOf(sql: JsRoot): PoolUse {
  return uses.getOrInsertComputed(sql, () => ({ exclusiveCount: 0, extraCount: 0 }))
}

/** Call it before asking for an exclusive connection, and the returned function after its use. */
export function countExclusiveUse(sql: JsRoot): () => void {
  const use = useOf(sql)
  let isCounted = true
  use.exclusiveCount++
  return () => {
    if (isCounted) use.exclusiveCount--
    isCounted = false
  }
}

/**
 * Whether a query of the current global transaction would queue until a local transaction ends. It
 * then needs a lease, because a query cannot leave the queue of postgres.js.
 */
export function needsLease(sql: JsRoot): boolean {
  return currentContext().xid !== undefined && useOf(sql).exclusiveCount >= sql.options.max
}

/** Leases a connection of the pool, or an extra one if that is ready first. */
export function leaseFromPool(sql: JsRoot): Promise<Lease> {
  const { promise, resolve, reject } = Promise.withResolvers<Lease>()
  const use = useOf(sql)
  let isSettled = false
  let extra: 'started' | 'failed' | undefined
  const offer = (lease: Lease): void => {
    if (isSettled) lease.release()
    else resolve(lease)
    isSettled = true
  }
  const leaveQueue = enterQueue(() => {
    if (extra !== undefined) return extra === 'started'
    if (use.exclusiveCount <= sql.options.max) return true
    if (use.extraCount >= maxExtraConnections) return false
    extra = 'started'
    // If the connection cannot be opened, the caller stays in the queue.
    runOutside(() => leaseExtra(sql, use)).then(offer, () => (extra = 'failed'))
    return true
  })
  leaseUntil(sql, sql, countExclusiveUse(sql)).then(offer, (error: unknown) => {
    isSettled = true
    reject(error)
  })
  return promise.finally(leaveQueue)
}

async function leaseExtra(sql: JsRoot, use: PoolUse): Promise<Lease> {
  const clone = cloneSql(sql)
  use.extraCount++
  return leaseUntil(sql, clone, () => {
    use.extraCount--
    // postgres.js closes the connection when its last query has ended.
    clone.end().catch(ignoreError)
  })
}

/** @param onEnd is called once, when the lease is released or has not been granted. */
async function leaseUntil(sql: JsRoot, pool: JsRoot, onEnd: () => void): Promise<Lease> {
  try {
    const lease = await leaseConnection(sql, pool)
    const release = lease.release.bind(lease)
    override(lease, 'release', () => {
      override(lease, 'release', release)
      release()
      onEnd()
    })
    return lease
  } catch (error) {
    onEnd()
    throw error
  }
}
