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
import type { Conflict, OutsideWrites } from '@settee/drivers/internal'
import type { Resource } from '@settee/tx/internal/resource'
import type { BranchEnvironment } from './branch.ts'
import type { Reach } from './open-branches.ts'
import type { OutsideLocks } from './outside-locks.ts'
import { failByConflict } from './retry-on-lock-conflict.ts'

export interface XaGuard<Session> {
  readonly outsideWrites: OutsideWrites
  hasUndoLogs(session: Session): Promise<boolean>
  /**
   * The check for a branch whose statements have run unchanged. Call it while it holds its row locks.
   * @param texts its statements that may have written.
   */
  findConflict(session: Session, texts: Iterable<string>): Promise<Conflict | undefined>
  /** Returns the error for the application. */
  failByConflict(conflict: Conflict): Error
  readonly close: () => Promise<void>
}

const reason = 'it belongs to an XA branch that began before that transaction wrote'

export function createXaGuard<Session>(
  environment: BranchEnvironment & { readonly outsideLocks: OutsideLocks<Session> },
  resource: Resource,
  readReach: (session: Session, texts: Iterable<string>) => Promise<Reach>,
): XaGuard<Session> {
  const { outsideLocks, outsideWrites } = environment
  return {
    outsideWrites,
    hasUndoLogs: (session) => outsideLocks.branches.hasAny(session),
    findConflict: (session, texts) =>
      outsideLocks.findAffected(session, async () => ({
        reach: await readReach(session, texts),
        reason,
        remedy: 'run the local transaction again',
      })),
    failByConflict: (conflict) => failByConflict(environment, conflict),
    close: () => resource.close(),
  }
}
