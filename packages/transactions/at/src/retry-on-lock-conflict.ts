/**
 * Runs the transaction of an ORM again when a global transaction holds one of its rows.
 *
 * A local transaction that waits at its COMMIT gives way if the holder of the global lock needs its
 * row locks. Each ORM wraps the resulting error differently, and some drop its cause, so
 * the connection reports the conflict through the request context instead.
 */
import type { Conflict, Outcome } from '@settee/drivers/internal'
import {
  branchXid,
  currentContext,
  currentPart,
  runWithContext,
  trackWork,
  type SetteeError,
} from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import { retryOnConflict, type LockEnvironment } from './global-lock.ts'

interface Attempt {
  readonly xid: string | undefined
  /** The attempt of the enclosing call of {@link retryOnLockConflict}. */
  readonly outer: Attempt | undefined
  lockConflict?: { readonly environment: LockEnvironment; readonly conflict: Conflict }
  hasCommitted?: boolean
}

const attemptKey: unique symbol = Symbol.for('settee.at.attempt')

function currentAttempt(): Attempt | undefined {
  return (currentContext() as { readonly [attemptKey]?: Attempt })[attemptKey]
}

/**
 * Runs `work`, which is one local transaction. If it fails because a global transaction holds one
 * of its rows, waits for the rows without holding any locks, and runs `work` again.
 *
 * ```ts
 * await tx.run({ name: 'purchase' }, () =>
 *   retryOnLockConflict(() => db.transaction((local) => local.update(stock).set(…))),
 * )
 * ```
 *
 * `work` does not run again once it has committed something, called another service or sent a
 * message. To repeat such work, use `retryOnConflict` of `tx.run`.
 *
 * @throws SETTEE_TX_LOCK_CONFLICT when the rows are held longer than `lockWaitMs` of the database,
 *   and any error of `work`.
 */
export function retryOnLockConflict<Result>(
  work: () => Result | PromiseLike<Result>,
): Promise<Result> {
  return trackWork('retryOnLockConflict', runUntilFree(work))
}

async function runUntilFree<Result>(work: () => Result | PromiseLike<Result>): Promise<Result> {
  const [xid, outer] = [branchXid(), currentAttempt()]
  let environment: LockEnvironment | undefined
  async function runOnce(): Promise<Outcome<Result>> {
    const attempt: Attempt = { xid, outer }
    const ownContext = { ...currentContext(), [attemptKey]: attempt }
    const { part, context = ownContext } = currentPart()?.openPart(ownContext) ?? {}
    try {
      return { result: await runWithContext(context, work) }
    } catch (error) {
      const { lockConflict, hasCommitted } = attempt
      if (lockConflict === undefined) throw error
      part?.fail('the function of retryOnLockConflict', error)
      if (hasCommitted === true || part?.hasEffects === true) throw error
      environment ??= lockConflict.environment
      // Retry only for conflicts in the first database, because a single local transaction cannot
      // involve a second database.
      if (environment.resourceId !== lockConflict.environment.resourceId) throw error
      return { conflict: lockConflict.conflict }
    }
  }
  const firstOutcome = await runOnce()
  if ('result' in firstOutcome) return firstOutcome.result
  const unreportedOutcomes = [firstOutcome]
  return retryOnConflict(environment!, xid, async () => unreportedOutcomes.pop() ?? runOnce())
}

/** Records that a local transaction of the caller may have committed, so that it is not retried. */
export function noteCommit(): void {
  for (let attempt = currentAttempt(); attempt !== undefined; attempt = attempt.outer) {
    attempt.hasCommitted = true
  }
}

/**
 * Records that a local transaction of the caller fails because of `conflict`.
 * @returns the error for the application.
 */
export function failByConflict(environment: LockEnvironment, conflict: Conflict): SetteeError {
  const { error } = conflict
  const attempt = currentAttempt()
  if (attempt !== undefined && attempt.xid === branchXid()) {
    attempt.lockConflict = { environment, conflict }
    return error
  }
  if (error.details?.['enclosingXid'] !== undefined) return error
  const advice =
    currentContext().xid === undefined
      ? 'If the local transaction calls no other service, retryOnLockConflict() can run it again'
      : 'The option retryOnConflict of tx.run repeats the whole transaction'
  return txError('SETTEE_TX_LOCK_CONFLICT', `${error.message}. ${advice}`, {
    details: error.details,
  })
}
