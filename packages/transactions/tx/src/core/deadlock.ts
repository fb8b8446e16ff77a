/**
 * Deadlock detection. Finds a cycle of waiting transactions as soon as a request closes it, instead
 * of letting all of them time out.
 *
 *     T1 ── its registration waits for ──► row 2, held by T2
 *     T2 ── its registration waits for ──► row 1, held by T1
 *
 * A transaction waits for the holders of the rows that its registrations need, and for the waiters
 * ahead of it in the queues. A cycle through a queue position is not yet a deadlock: the waiter
 * behind is allowed to overtake. A cycle through held rows alone ends only when one transaction
 * rolls back. The youngest is chosen, because it has done the least work. A constraint lock counts
 * as a held row for each of its holders.
 */
import { eachRow, type LockQueue, type LockWaiter, type Obstacle } from './lock-queue.ts'
import type { CoordinatorState } from './state.ts'
import type { LockRow } from './transaction.ts'

/** `waiter` waits because of `obstacle`, which belongs to the transaction `to`. */
export interface WaitEdge<Request> {
  readonly waiter: LockWaiter<Request>
  readonly obstacle: Obstacle<Request>
  readonly to: string
}

/** Each edge begins where the one before it ends, and the last ends where the first begins. */
export type WaitCycle<Request> = readonly WaitEdge<Request>[]

/**
 * Returns the shortest cycle through the transaction `xid`, or null.
 *
 * @param newWaiters the transaction's new waiters, if nothing else has changed since the last
 *   search. Its older waiters then cannot be part of a cycle.
 */
export function findWaitCycle<Request>(
  state: CoordinatorState,
  queue: LockQueue<Request>,
  xid: string,
  newWaiters: Iterable<LockWaiter<Request>> = queue.waitersOf(xid),
): WaitCycle<Request> | null {
  if (!isAwaited(state, queue, xid)) return null
  const search = new EdgeSearch(state, queue, xid)
  /** The edge by which the search reached each transaction. */
  const incomingEdges = new Map<string, WaitEdge<Request>>()
  const xidsToVisit = [xid]
  for (const from of xidsToVisit) {
    const waiters = from === xid ? newWaiters : queue.waitersOf(from)
    for (const edge of search.edgesOf(waiters)) {
      if (incomingEdges.has(edge.to)) continue
      incomingEdges.set(edge.to, edge)
      if (edge.to === xid) return pathTo(xid, incomingEdges)
      xidsToVisit.push(edge.to)
    }
  }
  return null
}

/** Returns the edge of the youngest transaction in the cycle, whose waiter is to be refused. */
export function findYoungestEdge<Request>(
  state: CoordinatorState,
  cycle: WaitCycle<Request>,
): WaitEdge<Request> {
  // A reserved id can be older than its transaction, so the id only decides between equal times.
  const isYounger = (edge: WaitEdge<Request>, than: WaitEdge<Request>): boolean => {
    const [one, other] = [edge, than].map(({ waiter }) => state.transactions.get(waiter.xid))
    if (one === undefined || other === undefined) return other !== undefined
    return (one.beganAt - other.beganAt || one.transactionId - other.transactionId) > 0
  }
  return cycle.reduce((youngest, edge) => (isYounger(edge, youngest) ? edge : youngest))
}

function pathTo<Request>(
  xid: string,
  incomingEdges: ReadonlyMap<string, WaitEdge<Request>>,
): WaitCycle<Request> {
  const path: WaitEdge<Request>[] = []
  let to = xid
  do {
    const edge = incomingEdges.get(to)!
    path.push(edge)
    to = edge.waiter.xid
  } while (to !== xid)
  return path.toReversed()
}

/**
 * Whether any transaction may be waiting for `xid`. Usually no transaction is, and the search is
 * skipped.
 */
function isAwaited<Request>(
  state: CoordinatorState,
  queue: LockQueue<Request>,
  xid: string,
): boolean {
  const branches = state.transactions.get(xid)?.branches ?? []
  for (const { locks } of branches) {
    for (const lock of locks) if (queue.queueOf(lock).size > 0) return true
  }
  for (const ownWaiter of queue.waitersOf(xid))
    if (queue.mayHaveWaitersBehind(ownWaiter)) return true
  return false
}

