/**
 * Finds the cycles that pass through row locks of a database. Neither the database nor the queue of
 * global locks sees them, so clients report the statements that seem to be blocked.
 *
 *     T1 ── statement ──► row 2, locked in the database by W1 ── COMMIT ──► global lock of T2
 *     T2 ── statement ──► row 1, locked in the database by W2 ── COMMIT ──► global lock of T1
 *
 * In the shortest cycle, W1 waits for T1 itself.
 */
import { anyName, type ReadRows } from '../protocol/reads.ts'
import { isReadTable } from './changed-tables.ts'
import type { LockQueue, LockWaiter } from './lock-queue.ts'
import type { CoordinatorState } from './state.ts'

/** The rows for whose database locks a statement waits. */
interface Report {
  readonly resourceIds: readonly string[]
  readonly rows: ReadRows
  /** Wall time in ms. */
  readonly at: number
}

/** A client repeats its report every 50 ms while the statement runs. */
const reportLifetimeMs = 150
const maxReportsPerHolder = 16

export class BlockedHolders<Request> {
  readonly #state: CoordinatorState
  readonly #queue: LockQueue<Request>
  /** By xid, in the order of the latest reports. */
  readonly #reports = new Map<string, readonly Report[]>()

  constructor(state: CoordinatorState, queue: LockQueue<Request>) {
    this.#state = state
    this.#queue = queue
  }

  /** Returns the waiters that have locked the reported rows, and wait for `xid` through any others. */
  report(xid: string, report: Report): LockWaiter<Request>[] {
    const isFresh = ({ at }: Report): boolean => Math.abs(report.at - at) <= reportLifetimeMs
    for (const [otherXid, reports] of this.#reports) {
      if (isFresh(reports.at(-1)!)) break
      this.#reports.delete(otherXid)
    }
    const lockers = this.#findLockers(report)
    // A report without a table is a guess, and would show cycles that do not exist.
    if (report.rows.table === anyName) return lockers.filter((one) => this.#holdersOf(one).has(xid))
    const earlier = this.#reports.get(xid)?.slice(1 - maxReportsPerHolder) ?? []
    this.#reports.delete(xid)
    this.#reports.set(xid, [...earlier, report])
    return lockers.filter((one) => this.#waitsFor(one, xid, isFresh))
  }

  #waitsFor(
    first: LockWaiter<Request>,
    xid: string,
    isFresh: (report: Report) => boolean,
  ): boolean {
    const holders = this.#holdersOf(first)
    // The loop also visits the holders that it adds.
    for (const holder of holders) {
      if (holder === xid) return true
      const reports = this.#reports.get(holder)?.filter(isFresh) ?? []
      const lockers = reports.flatMap((report) => this.#findLockers(report))
      for (const waiter of [...lockers, ...this.#queue.waitersOf(holder)])
        for (const next of this.#holdersOf(waiter)) holders.add(next)
    }
    return false
  }

  #findLockers({ resourceIds, rows }: Report): LockWaiter<Request>[] {
    const hasRows = ({ table, keys }: LockWaiter<Request>['rows'][number]): boolean =>
      isReadTable(rows, table) && (rows.keys?.some((key) => keys.includes(key)) ?? true)
    return [...this.#queue].filter(
      (waiter) =>
        waiter.holdsRowLocks &&
        resourceIds.includes(waiter.resourceId) &&
        (rows.table === anyName || waiter.rows.some(hasRows)),
    )
  }

  #holdersOf(waiter: LockWaiter<Request>): Set<string> {
    const holders = new Set<string>()
    this.#state.locks.findBlocking(waiter, ({ xid }) => {
      holders.add(xid)
      return false
    })
    return holders
  }
}
