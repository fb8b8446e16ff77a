/**
 * Waits for rows that other global transactions hold. Work that can run again waits without the
 * database's row locks, which the holder may need (row-lock-wait.ts has the rest). It is rolled back
 * locally, a placeholder branch without changes acquires the global locks, and the work runs again.
 * The work then registers a new branch instead of reusing the placeholder, because branches are
 * undone in reverse order of registration. The placeholder branch is reported as failed.
 *
 * ```
 * run ── conflict ──► local rollback ──► register a branch, waiting ──► run again ──► report it
 *  └── no conflict ──► register branch, undo row, COMMIT
 * ```
 */
import { outsideXid, type Conflict, type Outcome } from '@settee/drivers/internal'
import {
  backoffMs,
  callWithContext,
  currentContext,
  currentPart,
  sleep,
  type Clock,
  type Random,
} from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import {
  BranchStatus,
  BranchType,
  lockOnlyXid,
  removeConstraintLocks,
} from '@settee/tx/internal/resource'
import type { BranchPort, InternalResourceHost, ResourceHost } from '@settee/tx/internal/resource'
import type { BlockedStatements } from './blocked-statements.ts'
import { noteSuccessor, waitForHolder } from './holder-wait.ts'
import { LocalReads } from './reads/local-reads.ts'
import type { Watched } from './watch.ts'

/** The members of a resource's environment that a wait for global locks needs. */
export interface LockEnvironment extends Watched {
  readonly resourceId: string
  readonly port: BranchPort
  readonly holdLocks?: ResourceHost['holdLocks']
  readonly withdrawBranch?: InternalResourceHost['withdrawBranch']
  readonly blockedStatements?: BlockedStatements
  readonly clock: Clock
  readonly random: Random
  /** Maximum wait for global locks while no row locks are held, in ms. */
  readonly limits: { readonly lockWaitMs: number }
}

/** A conflict for which the coordinator's queue cannot be used, for example because it is away. */
export interface PolledConflict extends Conflict {
  readonly isFree: () => Promise<boolean>
}

/**
 * Runs `attempt` until it meets no conflict or the wait has lasted `lockWaitMs`.
 * @param waiterXid the xid of the caller, if it has one.
 */
export async function retryOnConflict<Result>(
  environment: LockEnvironment,
  waiterXid: string | undefined,
  attempt: () => Promise<Outcome<Result>>,
): Promise<Result> {
  const { clock, limits } = environment
  const isOutside = waiterXid === undefined || waiterXid === outsideXid
  const xid = isOutside ? outsideHolderXid() : waiterXid
  const callerRemainingMs = (currentContext().deadlineMs ?? Infinity) - performance.now()
  const deadlineMs = clock.monotonic() + Math.min(limits.lockWaitMs, callerRemainingMs)
  // Work that already holds global locks skips this path and polls, because a second lock request
  // would queue behind the work's own first request.
  if (isOutside && xid === lockOnlyXid && environment.holdLocks !== undefined)
    return retryOutside(environment, attempt, deadlineMs)
  let placeholderBranchId: Long | undefined
  for (;;) {
    let outcome: Outcome<Result>
    try {
      outcome = await attempt()
    } finally {
      if (placeholderBranchId !== undefined)
        await reportFailed(environment, xid, placeholderBranchId)
    }
    if ('result' in outcome) return outcome.result
    const { conflict } = outcome
    prepareRepeat(conflict)
    placeholderBranchId = await waitForHolder(environment, conflict, () =>
      waitForLock(environment, xid, conflict, deadlineMs),
    )
    noteSuccessor(xid)
  }
}

/** Throws if the work has done something that its local rollback has not undone. */
function prepareRepeat(conflict: Conflict): void {
  if (currentPart()?.scope.doomedBy !== undefined) throw conflict.error
  LocalReads.discard(conflict)
}

const holderKey: unique symbol = Symbol.for('settee.at.lockHolder')

/** The xid under which the caller holds global locks outside of global transactions. */
export function outsideHolderXid(): string {
  return (currentContext() as { readonly [holderKey]?: string })[holderKey] ?? lockOnlyXid
}

/**
 * Retries work that runs outside of global transactions. The global locks are held only for the
 * duration of each retry.
 */
async function retryOutside<Result>(
  environment: LockEnvironment,
  attempt: () => Promise<Outcome<Result>>,
  deadlineMs: number,
): Promise<Result> {
  const { clock, resourceId, holdLocks } = environment
  let outcome = await attempt()
  while ('conflict' in outcome) {
    const { conflict } = outcome
    const lockWaitMs = Math.ceil(deadlineMs - clock.monotonic())
    if (lockWaitMs <= 0) throw conflict.error
    if ('isFree' in conflict) {
      await waitForHolder(environment, conflict, () =>
        waitForLock(environment, lockOnlyXid, conflict as PolledConflict, deadlineMs),
      )
      outcome = await attempt()
      continue
    }
    const lockKeys = removeConstraintLocks(conflict.lockKeys, 'hold')
    const heldLocks = await waitForHolder(environment, conflict, () =>
      holdLocks!({ resourceId, lockKeys, lockWaitMs }),
    )
    const stopWatching = environment.blockedStatements?.watchKeys(heldLocks.xid, lockKeys)
    try {
      const context = { ...currentContext(), [holderKey]: heldLocks.xid }
      outcome = await callWithContext(context, attempt)
    } finally {
      stopWatching?.()
      heldLocks.release()
    }
  }
  return outcome.result
}

/** @returns the placeholder branch that acquired the global locks, if one was needed. */
async function waitForLock(
  environment: LockEnvironment,
  xid: string,
  { error, lockKeys, isRead, isFree }: Conflict & Partial<PolledConflict>,
  deadlineMs: number,
): Promise<Long | undefined> {
  const { port, resourceId, clock, random } = environment
  const remainingMs = (): number => deadlineMs - clock.monotonic()
  if (remainingMs() <= 0) throw error
  if (!isRead) {
    return port.registerBranch({
      xid,
      branchType: BranchType.AT,
      resourceId,
      // A placeholder has nothing to undo, so other transactions need not wait for its values.
      lockKeys: removeConstraintLocks(lockKeys, 'hold'),
      lockWaitMs: Math.ceil(remainingMs()),
      holdsRowLocks: false,
    })
  }
  for (let failures = 1; ; failures++) {
    await sleep(Math.min(backoffMs(failures, readBackoff, random), remainingMs()))
    if (await (isFree?.() ?? port.isLockable(xid, resourceId, lockKeys))) return undefined
    if (remainingMs() <= 0) throw error
  }
}

const readBackoff = { minMs: 5, maxMs: 250 } as const

/**
 * Reports that a branch left no changes. A lost report is harmless, because phase two then finds no
 * undo log.
 */
export async function reportFailed(
  { port, resourceId }: LockEnvironment,
  xid: string,
  branchId: Long,
): Promise<void> {
  const status = BranchStatus.PhaseOne_Failed
  const branch = { branchId, branchType: BranchType.AT, resourceId, status }
  await port.reportBranch(xid, branch).catch(() => {})
}
