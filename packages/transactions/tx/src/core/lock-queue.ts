/**
 * Queues registrations that wait for locked rows, so that clients need not poll. Pure and not
 * persisted: clients retry when the coordinator restarts.
 *
 * A waiter is in the queues of all rows that it needs, and acquires all of them or none in one step
 * of the state machine. No waiter holds some of its rows while it waits, so the order of the rows
 * does not matter. Queues are in order of arrival. A waiter may try when all its rows are free and
 * no waiter is ahead of it on any of them.
 *
 *     row A:  w1 w3            w1 waits for A and B, and B is held: w3 may overtake it now,
 *     row B:  w1 w2            but at most `maxOvertakes` times; then A is kept free for w1.
 *
 * So no waiter starves. There are two more cases of overtaking. A waiter is overtaken by a
 * transaction that it waits for, because the queues would otherwise deadlock (see deadlock.ts). And
 * while it waits for a failed transaction that needs an operator, any request may overtake it.
 *
 * A waiter for a single row can use that row whenever a later request can. It therefore keeps its
 * turn, and overtakes whatever a request behind it is allowed to overtake.
 *
 * The waiters for a constraint lock have no order, because they do not acquire it. All of them may
 * try when no other transaction holds it. New holders do not wait for them.
 */
import {
  checkOptionNames,
  countOrZeroRange,
  countRange,
  durationRange,
  numberOptions,
  type NumberOptionTable,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import type { TableLocks } from '../protocol/lock-key.ts'
import { DueIndex } from './due-index.ts'
import type { LockRequest } from './lock-request.ts'
import { awaitedKeysOf, constraintKeyOf, rowKeyOf } from './lock-table.ts'
import { addToSet, deleteFromSet } from './set-map.ts'
import type { CoordinatorState } from './state.ts'
import { isFailed, type LockRow, type RowLock } from './transaction.ts'

/** @typeParam Request the data that the queue's owner needs to retry and to respond. */
export interface LockWaiter<Request> extends LockRequest {
  readonly request: Request
  /** Increases in order of arrival. */
  readonly ticket: number
  /** Wall time in ms at which the request began to wait. */
  readonly since: number
  /** Wall time in ms at which the request is refused if it is still waiting. */
  readonly deadline: number
  readonly holdsRowLocks: boolean
  /**
   * Whether an attempt to acquire the rows is in progress. During the attempt, the waiter is
   * neither woken again nor refused.
   */
  isTrying: boolean
  /** How often a later request took a row that this waiter needs. */
  overtakenCount: number
  /**
   * Waiters ahead in a queue that this waiter may overtake, because they wait for this waiter's
   * transaction.
   */
  readonly mayOvertake: Set<LockWaiter<Request>>
  /** Waiters behind that may overtake this waiter. */
  readonly overtakers: Set<LockWaiter<Request>>
}

/** The lock or waiter that blocks a request on one of its rows. */
export type Obstacle<Request> =
  | { readonly kind: 'held'; readonly lock: RowLock }
  | { readonly kind: 'queued'; readonly row: LockRow; readonly ahead: LockWaiter<Request> }

export interface LockQueueOptions {
  /** The maximum number of waiters. Default 10,000. */
  readonly maxWaiters?: number
  /** The maximum number of waiters of one transaction. Default 256. */
  readonly maxWaitersPerTransaction?: number
  /** Rows that all waiters together may wait for. Default 1,000,000. */
  readonly maxWaitingRows?: number
  /** Longest wait, in ms. Default 60,000. */
  readonly maxWaitMs?: number
  /**
   * How often later requests may overtake a waiter while another of its rows is held. Default 16.
   */
  readonly maxOvertakes?: number
}

const limitTable: NumberOptionTable<keyof LockQueueOptions> = {
  maxWaiters: [10_000, countOrZeroRange],
  maxWaitersPerTransaction: [256, countRange],
  maxWaitingRows: [1_000_000, countRange],
  maxWaitMs: [60_000, durationRange],
  maxOvertakes: [16, countOrZeroRange],
}

interface RowQueue<Request> {
  readonly waiters: Set<LockWaiter<Request>>
  /** The highest ticket that has been in this queue. */
  lastTicket: number
}

export class LockQueue<Request> {
  readonly #state: CoordinatorState
  readonly #limits: Required<LockQueueOptions>
  /** The queue of each row, in order of arrival. */
  readonly #queues = new Map<string, RowQueue<Request>>()
  readonly #byConstraintKey = new Map<string, Set<LockWaiter<Request>>>()
  readonly #byXid = new Map<string, Set<LockWaiter<Request>>>()
  readonly #waiters = new Set<LockWaiter<Request>>()
  readonly #deadlines = new DueIndex<LockWaiter<Request>>()
  #rowCount = 0
  #lastTicket = 0

  /** Throws SETTEE_TX_BAD_OPTION. */
  constructor(state: CoordinatorState, options: LockQueueOptions = {}) {
    this.#state = state
    checkOptionNames('lockQueue', options, limitTable, badOption)
    this.#limits = numberOptions('lockQueue.', options, limitTable, badOption)
  }

  get size(): number {
    return this.#waiters.size
  }

  /** The time in ms at which the next waiter may reach its deadline. */
  get nextDueAt(): number {
    return this.#deadlines.nextDueAt
  }

  /** In the order of arrival. */
  [Symbol.iterator](): Iterator<LockWaiter<Request>> {
    return this.#waiters.values()
  }

  has(waiter: LockWaiter<Request>): boolean {
    return this.#waiters.has(waiter)
  }

  /** The waiters of a transaction. */
  waitersOf(xid: string): ReadonlySet<LockWaiter<Request>> {
    return this.#byXid.get(xid) ?? noWaiters
  }

  /** The waiters for a row or for a held constraint lock, in order of arrival. */
  queueOf(row: LockRow): ReadonlySet<LockWaiter<Request>> {
    const constraintKey = constraintKeyOf(row)
    if (constraintKey !== undefined) return this.#byConstraintKey.get(constraintKey) ?? noWaiters
    return this.#queues.get(rowKeyOf(row))?.waiters ?? noWaiters
  }

  /** Whether another waiter may be behind `waiter` on one of its rows. */
  mayHaveWaitersBehind(waiter: LockWaiter<Request>): boolean {
    for (const row of eachRow(waiter)) {
      if (this.#queues.get(rowKeyOf(row))!.lastTicket > waiter.ticket) return true
    }
    return false
  }

  /** Queues a request. Returns null if a limit is reached or the request does not want to wait. */
  park(
    request: Request,
    lockRequest: LockRequest,
    wait: { holdsRowLocks: boolean; lockWaitMs: number; now: number },
  ): LockWaiter<Request> | null {
    const { xid, resourceId, rows, awaited } = lockRequest
    const { holdsRowLocks, lockWaitMs, now } = wait
    const { maxWaiters, maxWaitersPerTransaction, maxWaitingRows, maxWaitMs } = this.#limits
    const rowCount = countRows(rows) + countRows(awaited)
    if (lockWaitMs <= 0 || this.size >= maxWaiters) return null
    if (this.waitersOf(xid).size >= maxWaitersPerTransaction) return null
    if (this.#rowCount + rowCount > maxWaitingRows) return null
    const mayOvertake = new Set<LockWaiter<Request>>()
    const overtakers = new Set<LockWaiter<Request>>()
    const waiter: LockWaiter<Request> = {
      request,
      xid,
      resourceId,
      rows,
      awaited,
      ticket: ++this.#lastTicket,
      since: now,
      deadline: now + Math.min(lockWaitMs, maxWaitMs),
      holdsRowLocks,
      isTrying: false,
      overtakenCount: 0,
      mayOvertake,
      overtakers,
    }
    this.#rowCount += rowCount
    this.#waiters.add(waiter)
    this.#deadlines.set(waiter, waiter.deadline)
    addToSet(this.#byXid, xid, waiter)
    for (const key of awaitedKeysOf(waiter)) addToSet(this.#byConstraintKey, key, waiter)
    for (const row of eachRow(waiter)) this.#enqueue(waiter, rowKeyOf(row))
    return waiter
  }

  /** Returns the lock or waiter that blocks a waiting or new request, or null. */
  findObstacle(request: LockRequest | LockWaiter<Request>): Obstacle<Request> | null {
    const lock = this.#state.locks.findBlocking(request)
    if (lock !== undefined) return { kind: 'held', lock }
    if (this.size === 0) return null
    for (const row of eachRow(request)) {
      const ahead = this.#findBlockingWaiter(request, row)
      if (ahead !== null) return { kind: 'queued', row, ahead }
    }
    return null
  }

  /**
   * Called when rows may have become free. Returns the waiters that may try now; each keeps its
   * queue position meanwhile.
   */
  wake(rows: Iterable<LockRow>): LockWaiter<Request>[] {
    if (this.size === 0) return []
    const wokenWaiters: LockWaiter<Request>[] = []
    // A waiter may be in thousands of these queues, and each check reads all its locks.
    const checkedWaiters = new Set<LockWaiter<Request>>()
    const wakeOnce = (waiter: LockWaiter<Request>): LockWaiter<Request>[] => {
      if (checkedWaiters.has(waiter)) return []
      checkedWaiters.add(waiter)
      return this.wakeOne(waiter)
    }
    const constraintWaiters = new Set<LockWaiter<Request>>()
    for (const row of rows) {
      const queue = this.queueOf(row)
      if (constraintKeyOf(row) === undefined) this.#wakeQueue(queue, wakeOnce, wokenWaiters)
      else for (const waiter of queue) constraintWaiters.add(waiter)
    }
    for (const waiter of constraintWaiters) wokenWaiters.push(...this.wakeOne(waiter))
    return wokenWaiters
  }

  /** Like {@link wake}, for a single waiter. */
  wakeOne(waiter: LockWaiter<Request>): LockWaiter<Request>[] {
    if (!this.has(waiter) || waiter.isTrying || this.findObstacle(waiter) !== null) return []
    waiter.isTrying = true
    return [waiter]
  }

  /**
   * Called after a failed attempt; the waiter keeps waiting. Returns the waiters that may overtake
   * it now.
   */
  keepWaiting(waiter: LockWaiter<Request>): LockWaiter<Request>[] {
    waiter.isTrying = false
    this.#deadlines.set(waiter, waiter.deadline)
    return this.wake(eachRow(waiter))
  }

  /** Lets `behind` overtake `ahead`, because `ahead` waits for the transaction of `behind`. */
  allowOvertaking(behind: LockWaiter<Request>, ahead: LockWaiter<Request>): void {
    behind.mayOvertake.add(ahead)
    ahead.overtakers.add(behind)
  }

  /**
   * Called when a request has acquired its rows. On each newly locked row, the waiters ahead of the
   * request count as overtaken.
   *
   * @returns the other waiters of the same transaction that may try now, because it holds their
   *   rows.
   */
  granted(request: LockRequest | LockWaiter<Request>, branchId: number): LockWaiter<Request>[] {
    if (this.size === 0) return []
    const { locks } = this.#state
    for (const row of eachRow(request)) {
      if (locks.get(row.resourceId, row.table, row.key)?.branchId !== branchId) continue
      for (const queuedWaiter of this.queueOf(row)) {
        if (queuedWaiter === request) break
        if (queuedWaiter.xid !== request.xid) queuedWaiter.overtakenCount++
      }
    }
    const transactionWaiters = [...this.waitersOf(request.xid)]
    return transactionWaiters.flatMap((waiter) => (waiter === request ? [] : this.wakeOne(waiter)))
  }

  /**
   * Removes a waiter that has received its response or has disconnected. Returns the waiters that
   * may now try instead.
   */
  leave(waiter: LockWaiter<Request>): LockWaiter<Request>[] {
    if (!this.#waiters.delete(waiter)) return []
    this.#rowCount -= countRows(waiter.rows) + countRows(waiter.awaited)
    this.#deadlines.delete(waiter)
    deleteFromSet(this.#byXid, waiter.xid, waiter)
    for (const key of awaitedKeysOf(waiter)) deleteFromSet(this.#byConstraintKey, key, waiter)
    for (const row of eachRow(waiter)) this.#dequeue(waiter, rowKeyOf(row))
    for (const ahead of waiter.mayOvertake) ahead.overtakers.delete(waiter)
    for (const behind of waiter.overtakers) behind.mayOvertake.delete(waiter)
    return this.wake(eachRow(waiter))
  }

  /** Removes all waiters, and returns the waiters that have no attempt in progress. */
  clear(): LockWaiter<Request>[] {
    const waiters = [...this.#waiters].filter((waiter) => !waiter.isTrying)
    this.#waiters.clear()
    this.#queues.clear()
    this.#byConstraintKey.clear()
    this.#byXid.clear()
    for (const waiter of waiters) this.#deadlines.delete(waiter)
    this.#rowCount = 0
    return waiters
  }

  /** Returns the waiters past their deadline. The owner must refuse them and call {@link leave}. */
  takeExpired(now: number): LockWaiter<Request>[] {
    return this.#deadlines.takeAllDue(now).filter((waiter) => !waiter.isTrying)
  }

  /** Returns the waiters for any of these rows. */
  waitersFor(locks: readonly RowLock[]): LockWaiter<Request>[] {
    if (this.size === 0) return []
    return [...new Set(locks.flatMap((lock) => [...this.queueOf(lock)]))]
  }

  #enqueue(waiter: LockWaiter<Request>, rowKey: string): void {
    const queue = this.#queues.get(rowKey)
    if (queue === undefined) {
      this.#queues.set(rowKey, { waiters: new Set([waiter]), lastTicket: waiter.ticket })
    } else {
      queue.waiters.add(waiter)
      queue.lastTicket = waiter.ticket
    }
  }

  #dequeue(waiter: LockWaiter<Request>, rowKey: string): void {
    const waiters = this.#queues.get(rowKey)?.waiters
    waiters?.delete(waiter)
    if (waiters?.size === 0) this.#queues.delete(rowKey)
  }

  #wakeQueue(
    queue: ReadonlySet<LockWaiter<Request>>,
    wake: (waiter: LockWaiter<Request>) => LockWaiter<Request>[],
    wokenWaiters: LockWaiter<Request>[],
  ): void {
    for (const waiter of queue) {
      const newlyWoken = wake(waiter)
      wokenWaiters.push(...newlyWoken)
      if (newlyWoken.length > 0) return
      if (this.#mayBeOvertaken(waiter)) continue
      // This waiter keeps its turn. Wake only its permitted overtakers; the other waiters behind it
      // are woken when it leaves or its attempt fails.
      for (const overtaker of waiter.overtakers) wokenWaiters.push(...wake(overtaker))
      return
    }
  }

  /** Returns a waiter ahead of `request` at `row` that must not be overtaken. */
  #findBlockingWaiter(
    request: LockRequest | LockWaiter<Request>,
    row: LockRow,
  ): LockWaiter<Request> | null {
    const queue = this.queueOf(row)
    if (queue.size === 0) return null
    const { xid } = request
    const mayOvertake = 'mayOvertake' in request ? request.mayOvertake : undefined
    // The queue does not apply to a row that the transaction already holds.
    if (this.#state.locks.get(row.resourceId, row.table, row.key)?.xid === xid) return null
    for (const queuedWaiter of queue) {
      if (queuedWaiter === request) return null
      if (mayOvertake?.has(queuedWaiter) !== true && !this.#mayBeOvertaken(queuedWaiter))
        return queuedWaiter
    }
    return null
  }

  /**
   * A waiter without an attempt in progress cannot get its rows now. If it needs several, it may be
   * overtaken `maxOvertakes` times, and without limit while a failed transaction holds one of them.
   */
  #mayBeOvertaken(waiter: LockWaiter<Request>): boolean {
    if (waiter.isTrying || needsOneRow(waiter)) return false
    if (waiter.overtakenCount < this.#limits.maxOvertakes) return true
    const { locks, transactions } = this.#state
    const isStuck = (lock: RowLock): boolean => isFailed(transactions.get(lock.xid)!.status)
    return locks.findBlocking(waiter, isStuck) !== undefined
  }
}

const noWaiters: ReadonlySet<never> = new Set<never>()

/** The rows of a request. */
export function* eachRow({ resourceId, rows }: LockRequest): Generator<LockRow, undefined> {
  for (const { table, keys } of rows) {
    for (const key of keys) yield { resourceId, table, key }
  }
}

/** Whether a request waits for nothing but a single row. */
export function needsOneRow({ rows, awaited }: LockRequest): boolean {
  return countRows(rows) === 1 && awaited === undefined
}

function countRows(rows: readonly TableLocks[] = []): number {
  return rows.reduce((sum, { keys }) => sum + keys.length, 0)
}
