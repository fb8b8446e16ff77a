/**
 * Lets a pool in XA mode respect the global locks of AT mode. To AT mode, an XA branch is a write
 * outside of global transactions. Checking each of its statements costs round trips, so a branch
 * does that only if the database has an undo log when it first writes:
 *
 * ```
 * first write ─ is there an undo log? ─ yes ─► each statement waits for its rows
 *                        └ no ─► the statements run unchanged ─► before PREPARE, ask again
 * ```
 *
 * If an AT branch has meanwhile changed one of its tables, the XA branch fails with a conflict.
 */
import type { Conflict, EndRead, OutsideWrites } from '@settee/drivers/internal'
import type { Resource } from '@settee/tx/internal/resource'
import type { BranchEnvironment } from './branch.ts'
import type { Reach } from './open-branches.ts'
import type { OutsideLocks } from './outside-locks.ts'
import type { ReadingPlan, ReadTracker } from './reads/read-tracker.ts'
import { failByConflict } from './retry-on-lock-conflict.ts'

export interface XaStatement {
  readonly xid: string
  readonly text: string
  readonly values: readonly unknown[] | undefined
  /** When its local transaction began, on the monotonic clock. */
  readonly beganMs: number
}

interface XaDialect<Session> {
  readReach(session: Session, texts: Iterable<string>): Promise<Reach>
  /** Without one, the database has no changes that are visible before their transaction ends. */
  hasUndoTable(session: Session): Promise<boolean>
  plansOf(session: Session, text: string): Promise<readonly ReadingPlan[]>
}

export interface XaGuard<Session> {
  readonly outsideWrites: OutsideWrites
  hasUndoLogs(session: Session): Promise<boolean>
  /**
   * The check for a branch whose statements have run unchanged. Call it while it holds its row locks.
   * @param texts its statements that may have written.
   */
  findConflict(session: Session, texts: Iterable<string>): Promise<Conflict | undefined>
  /** Runs a statement, and tracks what it reads; see reads/read-tracker.ts. */
  trackReads<Result>(
    session: Session,
    statement: XaStatement,
    run: () => Promise<Result>,
  ): Promise<Result>
  /** Returns the error for the application. */
  failByConflict(conflict: Conflict): Error
  readonly close: () => Promise<void>
}

/** How long the absence of the undo table is cached, in ms. */
const absenceTtlMs = 1000

const reason = 'it belongs to an XA branch that began before that transaction wrote'

export function createXaGuard<Session>(
  environment: BranchEnvironment & {
    readonly outsideLocks: OutsideLocks<Session>
    readonly reads: ReadTracker<Session>
  },
  resource: Resource,
  dialect: XaDialect<Session>,
): XaGuard<Session> {
  const { outsideLocks, outsideWrites, reads, clock } = environment
  let isAbsentUntilMs = -Infinity
  return {
    outsideWrites,
    hasUndoLogs: (session) => outsideLocks.branches.hasAny(session),
    findConflict: (session, texts) =>
      outsideLocks.findAffected(session, async () => ({
        reach: await dialect.readReach(session, texts),
        reason,
      })),
    async trackReads(session, { xid, text, values, beganMs }, run) {
      if (clock.monotonic() < isAbsentUntilMs) return run()
      if (!(await dialect.hasUndoTable(session))) {
        isAbsentUntilMs = clock.monotonic() + absenceTtlMs
        return run()
      }
      const readStamp = outsideLocks.readStamp?.bind(undefined, session)
      const ends: (EndRead | undefined)[] = []
      for (const { sources = [], calls } of await dialect.plansOf(session, text)) {
        // A write waits for the global locks of its target.
        const plan = { sources: sources.filter(({ isTarget }) => !isTarget), calls }
        ends.push(
          await reads.begin(session, { xid, plan, values, beganMs, local: undefined, readStamp }),
        )
      }
      return run().finally(() => ends.forEach((end) => end?.()))
    },
    failByConflict: (conflict) => failByConflict(environment, conflict),
    close: () => resource.close(),
  }
}
