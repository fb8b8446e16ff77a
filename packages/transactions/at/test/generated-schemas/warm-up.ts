/** Generated statements rarely recur, so each gets the earlier runs that lock first requires. */
import { systemClock } from '@settee/kit'
import type { Tx } from '@settee/tx'
import { createDryRun } from '../support/dry-run.ts'
import type { Session } from './database.ts'
import type { Dialect } from './schema.ts'

export type WarmUp = (session: Session, sql: string) => Promise<void>

const mayNameRow = /^INSERT (?!.* ON CONFLICT )| WHERE \w+ = /

export function createSkippingClock() {
  const clock = {
    ...systemClock,
    skippedMs: 0,
    monotonic: () => systemClock.monotonic() + clock.skippedMs,
  }
  return clock
}

/** @param clock that of `tx`. */
export function createWarmUp(tx: Tx, dialect: Dialect, clock: { skippedMs: number }): WarmUp {
  const dryRun = createDryRun(tx)
  return async (session, sql) => {
    if (!tx.resources.canWithdraw(tx.currentXid() ?? '') || !mayNameRow.test(sql)) return
    if (dialect === 'postgres') return dryRun(() => session.run(sql))
    if (dialect !== 'mariadb' || !sql.startsWith('UPDATE')) return
    // One run checks the table and the next reads its version, which counts after 1.1 s.
    for (let i = 0; i < 2; i++) await dryRun(() => session.run(`${sql} AND 0`))
    clock.skippedMs += 1100
  }
}