class EdgeSearch<Request> {
  readonly #state: CoordinatorState
  readonly #queue: LockQueue<Request>
  readonly #xid: string
  readonly #rootWaiters = new Map<
    ReadonlySet<LockWaiter<Request>>,
    LockWaiter<Request> | undefined
  >()
  /** For each queue, the ticket up to which all waiters have already been visited. */
  readonly #visitedUpTo = new Map<ReadonlySet<LockWaiter<Request>>, number>()

  /** @param xid the transaction at which a cycle begins and ends. */
  constructor(state: CoordinatorState, queue: LockQueue<Request>, xid: string) {
    this.#state = state
    this.#queue = queue
    this.#xid = xid
  }

  /** Returns the outgoing edges of one transaction's waiters, the edges to holders first. */
  edgesOf(waiters: Iterable<LockWaiter<Request>>): WaitEdge<Request>[] {
    const holderEdges: WaitEdge<Request>[] = []
    const queueEdges: WaitEdge<Request>[] = []
    for (const waiter of waiters) {
      const { xid } = waiter
      // The waiter is no longer blocked. If it becomes blocked again, the search runs again.
      if (waiter.isTrying) continue
      // A new waiter may have been refused to break an earlier cycle.
      if (!this.#queue.has(waiter)) continue
      for (const lock of this.#state.locks.eachAwaited(waiter))
        holderEdges.push({ waiter, obstacle: { kind: 'held', lock }, to: lock.xid })
      for (const row of eachRow(waiter)) {
        const lock = this.#state.locks.get(row.resourceId, row.table, row.key)
        // Skip a row that the transaction already holds through another branch.
        if (lock?.xid === xid) continue
        if (lock !== undefined)
          holderEdges.push({ waiter, obstacle: { kind: 'held', lock }, to: lock.xid })
        // In a row's queue only the transaction's first waiter counts, because once that waiter has
        // the row, the others are no longer blocked.
        const rowQueue = this.#queue.queueOf(row)
        if (findFirstWaiter(rowQueue, xid) !== waiter) continue
        this.#addQueueEdges(waiter, { row, all: rowQueue }, queueEdges)
      }
    }
    return [...holderEdges, ...queueEdges]
  }

  #addQueueEdges(
    waiter: LockWaiter<Request>,
    { row, all: rowQueue }: { row: LockRow; all: ReadonlySet<LockWaiter<Request>> },
    edges: WaitEdge<Request>[],
  ): void {
    const visitedUpTo = this.#visitedUpTo.get(rowQueue) ?? 0
    const root = this.#findRootWaiter(rowQueue)
    if (root === undefined && waiter.ticket <= visitedUpTo) return
    for (const ahead of rowQueue) {
      if (ahead === waiter) break
      // Skip visited waiters, but always include the edge that closes the cycle.
      const isNew = ahead.ticket >= visitedUpTo || ahead === root
      if (!isNew || waiter.mayOvertake.has(ahead)) continue
      edges.push({ waiter, obstacle: { kind: 'queued', row, ahead }, to: ahead.xid })
    }
    if (waiter.mayOvertake.size > 0 || waiter.ticket < visitedUpTo) return
    this.#visitedUpTo.set(rowQueue, waiter.ticket)
  }

  /** The first waiter in a queue that belongs to the transaction at which the search starts. */
  #findRootWaiter(rowQueue: ReadonlySet<LockWaiter<Request>>): LockWaiter<Request> | undefined {
    if (!this.#rootWaiters.has(rowQueue))
      this.#rootWaiters.set(rowQueue, findFirstWaiter(rowQueue, this.#xid))
    return this.#rootWaiters.get(rowQueue)
  }
}

/** The first waiter of a transaction in the queue of a row. */
function findFirstWaiter<Request>(
  rowQueue: ReadonlySet<LockWaiter<Request>>,
  xid: string,
): LockWaiter<Request> | undefined {
  for (const waiter of rowQueue) if (waiter.xid === xid) return waiter
  return undefined
}
