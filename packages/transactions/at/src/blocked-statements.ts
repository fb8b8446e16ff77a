/**
 * Reports the statements of global transactions that seem to wait for the database's row locks.
 *
 * A local transaction waits at its COMMIT for global locks, with its row locks held. If the holder of
 * those global locks then needs one of the rows, each waits for the other, and neither the database
 * nor the coordinator sees the whole cycle. After a report, the coordinator makes the waiter give way.
 */
import { runOutside } from '@settee/drivers/internal'
import type { Clock } from '@settee/kit/internal'
import {
  anyName,
  parseLockKeys,
  type InternalResourceHost,
  type ReadRows,
} from '@settee/tx/internal/resource'
import { wholeTable } from './reads/read-rows.ts'

interface Running {
  readonly xid: string
  readonly findRows: () => Promise<readonly ReadRows[]>
  periodCount: number
}

/** A statement is reported after one or two periods, and then in each. */
const periodMs = 50
/** After this many periods it may wait for any row, such as the parent of a foreign key. */
const maxPeriodsForOwnRows = 40

export class BlockedStatements {
  readonly #running = new Set<Running>()
  readonly #report: InternalResourceHost['reportBlocked']
  readonly #anyRow: ReadRows
  readonly #clock: Clock
  #isCheckDue = false

  constructor(report: InternalResourceHost['reportBlocked'], resourceId: string, clock: Clock) {
    this.#report = report
    this.#anyRow = { resourceId, database: '', table: anyName, ...wholeTable }
    this.#clock = clock
  }

  /**
   * Call it before a statement that locks rows, and the returned function afterwards.
   * @param findRows returns the rows that the statement names.
   */
  watch(xid: string, findRows: Running['findRows']): () => void {
    const running = { xid, findRows, periodCount: 0 }
    this.#running.add(running)
    if (!this.#isCheckDue) runOutside(() => this.#clock.after(periodMs, this.#check))
    this.#isCheckDue = true
    return () => void this.#running.delete(running)
  }

  /** Like {@link watch}, for work that is about to change the rows of these lock keys. */
  watchKeys(xid: string, lockKeys: string): () => void {
    return this.watch(xid, async () =>
      parseLockKeys(lockKeys).map((rows) => ({ ...this.#anyRow, ...rows })),
    )
  }

  /** Reports that `xid` cannot go on until any of the local transactions that wait for it ends. */
  reportAnyRow(xid: string): void {
    void this.#report?.(xid, [this.#anyRow])
  }

  readonly #check = (): void => {
    this.#isCheckDue = this.#running.size > 0
    if (this.#isCheckDue) this.#clock.after(periodMs, this.#check)
    for (const running of this.#running) {
      const count = ++running.periodCount
      // A long wait is reported less often.
      if (count < 2 || (count > maxPeriodsForOwnRows && count % 4 !== 0)) continue
      if (count > maxPeriodsForOwnRows) this.reportAnyRow(running.xid)
      else
        void running
          .findRows()
          .then((rows) => rows[0] && this.#report?.(running.xid, rows.slice(0, 16)))
    }
  }
}
